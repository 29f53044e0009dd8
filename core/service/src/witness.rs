//! A sans-io witness for servers: its stored [`Record`], the [`Frame`]s on its links, and its [`Engine`]. This API is
//! unstable; the stored and sent bytes are stable.
//!
//! A witness has one link to each server, serial or TCP, and only sends responses. A runtime is one loop:
//!
//! 1. Push the bytes of each link into its own [`Reader`].
//! 2. Pass each frame to [`Engine::receive`].
//! 3. If the [`Step`] has a record, write two copies, one after the other.
//! 4. Then send the reply, on the link on which the frame arrived.
//!
//! With a single copy, or two copies written alternately, a record that is unreadable after a restart could make the
//! witness vote twice. For the same reason, repair the second copy at each start, before the first response.
//!
//! Imports only `codec` from this crate.

mod engine;
mod frame;
mod record;
mod storage;

pub use engine::{Engine, Step};
pub use frame::{Card, Frame, Reader, Sealed};
pub use record::{Record, Seat};
pub use storage::Storage;
