//! A recording of what a node does: JSON lines, which the visualizer shows (`wasm/visualizer/README.md`, "Recordings").

use std::fmt;
use std::fs::File;
use std::io::{BufRead as _, BufReader, BufWriter, Write};
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use raftbare::codec::{Limits, decode_envelope};
use raftbare::{LogPosition, Message, Node, NodeId};
use serde::Serialize;
use tracing::warn;

use crate::net::frames::Frame;

/// The visualizer opens recordings up to this length, and with this number of events, of all nodes together.
const MOST_BYTES: usize = 64_000_000;
const MOST_EVENTS: usize = 300_000;

/// The kind of an event.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Did {
    Start,
    Crash,
    Timeout,
    Propose,
    Send,
    Receive,
    Note,
}

/// A line.
#[derive(Debug, Serialize)]
struct Event<'a> {
    /// Microseconds since 1970: nodes on one machine have one clock.
    at: u128,
    node: u64,
    did: Did,
    #[serde(skip_serializing_if = "Option::is_none")]
    to: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    text: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    now: Option<&'a str>,
    /// The index of the last entry on the disk.
    #[serde(skip_serializing_if = "Option::is_none")]
    durable: Option<u64>,
    /// Set beside each `now` of a witness, because a page that opens late misses the start.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    witness: bool,
    /// Beside each `now` of a witness: the leader that it lets go on alone.
    #[serde(skip_serializing_if = "Option::is_none")]
    alone: Option<u64>,
}

/// Writes a recording. If that fails it says so once, and the node goes on without.
pub struct Recorder {
    file: Option<BufWriter<Box<dyn Write + Send>>>,
    /// The bytes and events that still have room.
    left: (usize, usize),
    /// The node as it was last written.
    shown: String,
    /// The end of its log at that time.
    last: LogPosition,
    /// The last entry on its disk, as it was last written.
    durable: Option<u64>,
    is_witness: bool,
    /// The leader that this witness lets go on alone.
    alone: Option<u64>,
}

impl Recorder {
    /// Begins a recording, or continues the one in this file. It ends early enough for the visualizer to open those of
    /// this number of nodes together.
    pub fn open(path: &Path, nodes: usize) -> std::io::Result<Self> {
        let file = File::options().create(true).append(true).open(path)?;
        let (mut bytes, mut events) = (0, 0);
        // It may also be a pipe to another program.
        if file.metadata()?.is_file() {
            let mut lines = BufReader::new(File::open(path)?);
            let mut line = Vec::new();
            while lines.read_until(b'\n', &mut line)? > 0 {
                (bytes, events) = (bytes + line.len(), events + 1);
                line.clear();
            }
        }
        let left = |most: usize, used: usize| (most / nodes.max(1)).saturating_sub(used);
        Ok(Self {
            left: (left(MOST_BYTES, bytes), left(MOST_EVENTS, events)),
            ..Self::to(file)
        })
    }

    /// Begins a recording on standard output, for a program that reads it as long as the node runs.
    #[must_use]
    pub fn to_stdout() -> Self {
        Self::to(std::io::stdout())
    }

    /// Begins a recording without a limit.
    pub(crate) fn to(output: impl Write + Send + 'static) -> Self {
        Self {
            left: (usize::MAX, usize::MAX),
            file: Some(BufWriter::new(Box::new(output))),
            shown: String::new(),
            last: LogPosition::ZERO,
            durable: None,
            is_witness: false,
            alone: None,
        }
    }

    /// A witness has started, or has got its number. The page draws this node as a witness.
    pub(crate) fn record_witness_start(&mut self, node: &Node) {
        self.is_witness = true;
        self.shown.clear();
        self.note(node, Did::Start, None);
    }

    /// Sets the leader that this witness lets go on alone. The next event of the witness shows a change.
    pub(crate) fn set_alone(&mut self, leader: Option<u64>) {
        if std::mem::replace(&mut self.alone, leader) != leader {
            self.shown.clear();
        }
    }

    /// The node has done something, and is as it is after it.
    pub fn note(&mut self, node: &Node, did: Did, text: Option<&str>) {
        let now = node.to_string();
        let is_new = now != self.shown;
        self.write(&Event {
            text,
            now: is_new.then_some(&now),
            witness: is_new && self.is_witness,
            alone: self.alone.filter(|_| is_new),
            ..event(node.id(), did)
        });
        (self.shown, self.last) = (now, node.log().last_position());
    }

