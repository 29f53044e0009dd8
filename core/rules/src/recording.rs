//! Checks the recordings of a cluster against the [rules](crate::rules). `docs/reference/formats.md` has the format.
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
