//! Reports the members that run another version of SQLite.

use raftbare::NodeId;

use crate::Problem;
use crate::cluster::problem_table::OTHER_SQLITE;
use crate::cluster::status::detailed_trouble;

/// Returns the problem for a member with this `SQLITE_VERSION_NUMBER`.
pub(super) fn problem((node, number): (NodeId, u32)) -> Problem {
    let (major, minor, patch) = (number / 1_000_000, number / 1_000 % 1_000, number % 1_000);
    let trouble = detailed_trouble::new(
        OTHER_SQLITE,
        &[
            ("version", &format!("{major}.{minor}.{patch}")),
            ("own_version", &rusqlite::version()),
        ],
    );
    Problem::Troubled { node, trouble }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_problem_names_both_versions() {
        let text = problem((NodeId::new(2), 3_051_002)).to_string();
        let own = rusqlite::version();
        assert!(
            text.starts_with(&format!(
                "node 2 runs SQLite 3.51.2, but this node runs {own}."
            )),
            "{text}"
        );
    }
}
