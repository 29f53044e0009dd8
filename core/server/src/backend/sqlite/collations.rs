//! Notices a panic in a collation. rusqlite catches it and returns "less", which would corrupt an index on all nodes.

use std::cell::Cell;
use std::panic;
use std::sync::Once;

use rusqlite::{Connection, Result};

pub(super) const PANICKED: &str =
    "a collation or a function has panicked: make it accept every value";
/// `BINARY`, `NOCASE` and `RTRIM`.
const BUILT_IN: u32 = 3;

thread_local! {
    static PANICS: Cell<u64> = const { Cell::new(0) };
}

/// Returns whether the application has registered a collation. If so, [`panics`] counts from now on.
pub(super) fn watch(connection: &Connection) -> Result<bool> {
    static HOOK: Once = Once::new();
    let count: u32 =
        connection.query_one("SELECT count(*) FROM pragma_collation_list", [], |row| {
            row.get(0)
        })?;
    if count > BUILT_IN {
        HOOK.call_once(|| {
            let next = panic::take_hook();
            panic::set_hook(Box::new(move |panic| {
                PANICS.set(panics() + 1);
                next(panic);
            }));
        });
    }
    Ok(count > BUILT_IN)
}

/// Returns the number of panics on this thread, including those that were caught.
pub(super) fn panics() -> u64 {
    PANICS.get()
}
