//! The WebAssembly side of the npm package `raftbare`.
//!
//! The public interface is TypeScript, in `wasm/js`. It is built on this crate: a private class over
//! [`raftbare::Node`], whose arguments and results are integers, or bytes in a shared buffer. The bytes have the format
//! of [`raftbare::codec`], so pages, servers and microcontrollers can exchange messages, and there is only one format
//! to test.
//!
//! This crate never calls JavaScript: an exception in the middle of a method would leave the object borrowed forever.
//! So TypeScript checks and encodes the arguments first, and then calls.
//!
//! Each list of codes is a `#[wasm_bindgen]` enum. `js/scripts/boundary.mjs` generates a table of its variants, so
//! TypeScript knows them only by name, and does not compile until it handles a new variant.
//!
//! Features: `wasm-bindgen` exports the class, `simulator` also exports the simulator, `service` exports a node with a
//! state machine in JavaScript, `rules` exports the checker of recordings for the visualizer, and `messages` adds panic messages.
#![cfg_attr(target_arch = "wasm32", no_std)]
#![deny(missing_docs)]
#![cfg_attr(
    not(test),
    deny(
        clippy::expect_used,
        clippy::indexing_slicing,
        clippy::panic,
        clippy::string_slice,
        clippy::todo,
        clippy::unimplemented,
        clippy::unreachable,
        clippy::unwrap_used,
    )
)]

extern crate alloc;

#[cfg(feature = "wasm-bindgen")]
mod arguments;
#[cfg(any(feature = "wasm-bindgen", feature = "service"))]
mod buffer;
#[cfg(feature = "wasm-bindgen")]
mod results;

#[cfg(feature = "wasm-bindgen")]
pub mod codes;
#[cfg(feature = "wasm-bindgen")]
pub mod node;
#[cfg(feature = "rules")]
pub mod rules;
#[cfg(target_arch = "wasm32")]
mod runtime;
#[cfg(feature = "service")]
pub mod service;
#[cfg(feature = "simulator")]
pub mod simulator;