    /// Writes the change of the node in a turn, if there is one, then the envelopes that leave, and the disk.
    pub(crate) fn record_turn(&mut self, node: &Node, is_timeout: bool, sent: &[(NodeId, Frame)]) {
        if is_timeout {
            self.note(node, Did::Timeout, None);
        } else if node.log().last_position() != self.last {
            self.note(node, Did::Propose, Some("a request"));
        } else if node.to_string() != self.shown {
            self.note(node, Did::Note, None);
        }
        for (to, envelope) in sent {
            self.note_send(*to, envelope.content());
        }
        self.note_disk(node);
        self.flush();
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.file.is_none()
    }

    /// Writes that an envelope has come in, with the node after it. Parts of snapshots are left out.
    pub fn note_receive(&mut self, node: &Node, envelope: &[u8]) {
        let Some(message) = message_of(envelope) else {
            return;
        };
        let now = node.to_string();
        let is_new = now != self.shown;
        self.write(&Event {
            message: Some(message.to_string()),
            now: is_new.then_some(&now),
            witness: is_new && self.is_witness,
            alone: self.alone.filter(|_| is_new),
            ..event(node.id(), Did::Receive)
        });
        (self.shown, self.last) = (now, node.log().last_position());
    }

    /// An envelope leaves.
    pub fn note_send(&mut self, to: NodeId, envelope: &[u8]) {
        if let Some(message) = message_of(envelope) {
            self.write(&Event {
                to: Some(to.get()),
                message: Some(message.to_string()),
                ..event(message.from(), Did::Send)
            });
        }
    }

    /// Takes note of the entries on the disk, if there are others than before.
    pub fn note_disk(&mut self, node: &Node) {
        let durable = Some(node.durable_index().get());
        if durable != self.durable {
            self.durable = durable;
            self.write(&Event {
                durable,
                ..event(node.id(), Did::Note)
            });
        }
    }

    /// Lets the file have what was written.
    pub fn flush(&mut self) {
        let flushed = self.file.as_mut().map(BufWriter::flush);
        self.give_up_after(flushed.unwrap_or(Ok(())));
    }

    fn write(&mut self, event: &Event<'_>) {
        let Some(file) = &mut self.file else { return };
        let line = line(event) + "\n";
        let (bytes, events) = self.left;
        let Some(left) = bytes.checked_sub(line.len()).zip(events.checked_sub(1)) else {
            warn!("the recording ends here: the visualizer opens no longer ones");
            self.flush();
            self.file = None;
            return;
        };
        self.left = left;
        let written = file.write_all(line.as_bytes());
        self.give_up_after(written);
    }

    fn give_up_after(&mut self, result: std::io::Result<()>) {
        if let Err(error) = result {
            warn!(%error, "the recording cannot be written, and ends");
            self.file = None;
        }
    }
}

impl fmt::Debug for Recorder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Recorder")
            .field("left", &self.left)
            .finish_non_exhaustive()
    }
}

/// Returns the line of an event that others have seen of a node.
#[must_use]
pub fn line_about(node: u64, did: Did, text: Option<&str>) -> String {
    line(&Event {
        text,
        ..event(NodeId::new(node), did)
    })
}

fn line(event: &Event<'_>) -> String {
    serde_json::to_string(event).expect("numbers and texts have a JSON form")
}

/// An event without details.
fn event(node: NodeId, did: Did) -> Event<'static> {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    Event {
        at: since.map_or(0, |it| it.as_micros()),
        node: node.get(),
        did,
        to: None,
        message: None,
        text: None,
        now: None,
        durable: None,
        witness: false,
        alone: None,
    }
}

fn message_of(envelope: &[u8]) -> Option<Message> {
    let limits = Limits {
        bytes: usize::MAX,
        ..Limits::default()
    };
    decode_envelope(envelope, &limits)
        .ok()
        .map(|(message, _)| message)
}

#[cfg(test)]
mod tests {
    use raftbare::NodeId;
    use raftbare::codec::encode_message;
    use raftbare::witness::{Record, Witness};

