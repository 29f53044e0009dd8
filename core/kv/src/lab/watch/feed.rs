//! [`Feed`]: broadcasts the nodes' events to open pages, as the lines of a recording.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde_json::json;
use tokio::io::{AsyncBufReadExt as _, AsyncRead, BufReader};
use tokio::sync::broadcast::{self, Receiver, Sender};

use raftbare_server::internal::recorder::{EventKind, line_about};

/// The number of lines that a newly opened page receives: about 20 seconds of events.
const RECENT: usize = 4_096;

/// The event lines of all nodes, for all open pages.
#[derive(Debug)]
pub(crate) struct Feed {
    recent: Mutex<Recent>,
    live: Sender<Arc<str>>,
}

#[derive(Debug, Default)]
struct Recent {
    /// The latest lines with their node IDs, oldest first. There are at most [`RECENT`].
    lines: VecDeque<(u64, Arc<str>)>,
    /// For each node, the last lines evicted from `lines` that give its state, and whether it is running.
    evicted: BTreeMap<(u64, Kind), Arc<str>>,
    /// The nodes that are partitioned from all others.
    cut: BTreeSet<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    State,
    Liveness,
}

impl Default for Feed {
    fn default() -> Self {
        Self {
            recent: Mutex::default(),
            live: broadcast::channel(RECENT).0,
        }
    }
}

impl Feed {
    /// Broadcasts the lines that a node writes, until its process exits.
    pub(crate) async fn follow(self: Arc<Self>, node: u64, output: impl AsyncRead + Unpin) {
        let mut lines = BufReader::new(output).lines();
        while let Ok(Some(line)) = lines.next_line().await {
            self.push(node, line);
        }
        self.push(node, line_about(node, EventKind::Crash, None));
    }

    /// Records that a node was partitioned or reconnected.
    pub(crate) fn set_cut(&self, node: u64, is_cut: bool) {
        let text = match is_cut {
            true => "cut off from the others",
            false => "connected again",
        };
        self.push(node, line_about(node, EventKind::Note, Some(text)));
        let mut recent = self.lock();
        match is_cut {
            true => recent.cut.insert(node),
            false => recent.cut.remove(&node),
        };
        self.send(recent.partition_line());
    }

    fn push(&self, node: u64, line: String) {
        let line: Arc<str> = line.into();
        let mut recent = self.lock();
        recent.push(node, line.clone());
        self.send(line);
    }

    /// The caller must hold the lock, so that a newly opened page gets each line exactly once.
    fn send(&self, line: Arc<str>) {
        // Sending fails if no page is open, which is fine.
        let _ = self.live.send(line);
    }

    /// Returns the recent lines, and a receiver for all later lines.
    pub(super) fn watch(&self) -> (String, Receiver<Arc<str>>) {
        let recent = self.lock();
        (recent.text(), self.live.subscribe())
    }

    fn lock(&self) -> MutexGuard<'_, Recent> {
        self.recent.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Recent {
    fn push(&mut self, node: u64, line: Arc<str>) {
        self.lines.push_back((node, line));
        if self.lines.len() <= RECENT {
            return;
        }
        let Some((node, line)) = self.lines.pop_front() else {
            return;
        };
        if line.contains(r#""now":"#) {
            self.evicted.insert((node, Kind::State), line.clone());
        }
        if [r#""did":"start""#, r#""did":"crash""#]
            .iter()
            .any(|did| line.contains(did))
        {
            self.evicted.insert((node, Kind::Liveness), line);
        }
    }

    fn partition_line(&self) -> Arc<str> {
        json!({ "cut": self.cut }).to_string().into()
    }

    /// The line with the partition also ends the evicted lines. The page does not check those, because they have gaps.
    fn text(&self) -> String {
        let lines = self.lines.iter().map(|(_, line)| line);
        let cut = self.partition_line();
        let all = self.evicted.values().chain([&cut]).chain(lines);
        all.flat_map(|line| [line, "\n"]).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(feed: &Feed) -> Vec<String> {
        feed.watch().0.lines().map(str::to_owned).collect()
    }

    #[test]
    fn a_late_subscriber_gets_the_state_of_all_nodes() {
        let feed = Feed::default();
        let state = r#"{"node":1,"did":"start","now":"1 follower"}"#;
        feed.push(1, state.to_owned());
        feed.push(2, line_about(2, EventKind::Crash, None));
        for number in 0..RECENT {
            feed.push(3, number.to_string());
        }
        let lines = lines(&feed);
        // The first node's line says both: how it is, and that it runs.
        assert_eq!(lines[..2], [state, state]);
        assert!(lines[2].contains(r#""did":"crash""#), "{}", lines[2]);
        assert_eq!(lines[3..5], [r#"{"cut":[]}"#, "0"]);
        assert_eq!(lines.len(), 3 + RECENT + 1);
    }

    #[test]
    fn the_feed_reports_which_nodes_are_partitioned() {
        let feed = Feed::default();
        feed.set_cut(2, true);
        let (evicted, mut live) = feed.watch();
        assert!(evicted.starts_with("{\"cut\":[2]}\n"), "{evicted}");
        feed.set_cut(2, false);
        let note = live.try_recv().unwrap();
        assert!(note.contains("connected again"), "{note}");
        assert_eq!(&*live.try_recv().unwrap(), r#"{"cut":[]}"#);
    }
}
