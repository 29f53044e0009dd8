//! A board as the witness of a cluster of servers.

mod answers;
mod bench;
mod wear;
