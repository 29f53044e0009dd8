// The board: an ESP32-C3, with the button at GPIO0 and the LED at GPIO1.
use embassy_futures::join::join4;
use esp_hal::gpio::{Input, InputConfig, Level, Output, OutputConfig, Pull};
use esp_hal::usb::usb_serial_jtag::UsbSerialJtag;

esp_bootloader_esp_idf::esp_app_desc!();

#[esp_rtos::main]
async fn main(_spawner: Spawner) {
    let esp = esp32_c3::Esp::take().await;
    let config = Config::new(esp.id, esp.seed).first_nodes(&[1, 2, 3]);
    let node = LIGHTS.run(config, esp.ports, esp.store, esp.rest);
    let button = Input::new(esp.pins.gpio0, InputConfig::default().with_pull(Pull::Up));
    let led = Output::new(esp.pins.gpio1, Level::Low, OutputConfig::default());
    let (reader, writer) = UsbSerialJtag::new(esp.usb).into_async().split();
    let console = LIGHTS.console_with(reader, writer, HELP, execute);
    join4(node, press(button), show(led), console).await;
}
