//! Runs many seeds, and reports those that fail.

use std::collections::BTreeMap;
use std::panic::catch_unwind;

use raftbare_sim::progress::Exception;

use crate::seeds::{seeds_or, selected_seeds};

/// The exception that a run has needed, or why it has failed.
pub(crate) type Outcome = Result<Option<Exception>, String>;

const MAX_FAILURES: usize = 5;

pub(crate) fn search(name: &str, count: u64, run: fn(u64) -> Outcome) {
    let count = std::env::var_os("RAFTBARE_LONG").map_or(count, |_| 10 * count);
    let mut exceptions = BTreeMap::<Exception, u64>::new();
    let mut failures = Vec::new();
    for seed in seeds_or(0..count) {
        match catch_unwind(|| run(seed)).unwrap_or_else(|_| Err("a panic".into())) {
            Ok(None) => {}
            Ok(Some(exception)) => *exceptions.entry(exception).or_default() += 1,
            Err(failure) => failures.push(format!("seed {seed}: {failure}")),
        }
        if failures.len() == MAX_FAILURES {
            break;
        }
        if (seed + 1) % 1_000 == 0 {
            println!("{name}: at seed {seed}, {} failures", failures.len());
        }
    }
    println!("{name}: exceptions: {exceptions:?}");
    assert!(
        failures.is_empty(),
        "{}\nTo repeat one: RAFTBARE_SEED=<seed> cargo test -p raftbare-sim --test engine {name}",
        failures.join("\n")
    );
    // A condition that is too wide would hide faults.
    let excused: u64 = exceptions.values().sum();
    assert!(selected_seeds().is_some() || excused < count / 5);
}
