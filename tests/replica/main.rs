//! The rules of `raftbare::replica`, a module for each group, a test for each sentence.
//!
//! The harness checks on the way, after every input and for every output, that what is said is stored, that what
//! is applied is decided, and that the payloads are those of the log.

mod applying;
mod async_storage; // thesis §10.2.1
mod bootstrap;
mod bounds;
mod catching_up;
mod chaos; // all at once
mod checks; // the harness: what always holds
mod cluster; // the harness: replicas and a network
mod codec;
mod counts;
mod crashes;
mod cuts;
mod kept;
mod large_states;
mod leaving;
mod limits;
mod markers;
mod members;
mod members_under_load;
mod narrow;
mod order;
mod outputs; // the harness: what comes out, executed and checked
mod payloads;
mod problems;
mod proof;
mod reads;
mod recovery;
mod restarts;
mod sending;
mod snapshots;
mod stable;
mod store; // the harness: what is stored
mod strange_chunks;
mod taking_snapshots;
mod tickets;
mod timed; // the harness: replicas with timers and delays
mod transfers;
mod witnessed; // the harness: two replicas and a witness
mod witnesses;
mod words; // what people read
