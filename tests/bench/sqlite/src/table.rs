//! The table of the comparison, the same for raftbare and hiqlite.

pub(crate) const CREATE: &str =
    "CREATE TABLE IF NOT EXISTS rows (id INTEGER PRIMARY KEY, text TEXT NOT NULL) STRICT";
pub(crate) const INSERT: &str = "INSERT INTO rows VALUES (?1, ?2)";
pub(crate) const SELECT: &str = "SELECT text FROM rows WHERE id = ?1";

/// The 100 bytes of a row.
pub(crate) fn text(key: u64) -> String {
    format!("{key:0100}")
}
