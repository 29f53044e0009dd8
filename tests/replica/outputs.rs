//! Takes and persists batches, executes the outputs, and checks them against the cluster's history.

use raftbare::LogEntry;
use raftbare::replica::{ChangeOutcome, Output, Payload};

use crate::checks::decode_state;
use crate::cluster::{Cluster, Packet};

impl<P: Payload + std::fmt::Debug> Cluster<P> {
    /// Takes the node's next batch and leaves it pending. Returns whether there was a batch.
    pub(crate) fn take_batch(&mut self, node: u64) -> bool {
        let member = self.member(node);
        let batch = member.replica.next_batch();
        let has_batch = batch.is_some();
        if has_batch {
            assert!(member.pending_batch.is_none(), "two batches are pending");
            member.pending_batch = batch;
        }
        self.check_payloads(node);
        has_batch
    }

    /// Stores the pending batch, calls `persisted`, and executes the outputs. Returns them as text.
    #[track_caller]
    pub(crate) fn persist(&mut self, node: u64) -> Vec<String> {
        self.persist_and_consume(node, usize::MAX)
    }

    /// Like `persist`, but consumes at most `max_outputs` outputs.
    #[track_caller]
    pub(crate) fn persist_and_consume(&mut self, node: u64, max_outputs: usize) -> Vec<String> {
        let member = self.members.get_mut(&node).expect("a member");
        let batch = member.pending_batch.take().expect("a batch is pending");
        member.store.save(&batch);
        let mut outputs = Vec::new();
        for output in member.replica.persisted(batch).take(max_outputs) {
            let line = match output {
                Output::SetTimer(role) => format!("timer {role:?}"),
                Output::Send(to, envelope) => {
                    let mut bytes = Vec::new();
                    let len = envelope.encode(&mut bytes).expect("a Vec grows");
                    assert_eq!(len, bytes.len());
                    let message = envelope.message().cloned();
                    if let Some(message) = &message {
                        member.store.assert_persisted(to, message);
                    }
                    let text = message
                        .as_ref()
                        .map_or("chunk reply".to_owned(), ToString::to_string);
                    let line = format!("to {to}: {text}");
                    self.in_flight.push(Packet {
                        from: node,
                        to: to.get(),
                        bytes,
                        text,
                        message,
                    });
                    line
                }
                Output::SendChunk(to, chunk) => {
                    assert_eq!(member.store.snapshot.as_ref(), Some(chunk.snapshot()));
                    let start = usize::try_from(chunk.offset()).expect("a short snapshot");
                    let part = &member.store.bytes[start..start + chunk.len()];
                    let mut bytes = Vec::new();
                    let len = chunk.encode(part, &mut bytes).expect("a Vec grows");
                    assert_eq!(len, bytes.len());
                    let text = format!("chunk {}+{}", chunk.offset(), chunk.len());
                    let line = format!("to {to}: {text}");
                    self.in_flight.push(Packet {
                        from: node,
                        to: to.get(),
                        bytes,
                        text,
                        message: None,
                    });
                    line
                }
                Output::LoadSnapshot(snapshot) => {
                    assert_eq!(member.store.snapshot.as_ref(), Some(&snapshot));
                    member.state = decode_state(&member.store.bytes);
                    member.applied = snapshot.position().index;
                    format!("load {}", snapshot.position())
                }
                Output::Apply {
                    position,
                    payload,
                    ticket,
                } => {
                    let bytes = payload.as_ref().to_vec();
                    let record = &member.store.records[&position.index.get()];
                    assert_eq!(
                        (record.position, record.payload.as_ref()),
                        (position, Some(&bytes))
                    );
                    assert_eq!(self.proposed.get(&position), Some(&bytes), "{position}");
                    let between = member.applied.get() + 1..position.index.get();
                    assert!(
                        member.applied < position.index,
                        "{position} comes twice or late"
                    );
                    let mut skipped = member.store.records.range(between);
                    assert!(skipped.all(|(_, record)| record.entry != LogEntry::Command));
                    let other = self.committed.insert(position.index, position);
                    assert!(
                        other.is_none_or(|other| other == position),
                        "two commands at {position}"
                    );
                    member.applied = position.index;
                    let text = String::from_utf8_lossy(&bytes).into_owned();
                    member.state.push(bytes);
                    if let Some(ticket) = ticket {
                        assert_eq!(ticket.position(), position);
                        assert!(
                            member.waiting.remove(&position),
                            "answered twice: {position}"
                        );
                    }
                    let suffix = if ticket.is_some() {
                        " for its client"
                    } else {
                        ""
                    };
                    format!("apply {position} {text}{suffix}")
                }
                Output::ConfigCommitted {
                    position,
                    config,
                    outcome,
                } => {
                    assert!(member.store.holds(position) && member.applied < position.index);
                    member.applied = position.index;
                    let suffix = match outcome {
                        Some(ChangeOutcome::Done(_)) => " for its client",
                        Some(ChangeOutcome::Abandoned(_)) => " for its client, abandoned",
                        None => "",
                    };
                    format!("config {position} {config}{suffix}")
                }
                Output::Rejected(ticket) => {
                    let position = ticket.position();
                    assert!(
                        member.waiting.remove(&position),
                        "rejected twice: {position}"
                    );
                    assert_ne!(self.committed.get(&position.index), Some(&position));
                    format!("rejected {position}")
                }
                Output::Unknown(ticket) => {
                    let position = ticket.position();
                    assert!(
                        member.waiting.remove(&position),
                        "answered twice: {position}"
                    );
                    format!("unknown {position}")
                }
                Output::ReadReady(ticket) => format!("ready {ticket:?}"),
                Output::ReadLost(ticket) => format!("lost {ticket:?}"),
            };
            outputs.push(line);
        }
        let is_event = |line: &&String| !line.starts_with("to ") && !line.starts_with("timer ");
        member
            .events
            .extend(outputs.iter().filter(is_event).cloned());
        self.check_payloads(node);
        outputs
    }
}
