// The board: a Nucleo-G474RE, with the button at D2 and the LED at D8.
use embassy_futures::join::join4;
use embassy_stm32::exti::{ExtiInput, InterruptHandler};
use embassy_stm32::gpio::{Level, Output, Pull, Speed};
use embassy_stm32::interrupt::typelevel::EXTI15_10;

/// On this chip, only an input with an EXTI line can wait for a level.
type Input<'a> = ExtiInput<'a, embassy_stm32::mode::Async>;

embassy_stm32::bind_interrupts!(struct Interrupts {
    EXTI15_10 => InterruptHandler<EXTI15_10>;
});

#[embassy_executor::main]
async fn main(_spawner: Spawner) {
    let (nucleo, free) = nucleo_g474re::Nucleo::take_all().await;
    let config = Config::new(nucleo.id, nucleo.seed).first_nodes(&[1, 2, 3]);
    let node = LIGHTS.run(config, nucleo.ports, nucleo.store, nucleo.rest);
    let button = Input::new(nucleo.pins.d2, free.EXTI10, Pull::Up, Interrupts);
    let led = Output::new(nucleo.pins.d8, Level::Low, Speed::Low);
    let console = LIGHTS.console_with(nucleo.console.0, nucleo.console.1, HELP, execute);
    join4(node, press(button), show(led), console).await;
}
