//! [`Feed`]: what the nodes do, as the lines of a recording.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde_json::json;
use tokio::io::{AsyncBufReadExt as _, AsyncRead, BufReader};
use tokio::sync::broadcast::{self, Receiver, Sender};

use crate::record::{Did, line_about};

/// Number of lines that a page gets when it opens: those of some 20 seconds.
const RECENT: usize = 4_096;

/// The lines of all nodes, for all pages that watch.
#[derive(Debug)]
pub struct Feed {
    recent: Mutex<Recent>,
    news: Sender<Arc<str>>,
}

#[derive(Debug, Default)]
struct Recent {
    lines: VecDeque<(u64, Arc<str>)>,
    /// The last line before those that says how a node is, and the last that says whether it runs.
    before: BTreeMap<(u64, Kind), Arc<str>>,
    /// The nodes that are cut off.
    cut: BTreeSet<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    State,
    Life,
}

impl Default for Feed {
    fn default() -> Self {
        Self {
            recent: Mutex::default(),
            news: broadcast::channel(RECENT).0,
        }
    }
}

impl Feed {
    /// Takes the lines that a node writes, until its process ends.
    pub(crate) async fn follow(self: Arc<Self>, node: u64, output: impl AsyncRead + Unpin) {
        let mut lines = BufReader::new(output).lines();
        while let Ok(Some(line)) = lines.next_line().await {
            self.push(node, line);
        }
        self.push(node, line_about(node, Did::Crash, None));
    }

    /// Takes note that a node is cut off, or no longer.
    pub fn set_cut(&self, node: u64, is_cut: bool) {
        let text = match is_cut {
            true => "cut off from the others",
            false => "connected again",
        };
        self.push(node, line_about(node, Did::Note, Some(text)));
        let mut recent = self.lock();
        match is_cut {
            true => recent.cut.insert(node),
            false => recent.cut.remove(&node),
        };
        self.send(recent.line_of_cut());
    }

    fn push(&self, node: u64, line: String) {
        let line: Arc<str> = line.into();
        let mut recent = self.lock();
        recent.push(node, line.clone());
        self.send(line);
    }

    /// Precondition: the lock is held, so that a new page gets each line once.
    fn send(&self, line: Arc<str>) {
        // Nobody needs to watch.
        let _ = self.news.send(line);
    }

    /// Returns the lines up to now, and those that follow.
    pub(super) fn watch(&self) -> (String, Receiver<Arc<str>>) {
        let recent = self.lock();
        (recent.text(), self.news.subscribe())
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
            self.before.insert((node, Kind::State), line.clone());
        }
        if [r#""did":"start""#, r#""did":"crash""#]
            .iter()
            .any(|did| line.contains(did))
        {
            self.before.insert((node, Kind::Life), line);
        }
    }

    fn line_of_cut(&self) -> Arc<str> {
        json!({ "cut": self.cut }).to_string().into()
    }

    fn text(&self) -> String {
        let lines = self.lines.iter().map(|(_, line)| line);
        let cut = self.line_of_cut();
        let all = self.before.values().chain(lines).chain([&cut]);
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
    fn a_page_that_opens_late_knows_how_all_nodes_are() {
        let feed = Feed::default();
        let state = r#"{"node":1,"did":"start","now":"1 follower"}"#;
        feed.push(1, state.to_owned());
        feed.push(2, line_about(2, Did::Crash, None));
        for number in 0..RECENT {
            feed.push(3, number.to_string());
        }
        let lines = lines(&feed);
        // The first node's line says both: how it is, and that it runs.
        assert_eq!(lines[..2], [state, state]);
        assert!(lines[2].contains(r#""did":"crash""#), "{}", lines[2]);
        assert_eq!(lines[3], "0");
        assert_eq!(lines.len(), 3 + RECENT + 1);
    }

    #[test]
    fn a_page_knows_who_is_cut_off() {
        let feed = Feed::default();
        feed.set_cut(2, true);
        let (before, mut news) = feed.watch();
        assert!(before.ends_with("{\"cut\":[2]}\n"), "{before}");
        feed.set_cut(2, false);
        let note = news.try_recv().unwrap();
        assert!(note.contains("connected again"), "{note}");
        assert_eq!(&*news.try_recv().unwrap(), r#"{"cut":[]}"#);
    }
}
