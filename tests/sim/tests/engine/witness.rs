//! Servers and a witness on serial lines, in simulated time.

mod board; // the harness: the witness and its flash
mod chaos;
mod clients; // the harness: load, and the checks of its answers
mod frames;
mod line; // the harness: links with a speed
mod members;
mod pauses;
mod recovery;
mod seats;
mod server; // the harness: an engine and its disk
mod site; // the harness: all of them together
