//! A console over USB, as a serial port, for boards whose UARTs are all links.
//!
//! While no host reads, output waits in a pipe. Output beyond the buffers is lost.
#![no_std]

mod stage_timeout;

use core::convert::Infallible;

use embassy_futures::join::join;
use embassy_futures::select::select;
use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex;
use embassy_sync::pipe::Pipe;
use embassy_usb::class::cdc_acm::{CdcAcmClass, State};
use embassy_usb::driver::Driver;
use embassy_usb::{Builder, Config};
use embedded_io_async::{ErrorType, Read, Write};
use static_cell::StaticCell;

use stage_timeout::StageTimeout;

/// Size of a packet on a full-speed endpoint.
const PACKET: usize = 64;

static INPUT: Pipe<CriticalSectionRawMutex, 128> = Pipe::new();
static OUTPUT: Pipe<CriticalSectionRawMutex, 1024> = Pipe::new();

/// The input of the console.
#[doc(alias("input", "reader"))]
pub struct UsbRx;

/// The output of the console.
#[doc(alias("output", "writer"))]
pub struct UsbTx;

impl ErrorType for UsbRx {
    type Error = Infallible;
}

impl ErrorType for UsbTx {
    type Error = Infallible;
}

impl Read for UsbRx {
    async fn read(&mut self, bytes: &mut [u8]) -> Result<usize, Infallible> {
        Ok(INPUT.read(bytes).await)
    }
}

impl Write for UsbTx {
    async fn write(&mut self, bytes: &[u8]) -> Result<usize, Infallible> {
        Ok(OUTPUT.write(bytes).await)
    }

    async fn flush(&mut self) -> Result<(), Infallible> {
        Ok(())
    }
}

/// USB serial numbers, from which the host names the port. The index is the node ID minus one.
const SERIAL_NUMBERS: [&str; 8] = [
    "node1", "node2", "node3", "node4", "node5", "node6", "node7", "node8",
];

/// Serves the port of the node with this ID, forever. Call this once.
///
/// # Panics
///
/// If it is called again.
pub async fn serve<D: Driver<'static>>(driver: D, node: u64) {
    let index = usize::try_from(node).unwrap_or(0).wrapping_sub(1);
    serve_as(driver, "node console", SERIAL_NUMBERS.get(index).copied()).await;
}

/// Like [`serve`], for a witness. Call only one of the two.
pub async fn serve_witness<D: Driver<'static>>(driver: D) {
    serve_as(driver, "witness", None).await;
}

async fn serve_as<D: Driver<'static>>(
    driver: D,
    product: &'static str,
    serial_number: Option<&'static str>,
) {
    // These IDs are from the pid.codes range for tests and private use.
    let mut config = Config::new(0x1209, 0x0001);
    config.manufacturer = Some("raftbare");
    config.product = Some(product);
    config.serial_number = serial_number;
    static BUFFERS: StaticCell<([u8; 256], [u8; 64], [u8; 64])> = StaticCell::new();
    let (descriptors, bos, control) = BUFFERS.init(([0; 256], [0; 64], [0; 64]));
    static STATE: StaticCell<State<'static>> = StaticCell::new();
    let driver = StageTimeout(driver);
    let mut builder = Builder::new(driver, config, descriptors, bos, &mut [], control);
    let size = u16::try_from(PACKET).unwrap_or(u16::MAX);
    let class = CdcAcmClass::new(&mut builder, STATE.init(State::new()), size);
    let mut device = builder.build();
    let (mut sender, mut receiver) = class.split();
    let port = async {
        loop {
            receiver.wait_connection().await;
            let receive = async {
                let mut bytes = [0; PACKET];
                while let Ok(len) = receiver.read_packet(&mut bytes).await {
                    let mut rest = &bytes[..len];
                    while !rest.is_empty() {
                        let len = INPUT.write(rest).await;
                        rest = &rest[len..];
                    }
                }
            };
            let send = async {
                let mut bytes = [0; PACKET];
                loop {
                    // A short packet tells the host that the transfer is complete.
                    let len = OUTPUT.read(&mut bytes[..PACKET - 1]).await;
                    if sender.write_packet(&bytes[..len]).await.is_err() {
                        return;
                    }
                }
            };
            select(receive, send).await;
        }
    };
    join(device.run(), port).await;
}
