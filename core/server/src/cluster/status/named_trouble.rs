//! Troubles whose text is known only at run time, such as the name of a table.

use std::sync::Mutex;

use raftbare::replica::{Problem, Trouble};

use crate::util::lock::lock;

/// The general trouble and the text of each such trouble that this process has had.
static INTERNED: Mutex<Vec<(Trouble, &str)>> = Mutex::new(Vec::new());

/// Returns a trouble with this text, and with the kind and the remedy of a row of [the table](crate::cluster::troubles). Each distinct
/// text stays in memory for good, so the texts must come from a small set.
pub(crate) fn intern(general: Trouble, text: String) -> Trouble {
    let mut all = lock(&INTERNED);
    let known = all.iter().map(|it| it.1).find(|it| *it == text);
    Trouble::new(known.unwrap_or_else(|| {
        let text = &*text.leak();
        all.push((general, text));
        text
    }))
}

/// Returns the trouble of the table that this trouble is, or stands for.
pub(super) fn general(trouble: Trouble) -> Trouble {
    let all = lock(&INTERNED);
    let found = all.iter().find(|it| Trouble::new(it.1) == trouble);
    found.map_or(trouble, |it| it.0)
}

pub(crate) fn is(problem: &Problem, of_table: Trouble) -> bool {
    matches!(problem, Problem::Troubled { trouble, .. } if general(*trouble) == of_table)
}
