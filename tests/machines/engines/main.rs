//! Short tests of `Engine` and `simulate`. The long simulations are in `tests/sim/tests/engine`.

mod database;
mod diary;
mod divergence;
mod fleet;
mod job_queue;
mod maintenance;
mod members;
mod migrations;
mod mistakes;
mod narrow;
mod panics;
mod quorum_time;
mod refusals;
mod restarts;
mod rollbacks;
mod rules;
mod versions;
