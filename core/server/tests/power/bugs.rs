//! Bugs in `apply`. Each is a file in the working directory of a node, and concerns one command.

use std::ops::Range;
use std::{fs, thread};

/// The numbers of the commands that can meet a bug.
pub(crate) const TRIGGERS: Range<u32> = 2_000_000..3_000_000;
/// What a diverging node stores in place of the number.
pub(crate) const WRONG: u32 = 0;

#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Bug {
    Panic,
    Diverge,
    /// A deadlock, which does not repeat after a restart.
    Hang,
}

impl Bug {
    pub(crate) fn file(self, number: u32) -> String {
        format!("{self:?}-{number}")
    }
}

/// Returns the number to store.
pub(crate) fn apply(number: u32) -> u32 {
    let has = |bug: Bug| TRIGGERS.contains(&number) && fs::exists(bug.file(number)).unwrap();
    assert!(!has(Bug::Panic), "a planted panic");
    if has(Bug::Hang) && fs::remove_file(Bug::Hang.file(number)).is_ok() {
        loop {
            thread::park();
        }
    }
    if has(Bug::Diverge) { WRONG } else { number }
}
