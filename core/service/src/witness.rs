//! A witness for servers, without I/O: its [`Record`], the [`Frame`]s on its lines, and its [`Engine`]. This interface can
//! change between versions; the bytes do not.
//!
//! A witness has one line to each server, a serial one or TCP, and only ever answers. A runtime is one loop:
//!
//! 1. Push the bytes of each line into a [`Reader`] of its own.
//! 2. Give each frame to [`Engine::receive`].
//! 3. If the [`Step`] has a record, write it to two places, one after the other.
//! 4. Then send the reply, on the line of the frame.
//!
//! With one place, or two in turn, a record that cannot be read after a restart would make the witness vote twice. For the
//! same reason, complete the second copy at each start, before the first answer.

mod engine;
mod frame;
mod record;

pub use engine::{Engine, Step};
pub use frame::{Card, Frame, Reader, Sealed};
pub use record::{Record, Seat};
