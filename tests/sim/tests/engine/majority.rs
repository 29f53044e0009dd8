//! A majority that is up commits again: random faults, after which only a bare majority is healed.
//!
//! `RAFTBARE_SEED=7` or `RAFTBARE_SEEDS=100..200` selects seeds. `RAFTBARE_LONG=1` runs ten times as many as usual.

mod ending;
mod engines;
mod faults;
mod nodes;
mod overload;
mod search;
mod site;
