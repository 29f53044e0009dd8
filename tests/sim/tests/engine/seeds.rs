//! Selects the seeds of a search.

use std::ops::Range;

/// Returns the seeds of `RAFTBARE_SEEDS=7` or `RAFTBARE_SEEDS=100..200`.
pub(crate) fn selected_seeds() -> Option<Range<u64>> {
    let text = std::env::var("RAFTBARE_SEEDS").ok()?;
    let number = |it: &str| {
        it.parse::<u64>()
            .expect("RAFTBARE_SEEDS is like 7 or 100..200")
    };
    Some(match text.split_once("..") {
        Some((start, end)) => number(start)..number(end),
        None => number(&text)..number(&text) + 1,
    })
}
