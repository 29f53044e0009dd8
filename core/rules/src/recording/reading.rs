//! [`Reading`]: sorts the lines of files by node, and names those that cannot be read.

use alloc::borrow::Cow;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use raftbare::NodeId;
use serde_json::Deserializer;

use super::fields::Fields;
use super::step::{Did, Place, Step};

/// Number of unreadable lines of a file that are named one by one.
const MOST_NAMED: usize = 3;

/// Joined files have byte-order marks in the middle, and tools put the events into a list.
const BETWEEN_EVENTS: [char; 7] = [' ', '\t', '\r', '\u{feff}', '[', ',', ']'];

/// The steps of each node.
pub(super) type Nodes<'a> = BTreeMap<NodeId, Vec<Step<'a>>>;

#[derive(Debug, Default)]
pub(super) struct Reading<'a> {
    nodes: Nodes<'a>,
    /// The nodes that have had a step since the last unreadable line. That line can belong to any node.
    since_gap: BTreeSet<NodeId>,
    remarks: Vec<String>,
}

impl<'a> Reading<'a> {
    pub(super) fn read(&mut self, file: &'a str, lines: &'a [Cow<'a, str>]) {
        let mut unread = 0;
        for (line, text) in (1..).zip(lines) {
            let place = Place { file, line };
            if let Some(error) = self.read_line(place, text) {
                unread += 1;
                if unread <= MOST_NAMED {
                    self.remarks.push(format!("{place}: {error}"));
                }
            }
        }
        if unread > MOST_NAMED {
            let (more, all) = (unread - MOST_NAMED, lines.len());
            let remark = format!("{file}: {more} more of its {all} lines cannot be read");
            self.remarks.push(remark);
        } else if lines.iter().all(|line| line.is_empty()) {
            self.remarks.push(format!("{file}: the file is empty"));
        }
    }

    /// Reads all events of a line, and returns its first error. After a kill or `cat`, an event can follow half an event.
    fn read_line(&mut self, place: Place<'a>, mut rest: &'a str) -> Option<String> {
        let mut first_error = None;
        loop {
            rest = rest.trim_start_matches(BETWEEN_EVENTS);
            let mut events = Deserializer::from_str(rest).into_iter::<Fields<'_>>();
            let (len, error) = match events.next() {
                None => return first_error,
                Some(Ok(fields)) => {
                    let text = &rest[..events.byte_offset()];
                    let (step, error) = fields.step(place, text);
                    self.push(step);
                    (text.len(), error)
                }
                Some(Err(error)) => {
                    self.since_gap.clear();
                    let next = rest.match_indices("{\"").find(|it| it.0 > 0);
                    (
                        next.map_or(rest.len(), |it| it.0),
                        Some(explain(rest, &error)),
                    )
                }
            };
            first_error = first_error.or(error);
            rest = &rest[len..];
        }
    }

    fn push(&mut self, mut step: Step<'a>) {
        let steps = self.nodes.entry(step.node).or_default();
        let is_first = steps.is_empty();
        let follows_unread = self.since_gap.insert(step.node) && !is_first;
        step.follows_gap |= follows_unread || is_first && !matches!(step.did, Did::Restart);
        steps.push(step);
    }

    /// Returns the steps, and remarks about everything that is missing.
    pub(super) fn finish(mut self) -> (Nodes<'a>, Vec<String>) {
        let peers = self
            .nodes
            .values()
            .flatten()
            .filter_map(|step| match &step.did {
                Did::Send(to, _) => Some(*to),
                Did::Receive(message) => Some(message.from()),
                _ => None,
            });
        let missing = BTreeSet::from_iter(peers.filter(|id| !self.nodes.contains_key(id)));
        let remark = |id| format!("node {id}: its recording is missing");
        self.remarks.extend(missing.into_iter().map(remark));
        (self.nodes, self.remarks)
    }
}

fn explain(text: &str, error: &serde_json::Error) -> String {
    if !text.starts_with('{') || text == "{" {
        return "this is not an event: a recording has one JSON object in each line".into();
    }
    if !error.is_data() {
        return "this event is cut off or damaged".into();
    }
    let error = error.to_string();
    let what = error.split(" at line ").next().unwrap_or_default();
    format!("this is not an event of raftbare: {what}")
}
