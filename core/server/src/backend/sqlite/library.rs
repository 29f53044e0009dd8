//! Reports the members that run another version of SQLite.

use raftbare::NodeId;

use crate::Problem;
use crate::cluster::status::named_trouble;
use crate::cluster::troubles::OTHER_SQLITE;

/// Returns the problem for a member with this `SQLITE_VERSION_NUMBER`.
pub(super) fn problem((node, number): (NodeId, u32)) -> Problem {
    let (major, minor, patch) = (number / 1_000_000, number / 1_000 % 1_000, number % 1_000);
    let text = format!(
        "runs SQLite {major}.{minor}.{patch}, but this node runs {}. Versions can choose other query plans and format \
         numbers differently, so the nodes can diverge",
        rusqlite::version()
    );
    let trouble = named_trouble::intern(OTHER_SQLITE, text);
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
