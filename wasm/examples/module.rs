//! Links the library into a WebAssembly module. The features select its exports: see `xtask/src/npm.rs`.
#![cfg_attr(target_arch = "wasm32", no_std)]

use raftbare_wasm as _;
