//! Compatibility tests: applications and servers of released versions, versions of Rust and of rusqlite, and the test suite
//! and the code size of `raftbare` 0.2.2.
//!
//! May import `checks`, `firmware`, `measure`, `npm`, `setup` and `util`.

pub(crate) mod code_size;
pub(crate) mod released;
pub(crate) mod rusqlite;
pub(crate) mod upstream;
