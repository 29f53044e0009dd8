//! Released servers beside today's: in one cluster, as client and server, and on the command line.
//!
//! `cargo xtask released` builds the binaries, names them in environment variables, and runs these tests. They cover each
//! release that it has built: the newest, or all in a long run. A test that needs a particular release belongs in [`earlier`].

mod admin;
mod clients;
mod command_line;
mod earlier;
mod key_value;
mod nodes;
mod programs;
mod services;
mod sum;
mod versions;