    use super::*;

    #[test]
    fn only_a_change_of_the_disk_is_written() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("node-1.jsonl");
        let mut recorder = Recorder::open(&path, 1).unwrap();
        let mut node = Node::start(NodeId::new(1));
        recorder.note_disk(&node);
        recorder.note_disk(&node);
        node.create_cluster(&[NodeId::new(1)]);
        recorder.note_disk(&node);
        // Entries count as stored once they are taken.
        while node.actions_mut().next().is_some() {}
        recorder.note_disk(&node);
        recorder.flush();
        let text = std::fs::read_to_string(&path).unwrap();
        let last = node.durable_index().get();
        assert!(last > 0);
        let durable = text.lines().map(|line| {
            let event: serde_json::Value = serde_json::from_str(line).unwrap();
            event["durable"].as_u64()
        });
        assert_eq!(durable.collect::<Vec<_>>(), [Some(0), Some(last)]);
    }

    #[test]
    fn each_state_of_a_witness_is_marked() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("node-3.jsonl");
        let mut recorder = Recorder::open(&path, 1).unwrap();
        let mut witness = Witness::restart(NodeId::new(3), Record::NEW);
        recorder.record_witness_start(witness.node());
        let mut candidate = Node::start(NodeId::new(1));
        candidate.create_cluster(&[1, 2, 3].map(NodeId::new));
        let call = candidate.actions().broadcast_message.clone().unwrap();
        let mut bytes = Vec::new();
        encode_message(&call, &mut bytes).unwrap();
        for _ in 0..2 {
            let _ = witness.handle_message(call.clone());
            recorder.note_receive(witness.node(), &bytes);
        }
        recorder.flush();
        let text = std::fs::read_to_string(&path).unwrap();
        let marks = text.lines().map(|it| it.ends_with(r#""witness":true}"#));
        assert_eq!(marks.collect::<Vec<_>>(), [true, true, false], "{text}");
    }

    #[test]
    fn a_grant_and_its_end_are_written_although_the_position_stays() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("node-3.jsonl");
        let mut recorder = Recorder::open(&path, 1).unwrap();
        let witness = Witness::restart(NodeId::new(3), Record::NEW);
        let mut server = Node::start(NodeId::new(1));
        server.create_cluster(&[1, 2, 3].map(NodeId::new));
        let call = server.actions().broadcast_message.clone().unwrap();
        let mut bytes = Vec::new();
        encode_message(&call, &mut bytes).unwrap();
        recorder.set_alone(Some(2));
        recorder.record_witness_start(witness.node());
        for leader in [Some(2), None, Some(1)] {
            recorder.set_alone(leader);
            recorder.note_receive(witness.node(), &bytes);
        }
        recorder.flush();
        let text = std::fs::read_to_string(&path).unwrap();
        let shown = Vec::from_iter(text.lines().map(|line| {
            let event: serde_json::Value = serde_json::from_str(line).unwrap();
            (event["now"].is_string(), event["alone"].as_u64())
        }));
        let expected = [
            (true, Some(2)),
            (false, None),
            (true, None),
            (true, Some(1)),
        ];
        assert_eq!(shown, expected, "{text}");
    }

    #[test]
    fn recordings_of_all_nodes_fit_into_the_visualizer() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("node-1.jsonl");
        let nodes = 3;
        // It was almost full when the node stopped.
        let earlier = "{}\n".repeat(MOST_EVENTS / nodes - 2);
        std::fs::write(&path, earlier).unwrap();
        let mut recorder = Recorder::open(&path, nodes).unwrap();
        for _ in 0..5 {
            recorder.note(&Node::start(NodeId::new(1)), Did::Timeout, None);
        }
        recorder.flush();
        let lines = || std::fs::read_to_string(&path).unwrap().lines().count();
        assert_eq!(lines() * nodes, MOST_EVENTS);
        assert_eq!(Recorder::open(&path, nodes).unwrap().left.1, 0);
        // One long line takes up the bytes.
        std::fs::write(&path, "x".repeat(MOST_BYTES / nodes)).unwrap();
        assert_eq!(Recorder::open(&path, nodes).unwrap().left.0, 0);
    }
}
