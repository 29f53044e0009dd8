// The board: an nRF52840-DK, with its button 4, and the LED at D8 (P1.10).
use board_usb::{UsbRx, UsbTx};
use embassy_futures::join::join5;
use embassy_nrf::gpio::{Input, Level, Output, OutputDrive, Pull};

#[embassy_executor::main]
async fn main(_spawner: Spawner) {
    let dk = nrf52840_dk::Dk::take().await;
    let config = Config::new(dk.id, dk.seed).first_nodes(&[1, 2, 3]);
    let node = LIGHTS.run(config, dk.ports, dk.store, dk.rest);
    let button = Input::new(dk.pins.button4, Pull::Up);
    let led = Output::new(dk.pins.d8, Level::Low, OutputDrive::Standard);
    let usb = board_usb::serve(dk.usb, dk.id.into());
    let console = LIGHTS.console_with(UsbRx, UsbTx, HELP, execute);
    join5(node, press(button), show(led), usb, console).await;
}
