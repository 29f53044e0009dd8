#![doc = include_str!("../README.md")]
#![no_std]

extern crate alloc;
#[cfg(feature = "service")]
extern crate std;

pub mod async_storage;
pub mod checker;
pub mod crash_file;
pub mod disk;
pub mod flaw;
pub mod hardware;
pub mod integration;
pub mod network;
pub mod options;
#[doc(hidden)]
pub mod progress;
pub mod random;
pub mod replica;
pub mod script;
pub mod server;
#[cfg(feature = "service")]
pub mod service;
pub mod simulation;
pub mod state;
pub mod store;
pub mod trace;
pub mod traffic;
pub mod write;

#[doc(inline)]
pub use raftbare_rules::{notation, violation};
#[cfg(feature = "service")]
pub use service::simulate;
pub use store::{StoreFunctions, check_store, check_store_on_disk};
