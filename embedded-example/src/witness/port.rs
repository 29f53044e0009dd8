//! The serial link to a server.

use embassy_futures::yield_now;
use embassy_time::Timer;
use embedded_io_async::{Read, Write};
use embedded_storage_async::nor_flash::NorFlash;
use raftbare_service::witness::Reader;

use super::voter::Shared;

/// Responds to the frames of a port, forever.
pub(super) async fn serve(
    shared: &Shared<impl NorFlash>,
    (mut reader, mut writer): (impl Read, impl Write),
) {
    let mut frames = Reader::default();
    let mut buffer = [0; 64];
    loop {
        // An error ends the current frame, whose checksum then fails. The lost byte may be the next frame's delimiter.
        for &byte in read(&mut reader, &mut buffer).await.unwrap_or(&[0]) {
            if let Some(frame) = frames.push(byte) {
                // A response that cannot be written is lost, as on the wire.
                let _ = writer.write_all(&shared.respond(frame).await).await;
            }
        }
    }
}

/// Waits for bytes, and returns `None` after an error. It yields first, so that a port that always has bytes or errors
/// cannot starve the others.
pub(super) async fn read<'a>(reader: &mut impl Read, buffer: &'a mut [u8]) -> Option<&'a [u8]> {
    yield_now().await;
    let len = reader.read(buffer).await.ok();
    if len.unwrap_or(0) == 0 {
        Timer::after_millis(1).await;
    }
    buffer.get(..len?)
}
