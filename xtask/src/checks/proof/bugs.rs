//! Bugs that the checker of the proof must reject. All are planted in one copy of the core, each behind a switch.

use super::sources;
use anyhow::{Result, ensure};
use std::{fs, path::Path};

/// The environment variable with the number of the bug that is switched on, from 1.
pub(super) const SWITCH: &str = "RAFTBARE_BUG";

#[derive(Debug)]
pub(super) struct Bug {
    pub(super) what: &'static str,
    /// The file in `core/src`, and text that occurs once in it.
    file: &'static str,
    correct: &'static str,
    /// The replacement, in which `BUG` is true if this bug is switched on.
    planted: &'static str,
}

pub(super) const ALL: [Bug; 14] = [
    Bug {
        what: "a leader commits an entry of an older term by counting",
        file: "node/leader.rs",
        correct: "match index < leader.term_start()",
        planted: "match index < leader.term_start() && !BUG",
    },
    Bug {
        what: "a voter compares only the last index",
        file: "node/follower.rs",
        correct: "!last_position.is_up_to_date(self.log.last_position())",
        planted: "!(last_position.is_up_to_date(self.log.last_position())
            || BUG && last_position.index >= self.log.last_position().index)",
    },
    Bug {
        what: "a node votes twice in a term",
        file: "node/follower.rs",
        correct: "let is_free = ",
        planted: "let is_free = BUG || ",
    },
    Bug {
        what: "a follower commits beyond the end of the call",
        file: "node/follower.rs",
        correct: "leader_commit.min(call_end.index)",
        planted: "leader_commit.min(if BUG { self.log.last_position().index } else { call_end.index })",
    },
    Bug {
        what: "`is_majority` ignores the new voters",
        file: "quorum.rs",
        correct: "(!config.is_joint_consensus() || ",
        planted: "(BUG || !config.is_joint_consensus() || ",
    },
    Bug {
        what: "the final configuration does not wait for the commit of the joint one",
        file: "node/leader.rs",
        correct: "|| self.commit_index < self.log.latest_config_index()",
        planted: "|| self.commit_index < self.log.latest_config_index() && !BUG",
    },
    Bug {
        what: "a leader counts its unstored entries",
        file: "node/leader.rs",
        correct: "majority_index(self.durable_index())",
        planted: "majority_index(if BUG { self.log.last_position().index } else { self.durable_index() })",
    },
    Bug {
        what: "a witness ignores its grant when it votes",
        file: "witness/voter.rs",
        correct: "if leader != candidate",
        planted: "if leader != candidate && !BUG",
    },
    Bug {
        what: "a leader ends a grant at too low a position",
        file: "witness/row.rs",
        correct: "Grant::Held => LogIndex::ZERO,",
        planted: "Grant::Held => LogIndex::ZERO, _ if must_release && BUG => self.highest_index,",
    },
    Bug {
        what: "a leader asks for a grant at a position that it has sent before",
        file: "witness/row.rs",
        correct: "needed > self.highest_index",
        planted: "(needed > self.highest_index || BUG && needed > LogIndex::ZERO)",
    },
    Bug {
        what: "a leader sends a position for which the witness already counts",
        file: "witness/row.rs",
        correct: "if Some(index) > node.match_index(self.id)",
        planted: "if Some(index) > node.match_index(self.id) || BUG",
    },
    Bug {
        what: "a follower acknowledges entries before they are stored",
        file: "node/storage.rs",
        correct: "None => self.send_acknowledgement(call.from, call.seqno, last_position),",
        planted: "None => self.send_acknowledgement(call.from, call.seqno, last_position),
            Some(_) if BUG => self.send_acknowledgement(call.from, call.seqno, last_position),",
    },
    Bug {
        what: "a replica reports a read as ready before it has applied the read's index",
        file: "replica/outputs.rs",
        correct: "ReadStatus::Ready(index) if ",
        planted: "ReadStatus::Ready(index) if BUG || ",
    },
    Bug {
        what: "a read token survives a change of the term",
        file: "node/read.rs",
        correct: "token.term != self.current_term",
        planted: "token.term != self.current_term && !BUG",
    },
];

/// The second half of bug 11. An old probe is its way to harm, and the core guards against that twice.
const KEEPS_PROBE: Bug = Bug {
    what: "a leader keeps its probe when it forgets a witness",
    file: "witness/leading.rs",
    correct: "if old.iter().any(",
    planted: "if !BUG && old.iter().any(",
};

/// Returns the text of a file in `core/src`, with its bugs.
fn with_bugs(file: &Path, mut text: String) -> Result<String> {
    let numbered = ALL.iter().zip(1..).chain([(&KEEPS_PROBE, 11)]);
    for (bug, number) in numbered.filter(|(bug, _)| file == Path::new(bug.file)) {
        ensure!(
            text.matches(bug.correct).count() == 1,
            "bug {number} needs `{}` exactly once in core/src/{}: update it in {}",
            bug.correct,
            bug.file,
            file!()
        );
        let is_on = format!("crate::has_bug({number})");
        text = text.replace(bug.correct, &bug.planted.replace("BUG", &is_on));
    }
    if file == Path::new("lib.rs") {
        text += &format!(
            "
extern crate std;

fn has_bug(number: u8) -> bool {{
    static BUG: std::sync::OnceLock<Option<u8>> = std::sync::OnceLock::new();
    *BUG.get_or_init(|| std::env::var({SWITCH:?}).ok()?.parse().ok()) == Some(number)
}}
"
        );
    }
    Ok(text)
}

/// Copies the package `core`, with all bugs.
pub(super) fn plant(core: &Path, copy: &Path) -> Result<()> {
    for file in ["Cargo.toml", "README.md"] {
        sources::update(&copy.join(file), &fs::read(core.join(file))?)?;
    }
    for file in sources::files(&core.join("src"))? {
        let text = with_bugs(&file, fs::read_to_string(core.join("src").join(&file))?)?;
        sources::update(&copy.join("src").join(file), text.as_bytes())?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::util::process::root;

    #[test]
    fn each_planted_bug_matches_the_source_of_the_core() {
        let copy = tempfile::tempdir().unwrap();
        plant(&root().join("core"), copy.path()).unwrap();
        for (bug, number) in ALL.iter().zip(1..) {
            let text = fs::read_to_string(copy.path().join("src").join(bug.file)).unwrap();
            assert!(text.contains(&format!("has_bug({number})")), "{bug:?}");
        }
    }
}
