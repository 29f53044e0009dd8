//! A port that is both a server's link and a console: frames are delimited by zeros, and all other bytes are text.

use embassy_futures::join::join4;
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use embassy_sync::mutex::Mutex;
use embassy_sync::pipe::Pipe;
use embedded_io_async::{ErrorType, Read, Write};
use embedded_storage_async::nor_flash::NorFlash;
use raftbare_service::witness::Reader;

use super::port;
use super::voter::Shared;
use crate::board::{Board, now_ms};
use crate::console::{Console, Request};
use crate::crash::Crash;

const HELP: &str = "status | format yes | echo on|off | help";

const WARNING: &str =
    "this erases the record: remove this witness from its cluster first, then type `format yes`";

/// After this silence, an unfinished frame counts as truncated, and text can follow.
const SILENCE_MS: u64 = 1000;

/// Removes the text that was typed so far.
const CTRL_U: u8 = 0x15;

/// Serves the frames and the console requests of a port, forever. It sends text only in response to text, and to report
/// a crash.
pub(super) async fn serve(
    shared: &Shared<impl NorFlash>,
    (reader, writer): (impl Read, impl Write),
    board: &impl Board,
) {
    let console = Console::new();
    let typed = Pipe::new();
    let writer = Mutex::new(writer);
    if let Some(crash) = Crash::of(board) {
        console.say(format_args!("{crash}"));
    }
    join4(
        demultiplex(shared, reader, SharedWriter(&writer), &typed),
        console.read_from(&typed),
        console.write_to(SharedWriter(&writer)),
        answer(shared, &console, board),
    )
    .await;
}

/// Responds to frames, and forwards text to the console.
async fn demultiplex(
    shared: &Shared<impl NorFlash>,
    mut reader: impl Read,
    mut writer: impl Write,
    typed: &Pipe<NoopRawMutex, 64>,
) {
    let mut frames = Reader::default();
    let mut buffer = [0; 64];
    let mut is_in_frame = false;
    let mut has_text = false;
    let mut heard_ms = 0;
    loop {
        let bytes = port::read(&mut reader, &mut buffer).await;
        for &byte in bytes.unwrap_or_default() {
            is_in_frame &= now_ms() < heard_ms + SILENCE_MS;
            if let Some(frame) = frames.push(byte) {
                is_in_frame = false;
                let _ = writer.write_all(&shared.respond(frame).await).await;
            } else if byte == 0 {
                is_in_frame = true;
            } else if !is_in_frame {
                has_text = true;
                typed.write(&[byte]).await;
            }
            // The unfinished line may have been the rest of a frame.
            if byte == 0 && core::mem::take(&mut has_text) {
                typed.write(&[CTRL_U]).await;
            }
            heard_ms = now_ms();
        }
    }
}

async fn answer(shared: &Shared<impl NorFlash>, console: &Console, board: &impl Board) {
    loop {
        match console.request().await {
            Ok(Request::Status) => {
                let voter = shared.lock().await;
                if let Some(error) = voter.error() {
                    console.say(format_args!("* stopped: {error}"));
                }
                let start = board.start_reason();
                let stack = board.stack_free();
                console.answer(format_args!("ok {} start {start} stack {stack}", *voter));
            }
            Ok(Request::Format { is_certain, voters }) if is_certain && voters.is_empty() => {
                let mut voter = shared.lock().await;
                voter.format(|| board.feed()).await;
                match voter.error() {
                    None => console.answer(format_args!("ok formatted")),
                    Some(error) => console.answer(format_args!("error {error}")),
                }
            }
            Ok(Request::Format { .. }) => console.answer(format_args!("error {WARNING}")),
            Ok(Request::Echo(is_on)) => {
                console.set_echo(is_on);
                console.answer(format_args!("ok echo"));
            }
            Ok(Request::Help) => console.answer(format_args!("ok {HELP}")),
            _ => console.answer(format_args!("error unknown command: try {HELP}")),
        }
    }
}

/// A shared writer. Each write is atomic, so no text gets into a frame.
struct SharedWriter<'a, W>(&'a Mutex<NoopRawMutex, W>);

impl<W: Write> ErrorType for SharedWriter<'_, W> {
    type Error = W::Error;
}

impl<W: Write> Write for SharedWriter<'_, W> {
    async fn write(&mut self, bytes: &[u8]) -> Result<usize, W::Error> {
        self.0.lock().await.write_all(bytes).await?;
        Ok(bytes.len())
    }

    async fn flush(&mut self) -> Result<(), W::Error> {
        self.0.lock().await.flush().await
    }
}
