//! Servers and a witness on serial links, in simulated time.

mod chaos;
mod clients; // the harness: load, and the checks of its answers
mod failures;
mod frames;
mod giving_way;
mod members;
mod pauses;
mod recovery;
mod seats;
mod site; // the harness: a cluster under that load
mod slow;
