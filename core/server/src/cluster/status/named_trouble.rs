//! Troubles whose text is known only at run time, such as the name of a table.

use std::sync::Mutex;

use raftbare::replica::Trouble;

use crate::util::lock::lock;

/// The kind and the text of each such trouble that this process has had.
static INTERNED: Mutex<Vec<(&str, &str)>> = Mutex::new(Vec::new());

/// Returns a trouble with this [kind](super::problem_kind) and text. Each distinct text stays in memory for good, so the
/// texts must come from a small set.
pub(crate) fn intern(kind: &'static str, text: String) -> Trouble {
    let mut all = lock(&INTERNED);
    let known = all.iter().map(|it| it.1).find(|it| *it == text);
    Trouble::new(known.unwrap_or_else(|| {
        let text = &*text.leak();
        all.push((kind, text));
        text
    }))
}

pub(super) fn kind_of(trouble: Trouble) -> Option<&'static str> {
    let all = lock(&INTERNED);
    let found = all.iter().find(|it| Trouble::new(it.1) == trouble);
    found.map(|it| it.0)
}
