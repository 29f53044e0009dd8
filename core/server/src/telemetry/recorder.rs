//! [`Recorder`]: records a node's events as JSON lines for the visualizer (`docs/guides/visualizer.md`, "Recordings").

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

/// The visualizer's limits on bytes and events, for the recordings of all nodes together.
const MAX_BYTES: usize = 64_000_000;
const MAX_EVENTS: usize = 300_000;

/// The kind of an event.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum EventKind {
    /// The node has started.
    Start,
    /// The node has crashed or was killed.
    Crash,
    /// A timer has fired.
    Timeout,
    /// The node has proposed a command.
    Propose,
    /// The node has sent a message.
    Send,
    /// The node has received a message.
    Receive,
    /// Any other event or change of state.
    Note,
}

/// One line of a recording. The field names are the JSON keys that the visualizer reads.
#[derive(Debug, Serialize)]
struct Event<'a> {
    /// The time in microseconds since the Unix epoch, so that nodes on one machine share a clock.
    at: u128,
    node: u64,
    did: EventKind,
    #[serde(skip_serializing_if = "Option::is_none")]
    to: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    text: Option<&'a str>,
    /// The node's state after the event, if the state has changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    now: Option<&'a str>,
    /// The index of the last durable entry, if that index has changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    durable: Option<u64>,
    /// Whether the node is a witness. Repeated with each `now`, because a page that opens late misses the start event.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    witness: bool,
    /// The leader that the witness allows to commit without the other server. Repeated with each `now`.
    #[serde(skip_serializing_if = "Option::is_none")]
    alone: Option<u64>,
}

/// Writes a recording. After an error it logs one warning, and the node continues unrecorded.
pub(crate) struct Recorder {
    /// The output. `None` once the recording has ended.
    file: Option<BufWriter<Box<dyn Write + Send>>>,
    /// The numbers of bytes and events that may still be written.
    remaining: (usize, usize),
    /// The node's state as last recorded. Cleared to force the next event to include the state.
    last_state: String,
    /// The last log position in that state.
    last: LogPosition,
    /// The durable index as last recorded.
    durable: Option<u64>,
    is_witness: bool,
    /// See [`Event::alone`].
    alone: Option<u64>,
}

impl Recorder {
    /// Starts a recording, or appends to the one in this file. The recording ends early enough that the visualizer can open
    /// the recordings of `nodes` nodes together.
    pub(crate) fn open(path: &Path, nodes: usize) -> std::io::Result<Self> {
        let file = File::options().create(true).append(true).open(path)?;
        let (mut bytes, mut events) = (0, 0);
        // The path can also be a pipe to another process.
        if file.metadata()?.is_file() {
            let mut lines = BufReader::new(File::open(path)?);
            let mut line = Vec::new();
            while lines.read_until(b'\n', &mut line)? > 0 {
                (bytes, events) = (bytes + line.len(), events + 1);
                line.clear();
            }
        }
        let remaining = |max: usize, used: usize| (max / nodes.max(1)).saturating_sub(used);
        Ok(Self {
            remaining: (remaining(MAX_BYTES, bytes), remaining(MAX_EVENTS, events)),
            ..Self::to(file)
        })
    }

    /// Starts a recording without a size limit.
    pub(crate) fn to(output: impl Write + Send + 'static) -> Self {
        Self {
            remaining: (usize::MAX, usize::MAX),
            file: Some(BufWriter::new(Box::new(output))),
            last_state: String::new(),
            last: LogPosition::ZERO,
            durable: None,
            is_witness: false,
            alone: None,
        }
    }

    /// Records that a witness has started or received its node ID. The visualizer then draws this node as a witness.
    pub(crate) fn record_witness_start(&mut self, node: &Node) {
        self.is_witness = true;
        self.last_state.clear();
        self.record(node, EventKind::Start, None);
    }

    /// Sets the leader that this witness allows to commit alone. A change appears with the witness's next event.
    pub(crate) fn set_alone(&mut self, leader: Option<u64>) {
        if std::mem::replace(&mut self.alone, leader) != leader {
            self.last_state.clear();
        }
    }

    /// Records an event. `node` is the state after the event.
    pub(crate) fn record(&mut self, node: &Node, did: EventKind, text: Option<&str>) {
        let now = node.to_string();
        let is_new = now != self.last_state;
        self.write(&Event {
            text,
            now: is_new.then_some(&now),
            witness: is_new && self.is_witness,
            alone: self.alone.filter(|_| is_new),
            ..event(node.id(), did)
        });
        (self.last_state, self.last) = (now, node.log().last_position());
    }

    /// Records one turn: the node's change of state if any, then the sent envelopes, then the durable index.
    pub(crate) fn record_turn(&mut self, node: &Node, is_timeout: bool, sent: &[(NodeId, Frame)]) {
        if is_timeout {
            self.record(node, EventKind::Timeout, None);
        } else if node.log().last_position() != self.last {
            self.record(node, EventKind::Propose, Some("a request"));
        } else if node.to_string() != self.last_state {
            self.record(node, EventKind::Note, None);
        }
        for (to, envelope) in sent {
            self.record_send(*to, envelope.content());
        }
        self.record_durable(node);
        self.flush();
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.file.is_none()
    }

