//! Troubles whose text is known only at run time, such as the name of a table.
//!
//! [`Status::problems`](super::Status::problems) is a released list of `Copy` values, in which a [`Trouble`] is nothing but a
//! `&'static str`. So this module keeps each such text for the life of the process, and remembers its row.

use std::sync::Mutex;

use raftbare::replica::Trouble;

use crate::cluster::problem_table::{Details, Row, Source};
use crate::util::lock::lock;

static KNOWN: Mutex<Vec<Known>> = Mutex::new(Vec::new());

struct Known {
    text: &'static str,
    row: &'static Row,
}

/// Returns the trouble of a row with these details. Its text is never freed, so the details must come from a small set.
pub(crate) fn new(row: &'static Row, details: &Details<'_>) -> Trouble {
    debug_assert!(matches!(row.source, Source::Detailed));
    let text = row.fact_with(details);
    let mut all = lock(&KNOWN);
    if let Some(known) = all.iter().find(|known| known.text == text) {
        return Trouble::new(known.text);
    }
    let text = &*text.leak();
    all.push(Known { text, row });
    Trouble::new(text)
}

/// Returns the row from which [`new`] has made this trouble.
pub(super) fn row_of(trouble: Trouble) -> Option<&'static Row> {
    let all = lock(&KNOWN);
    let known = all.iter().find(|it| Trouble::new(it.text) == trouble)?;
    Some(known.row)
}
