//! Selects the seeds of a randomized test. Other packages include this file by its path.

use std::env;
use std::ops::Range;

/// Returns the seed of `RAFTBARE_SEED=7`, or the seeds of `RAFTBARE_SEEDS=100..200`.
#[must_use]
pub fn selected_seeds() -> Option<Range<u64>> {
    let text = env::var("RAFTBARE_SEED").or_else(|_| env::var("RAFTBARE_SEEDS"));
    let text = text.ok()?;
    let number = |digits: &str| -> u64 {
        let remedy = "set RAFTBARE_SEED to a number, or RAFTBARE_SEEDS to a range such as 100..200";
        digits.trim().parse().expect(remedy)
    };
    Some(match text.split_once("..") {
        Some((start, end)) => number(start)..number(end),
        None => number(&text)..number(&text) + 1,
    })
}

/// Returns the [selected](selected_seeds) seeds, or else the usual ones.
#[must_use]
pub fn seeds_or(usual: Range<u64>) -> Range<u64> {
    selected_seeds().unwrap_or(usual)
}
