//! [`Items`]: the work that a node hands to JavaScript, as bytes.
//!
//! Numbers are little-endian `f64`s, so JavaScript reads them without a `BigInt`. `js/src/service/base/items.ts` reads the
//! items.
//!
//! The codes of the service have explicit numbers only because `tests/released/javascript` runs the TypeScript of
//! the last release on this module. Give a new variant the next number.
#![allow(unreachable_pub, reason = "wasm-bindgen exports only public enums")]

use alloc::vec::Vec;

use wasm_bindgen::prelude::wasm_bindgen;

/// The kind of an item, which is its first byte.
#[wasm_bindgen(js_name = ItemKind)]
#[derive(Debug, Clone, Copy)]
pub enum Kind {
    End = 0,
    /// Send a packet: the receiver's ID, bytes.
    Send = 1,
    /// Apply a command: index, cluster time, the finalized version or 0, bytes.
    Apply = 2,
    /// Replace the state by these bytes.
    Load = 3,
    /// A request has completed: its ID, an [`Outcome`], and the index that must be applied before it resolves.
    Answer = 4,
    /// Store the changes that follow a flag. If the flag is 1, they are a batch: call `stored` afterwards.
    Store = 5,
    /// Store bytes under a key.
    Put = 6,
    /// Remove an inclusive range of keys.
    Remove = 7,
    /// Call `save` with the state immediately.
    Save = 8,
    /// The node has stopped, for a [`Reason`]. A version or 0 follows.
    Stop = 9,
    /// The applied index.
    Applied = 10,
    /// The node is shutting down, and the cluster no longer needs it.
    MayStop = 11,
    /// The cluster has finalized this version.
    Finalized = 12,
}

/// The outcome of a request.
#[wasm_bindgen(js_name = OutcomeCode)]
#[derive(Debug, Clone, Copy)]
pub enum Outcome {
    Done = 0,
    TimedOut = 1,
    TooLong = 2,
    Busy = 3,
    NeedsVersion = 4,
    Outdated = 5,
    UnknownSession = 6,
}

/// Why a node has stopped.
#[wasm_bindgen(js_name = StopReasonCode)]
#[derive(Debug, Clone, Copy)]
pub enum Reason {
    /// The log or a snapshot cannot be read.
    Unreadable = 0,
    /// The cluster knows this node by another store ID.
    OtherStore = 1,
    /// The data was written with `needsVersion`, which this application lacks.
    Newer = 2,
}

/// The outcome of a start, unless the store belongs to another node.
#[wasm_bindgen]
#[derive(Debug, Clone, Copy)]
pub enum StartCode {
    Started = 0,
    Damaged = 1,
    NewerFormat = 2,
}

/// Appends items to a result.
pub(super) trait Items {
    /// Begins an item.
    fn kind(&mut self, kind: Kind);
    fn number(&mut self, value: u64);
    fn bytes(&mut self, bytes: &[u8]);
}

impl Items for Vec<u8> {
    fn kind(&mut self, kind: Kind) {
        self.push(kind as u8);
    }

    fn number(&mut self, value: u64) {
        self.extend_from_slice(&(value as f64).to_le_bytes());
    }

    fn bytes(&mut self, bytes: &[u8]) {
        self.number(bytes.len() as u64);
        self.extend_from_slice(bytes);
    }
}
