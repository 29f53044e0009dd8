//! [`Node`]: what the console of one node has printed, and what follows from that output.

use std::{fmt, time::Duration};

use crate::console::{CRASH, Console, is_store_event};
use crate::status::Status;

/// Something that no command has asked for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Fault {
    Disconnected,
    /// The node has booted again, without reporting a crash.
    Restarted,
    Crashed(String),
    Stopped(String),
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Disconnected => f.write_str(
                "has disconnected unexpectedly: it has restarted, or lost its power or its cable",
            ),
            Self::Restarted => f.write_str("has restarted unexpectedly"),
            Self::Crashed(reason) => write!(f, "has restarted unexpectedly, after {reason}"),
            Self::Stopped(reason) => write!(f, "has stopped: {reason}"),
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Node {
    /// `None` without power.
    pub(crate) console: Option<Console>,
    /// All lines that the node has printed, also before its restarts.
    pub(crate) lines: Vec<String>,
    /// Number of lines that were already matched or skipped.
    pub(crate) seen: usize,
    /// The term in which the node leads.
    pub(crate) leads: Option<u64>,
    /// How often the node may still open its store: once for its boot, and once for each `format`.
    pub(crate) opens_due: u32,
    /// The node applied the log up to this index before its console was connected.
    pub(crate) applied_unseen: u64,
    /// The uptime in the last status of this boot.
    pub(crate) uptime: Duration,
    /// The first fault since the console was connected.
    pub(crate) fault: Option<Fault>,
}

impl Node {
    pub(crate) fn on_line(&mut self, line: String) {
        if let Some(term) = line.strip_prefix("* leader of term ") {
            self.leads = term.parse().ok();
        } else if line.starts_with("* follower") || line.starts_with("* candidate") {
            self.leads = None;
        } else if let Some(status) = Status::parse(&line) {
            self.leads = status.leads();
            // The events of a boot can be lost or garbled.
            if status.uptime() < self.uptime {
                self.fault.get_or_insert(Fault::Restarted);
            }
            self.uptime = status.uptime();
        } else if line == "ok formatting" {
            self.opens_due += 1;
        } else if let Some(reason) = line.strip_prefix("* stopped: ") {
            self.fault.get_or_insert(Fault::Stopped(reason.to_owned()));
        } else if let Some(reason) = line.strip_prefix(CRASH) {
            self.fault.get_or_insert(Fault::Crashed(reason.to_owned()));
        } else if is_store_event(&line) {
            self.leads = None;
            if self.opens_due == 0 {
                self.fault.get_or_insert(Fault::Restarted);
            }
            self.opens_due = self.opens_due.saturating_sub(1);
        }
        self.lines.push(line);
    }
}

/// Returns the log index of an event such as `* 2/17 put k 1`.
pub(crate) fn applied_index(line: &str) -> Option<u64> {
    let (position, _) = line.strip_prefix("* ")?.split_once(' ')?;
    position.split_once('/')?.1.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fault_after(lines: &[&str]) -> Option<Fault> {
        let mut node = Node::default();
        for &line in lines {
            node.on_line(line.to_owned());
        }
        node.fault
    }

    #[test]
    fn a_shorter_uptime_is_a_restart() {
        let [early, late] = ["ok node 1 up 5 ms", "ok node 1 up 900 ms"];
        assert_eq!(fault_after(&[early, late]), None);
        assert_eq!(fault_after(&[late, early]), Some(Fault::Restarted));
    }

    #[test]
    fn only_a_format_explains_that_the_store_opens_again() {
        let starts = "* node 1 starts in term 0 at 0/0";
        assert_eq!(fault_after(&["ok formatting", starts]), None);
        assert_eq!(
            fault_after(&["ok formatting", starts, starts]),
            Some(Fault::Restarted)
        );
        assert_eq!(
            fault_after(&["* restarted after watchdog", starts]),
            Some(Fault::Crashed("watchdog".to_owned()))
        );
    }
}