    /// Records a received envelope, with the node's state after processing it. Snapshot chunks are omitted.
    pub(crate) fn record_receive(&mut self, node: &Node, envelope: &[u8]) {
        let Some(message) = message_of(envelope) else {
            return;
        };
        let now = node.to_string();
        let is_new = now != self.last_state;
        self.write(&Event {
            message: Some(message.to_string()),
            now: is_new.then_some(&now),
            witness: is_new && self.is_witness,
            alone: self.alone.filter(|_| is_new),
            ..event(node.id(), EventKind::Receive)
        });
        (self.last_state, self.last) = (now, node.log().last_position());
    }

    /// Records a sent envelope.
    pub(crate) fn record_send(&mut self, to: NodeId, envelope: &[u8]) {
        if let Some(message) = message_of(envelope) {
            self.write(&Event {
                to: Some(to.get()),
                message: Some(message.to_string()),
                ..event(message.from(), EventKind::Send)
            });
        }
    }

    /// Records the durable index if it has changed.
    pub(crate) fn record_durable(&mut self, node: &Node) {
        let durable = Some(node.durable_index().get());
        if durable != self.durable {
            self.durable = durable;
            self.write(&Event {
                durable,
                ..event(node.id(), EventKind::Note)
            });
        }
    }

    /// Flushes the buffered events to the output.
    pub(crate) fn flush(&mut self) {
        let flushed = self.file.as_mut().map(BufWriter::flush);
        self.stop_on_error(flushed.unwrap_or(Ok(())));
    }

    fn write(&mut self, event: &Event<'_>) {
        let Some(file) = &mut self.file else { return };
        let line = line(event) + "\n";
        let (bytes, events) = self.remaining;
        let Some(remaining) = bytes.checked_sub(line.len()).zip(events.checked_sub(1)) else {
            warn!("the recording ends here: the visualizer cannot open a longer recording");
            self.flush();
            self.file = None;
            return;
        };
        self.remaining = remaining;
        let written = file.write_all(line.as_bytes());
        self.stop_on_error(written);
    }

    fn stop_on_error(&mut self, result: std::io::Result<()>) {
        if let Err(error) = result {
            warn!(%error, "cannot write the recording, so it ends here");
            self.file = None;
        }
    }
}

impl fmt::Debug for Recorder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Recorder")
            .field("left", &self.remaining)
            .finish_non_exhaustive()
    }
}

/// Returns the line for an event that was observed from outside the node, such as a crash.
#[must_use]
pub fn line_about(node: u64, did: EventKind, text: Option<&str>) -> String {
    line(&Event {
        text,
        ..event(NodeId::new(node), did)
    })
}

fn line(event: &Event<'_>) -> String {
    serde_json::to_string(event).expect("numbers and texts have a JSON form")
}

/// An event without details.
fn event(node: NodeId, did: EventKind) -> Event<'static> {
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
        recorder.record_durable(&node);
        recorder.record_durable(&node);
        node.create_cluster(&[NodeId::new(1)]);
        recorder.record_durable(&node);
        // Entries count as stored once they are taken.
        while node.actions_mut().next().is_some() {}
        recorder.record_durable(&node);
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
            recorder.record_receive(witness.node(), &bytes);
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
            recorder.record_receive(witness.node(), &bytes);
        }
        recorder.flush();
        let text = std::fs::read_to_string(&path).unwrap();
        let last_state = Vec::from_iter(text.lines().map(|line| {
            let event: serde_json::Value = serde_json::from_str(line).unwrap();
            (event["now"].is_string(), event["alone"].as_u64())
        }));
        let expected = [
            (true, Some(2)),
            (false, None),
            (true, None),
            (true, Some(1)),
        ];
        assert_eq!(last_state, expected, "{text}");
    }

    #[test]
    fn recordings_of_all_nodes_fit_into_the_visualizer() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("node-1.jsonl");
        let nodes = 3;
        // It was almost full when the node stopped.
        let earlier = "{}\n".repeat(MAX_EVENTS / nodes - 2);
        std::fs::write(&path, earlier).unwrap();
        let mut recorder = Recorder::open(&path, nodes).unwrap();
        for _ in 0..5 {
            recorder.record(&Node::start(NodeId::new(1)), EventKind::Timeout, None);
        }
        recorder.flush();
        let lines = || std::fs::read_to_string(&path).unwrap().lines().count();
        assert_eq!(lines() * nodes, MAX_EVENTS);
        assert_eq!(Recorder::open(&path, nodes).unwrap().remaining.1, 0);
        // One long line takes up the bytes.
        std::fs::write(&path, "x".repeat(MAX_BYTES / nodes)).unwrap();
        assert_eq!(Recorder::open(&path, nodes).unwrap().remaining.0, 0);
    }
}
