//! Finds the toolchains and external tools that tasks need, and installs the missing ones.
//!
//! May import only `util`.

pub(crate) mod conda;
pub(crate) mod debian;
pub(crate) mod deploy;
pub(crate) mod engines;
pub(crate) mod javascript;
pub(crate) mod lean;
pub(crate) mod python;
pub(crate) mod rust_tools;
pub(crate) mod rustc;
pub(crate) mod size_limits;
pub(crate) mod std_library;
pub(crate) mod toolchain;
pub(crate) mod tools;
