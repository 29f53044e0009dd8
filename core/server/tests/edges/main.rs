//! The edges of a service: clients during a restore, new addresses, interrupted joins, upgrades, queries, panics,
//! witnesses, and programs that are mixed up.

mod addresses;
#[cfg(unix)]
mod board;
mod bootstrap;
mod bootstrap_cases;
mod clients;
mod divergence;
mod edited_apply;
mod edited_commands;
mod edited_types;
mod faults;
mod joins;
mod json_types;
mod leader_tasks;
mod numbers;
mod panics;
mod problems;
mod queries;
#[path = "../../examples/jobs/queue.rs"]
mod queue;
#[cfg(unix)]
mod serial;
mod slow_joins;
mod stale_reads;
mod strangers;
mod tolerance;
mod upgrades;
mod users;
mod watches;
mod witnesses;
