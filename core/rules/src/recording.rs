//! Checks the recordings of a cluster against the [rules](crate::rules).
//!
//! The clocks of two machines differ, so the steps of different nodes are never put into one order. A rule is either about
//! one node and its own steps, or about facts that hold forever, such as "node 2 leads term 5". Hence a recording can also
//! end early, or lack a node.
//!
//! ```
//! use raftbare_rules::recording::check;
//!
//! let votes = r#"
//! {"at":1,"node":3,"did":"send","to":1,"message":"3 t7 #1 RequestVoteReply granted"}
//! {"at":2,"node":3,"did":"send","to":2,"message":"3 t7 #1 RequestVoteReply granted"}"#;
//! let report = check(&[("votes.jsonl", votes)]);
//! assert!(report.to_string().starts_with("votes.jsonl:3: node 3 breaks One vote per term (§5.2)"));
//! ```
//!
//! # Format
//!
//! A recording has one JSON object per line.
//!
//! | Field | Meaning |
//! |---|---|
//! | `at` | whole microseconds, since the start of the recording or since 1970, on a clock that all nodes share |
//! | `node` | the node ID |
//! | `did` | `start`, `crash`, `timeout`, `propose`, `send`, `receive`, `drop` or `note`. An unknown value is shown as a note |
//! | `to` | the receiver. Write one `send` for each receiver of a broadcast. A `drop` without `to` means that `node` could not receive |
//! | `message` | the `Display` text of the message, or `snapshot POSITION CONFIG` |
//! | `text` | optional, for `propose` and `note` |
//! | `durable` | optional: the index of the last entry on the node's disk. Only the visualizer reads it: [`check`] does not notice a message that was sent before its fsync, unless a restart then loses the data |
//! | `now` | optional: the `Display` text of the `Node` after the event |
//! | `witness` | `true` beside each `now` of a witness, whose log is empty and begins at its stored position |
//! | `alone` | beside `witness`: the leader that holds a grant. A `now` without this field ends the grant |
//!
//! - Write `now` when the role, term, commit index, log or grant has changed, in the last line of that step. Without
//!   asynchronous storage, write it only once the entries are on disk. Without any `now`, the visualizer shows no logs, and
//!   the checker skips the rules that need them.
//! - Each node can write its own file. Open the files together, or join them with `cat`. The visualizer sorts lines by
//!   `at`, keeps the order of equal times, and matches each `receive` with the oldest `send` of the same text and receiver.
//! - A node that acts before its first `start` counts as running from the beginning. Unknown fields are ignored.
//! - Files are UTF-8 or UTF-16, with any line endings. Joined files need the same encoding.
//! - The visualizer refuses a file with an unreadable line.

use alloc::borrow::Cow;
use alloc::vec::Vec;

use crate::text;

mod audit;
mod commits;
mod entries;
mod fields;
mod findings;
mod leader;
mod leaders;
mod life;
mod order;
mod outline;
mod reading;
mod report;
mod step;
mod voter;

pub use report::{Broken, Report};

/// Checks the recordings of one cluster: files with their names. Each file can hold the steps of any nodes.
#[must_use]
pub fn check(files: &[(impl AsRef<str>, impl AsRef<[u8]>)]) -> Report {
    let texts = Vec::from_iter(files.iter().map(|it| text::decode_lossy(it.1.as_ref())));
    let lines = texts.iter().map(|it| text::lines(it).collect());
    let lines: Vec<Vec<Cow<'_, str>>> = lines.collect();
    let mut reading = reading::Reading::default();
    for ((name, _), lines) in files.iter().zip(&lines) {
        reading.read(name.as_ref(), lines);
    }
    let (mut nodes, mut remarks) = reading.finish();
    for steps in nodes.values_mut() {
        remarks.extend(order::restore(steps));
    }
    let nodes = Vec::from_iter(nodes.values().map(Vec::as_slice));
    audit::audit(&nodes).report(&nodes, remarks)
}
