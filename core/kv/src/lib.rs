//! A durable replicated key-value server: a program on [`raftbare_server::Service`].
//!
//! It keeps the command line and the client protocol of version 0.1.0, which are older than that crate. A new service needs
//! only a file like `pairs.rs`.
//!
//! | File | What |
//! |---|---|
//! | `pairs.rs` | the state machine |
//! | `server.rs`, `listen.rs`, `signals.rs` | the process of a node: it starts and stops the service |
//! | `protocol.rs`, `transport.rs`, `client.rs` | the messages of clients, their frames, and a client |
//! | `front.rs`, `requests.rs`, `leading.rs` | these messages, turned into calls of the service |
//! | `founding.rs`, `members.rs`, `recovery.rs` | `--create-cluster`, `add-node`, `remove-node`, `transfer`, `recover` |
//! | `witness.rs`, `witnesses.rs` | the process of a witness, and the report of a server about its witnesses |
//! | `findings.rs` | the report of a server about its problems and the changes of the leader |
//! | `v1/` | the log, the files and the nodes of versions up to 0.1.3 |
//! | `processes.rs`, `cluster.rs`, `table.rs` | three processes, and a table of them |
//! | `watch.rs`, `watch/`, `wires.rs` | the same in the browser: what the nodes do, and how to kill them and cut them off |
//! | `watched.rs` | that page for any other service |
//! | `check.rs` | recordings, compared with the rules of the paper |
//! | `bench.rs`, `growth.rs` | commits per second and latency, and how they change as the data grow |
//! | `main.rs`, `cli.rs`, `lists.rs`, `output.rs`, `failure.rs` | the command line: arguments, output, exit codes |

pub mod bench;
pub mod check;
pub mod client;
pub mod cluster;
pub mod failure;
pub mod findings;
mod founding;
mod front;
pub mod growth;
mod leading;
pub mod listen;
pub mod lists;
mod members;
pub mod output;
pub mod pairs;
pub mod processes;
pub mod protocol;
pub mod recovery;
mod requests;
pub mod server;
pub mod signals;
mod table;
pub mod transport;
pub mod v1;
pub mod watch;
pub mod watched;
pub mod wires;
pub mod witness;
pub mod witnesses;

pub use raftbare_server::internal::{folder, record};
pub use v1::{state, store};
