//! Tests of `raftbare::replica`, with one module for each topic.
//!
//! After every input and for every output, the harness checks that messages depend only on persisted
//! state, that all nodes apply the same entries, and that the payloads match the log.

mod applying;
mod async_storage; // thesis §10.2.1
mod bare_last_copy;
mod bootstrap;
mod bounds;
mod catching_up;
mod chaos; // random inputs and faults
mod checks; // the harness: invariants
mod cluster; // the harness: replicas and a network
mod codec;
mod counts;
mod crashes;
mod cuts;
mod first_start;
mod kept;
mod large_states;
mod last_copy;
mod leaving;
mod limits;
mod lossy;
mod markers;
mod members;
mod members_under_load;
mod mistakes;
mod narrow;
mod only_voter;
mod order;
mod outputs; // the harness: executes and checks outputs
mod payloads;
mod problems;
mod proof;
mod race; // the harness: a follower that catches up under writes
mod reads;
mod recovery;
mod restarts;
mod sending;
mod site; // the harness: servers that an operator can mistreat
mod snapshots;
mod stable;
mod state_index;
mod store; // the harness: storage
mod strange_chunks;
mod taking_snapshots;
mod tickets;
mod timed; // the harness: replicas with timers and delays
mod transfers;
mod witnessed; // the harness: two replicas and a witness
mod witnesses;
mod words; // error messages
