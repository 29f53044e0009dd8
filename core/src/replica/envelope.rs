//! The data that replicas exchange: messages with their payloads, the parts of snapshots, and notices. Calls are
//! shortened so that each fits into one envelope.

use super::options::ReplicaOptions;
use super::payloads::{Payload, PayloadLog};
use super::snapshot::Snapshot;
use crate::codec::{self, DecodeError, Limits, NoRoom, Output, Reader, Writer, tag, transfer};
use crate::entries::EntryRef;
use crate::{LogEntries, LogIndex, LogPosition, Message, NodeId, Term};

/// A message to another replica with the payloads of its commands, or a reply about a snapshot.
///
/// Send the bytes of [`encode`](Self::encode), and pass them to [`Replica::receive`](super::Replica::receive)
/// at the other end. Envelopes may be lost, duplicated, delayed and reordered. The link must detect damaged ones, with
/// a checksum, a datagram or TLS.
#[derive(Debug)]
pub struct Envelope<'a, P> {
    pub(crate) content: Content<'a, P>,
}

#[derive(Debug)]
pub(crate) enum Content<'a, P> {
    Message(Message, &'a PayloadLog<P>),
    ChunkReply(ChunkReply),
}

impl<P: Payload> Envelope<'_, P> {
    /// The message of the node, if the envelope contains one: for logs and diagrams.
    #[must_use]
    pub fn message(&self) -> Option<&Message> {
        match &self.content {
            Content::Message(message, _) => Some(message),
            Content::ChunkReply(_) => None,
        }
    }

    /// Encodes the envelope. Returns the number of bytes written. See [`codec`] for the format.
    pub fn encode(&self, output: &mut impl Output) -> Result<usize, NoRoom> {
        match &self.content {
            Content::Message(message, payloads) => match message.entries() {
                Some(entries) => codec::encode_envelope(message, payloads.of(entries), output),
                None => codec::encode_message(message, output),
            },
            Content::ChunkReply(reply) => reply.encode(output),
        }
    }
}

/// A received envelope that contains no message of the node.
#[derive(Debug)]
pub(crate) enum Transfer<'a> {
    Chunk(Chunk<'a>),
    ChunkReply(ChunkReply),
}

/// Returns the sender and the snapshot, if these bytes are an envelope with a part of a snapshot.
pub(crate) fn chunk_in(bytes: &[u8], limits: &Limits) -> Option<(NodeId, Snapshot)> {
    let mut reader = Reader::new(bytes, limits).ok()?;
    let is_chunk = reader.tag().ok()? == (tag::TRANSFER, transfer::CHUNK);
    let chunk = is_chunk.then(|| Chunk::read(&mut reader))?.ok()?;
    Some((chunk.from, chunk.snapshot))
}

impl<'a> Transfer<'a> {
    #[cfg_attr(target_os = "none", inline(never))]
    pub(crate) fn decode(bytes: &'a [u8], limits: &Limits) -> Result<Self, DecodeError> {
        let mut reader = Reader::new(bytes, limits)?;
        match reader.tag()? {
            (tag::TRANSFER, transfer::CHUNK) => {
                let chunk = Chunk::read(&mut reader)?;
                reader.end(Self::Chunk(chunk))
            }
            (tag::TRANSFER, transfer::CHUNK_REPLY) => {
                let reply = ChunkReply::read(&mut reader)?;
                reader.end(Self::ChunkReply(reply))
            }
            _ => Err(reader.wrong_tag()),
        }
    }
}

/// A snapshot chunk in transit.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Chunk<'a> {
    pub(crate) from: NodeId,
    pub(crate) term: Term,
    pub(crate) snapshot: Snapshot,
    pub(crate) offset: u64,
    pub(crate) bytes: &'a [u8],
}

impl<'a> Chunk<'a> {
    pub(crate) fn encode(&self, output: &mut impl Output) -> Result<usize, NoRoom> {
        let mut writer = Writer::new(output);
        self.write(&mut writer)?;
        Ok(writer.len())
    }

    pub(crate) fn write(&self, writer: &mut Writer<'_, impl Output>) -> Result<(), NoRoom> {
        writer.tag(tag::TRANSFER, transfer::CHUNK)?;
        writer.number(self.from.get())?;
        writer.number(self.term.get())?;
        self.snapshot.write(writer)?;
        writer.number(self.offset)?;
        writer.bytes(self.bytes)
    }

    fn read(reader: &mut Reader<'a>) -> Result<Self, DecodeError> {
        Ok(Self {
            from: NodeId::new(reader.number()?),
            term: Term::new(reader.number()?),
            snapshot: Snapshot::read(reader)?,
            offset: reader.number()?,
            bytes: reader.rest(),
        })
    }
}

/// Says how much of a snapshot is stored, and so which chunk is next.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct ChunkReply {
    pub(crate) from: NodeId,
    pub(crate) term: Term,
    pub(crate) position: LogPosition,
    pub(crate) checksum: u32,
    pub(crate) next_offset: u64,
}

impl ChunkReply {
    fn encode(&self, output: &mut impl Output) -> Result<usize, NoRoom> {
        let mut writer = Writer::new(output);
        writer.tag(tag::TRANSFER, transfer::CHUNK_REPLY)?;
        writer.number(self.from.get())?;
        writer.number(self.term.get())?;
        writer.number(self.position.index.get())?;
        writer.number(self.position.term.get())?;
        writer.number(u64::from(self.checksum))?;
        writer.number(self.next_offset)?;
        Ok(writer.len())
    }

    fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let from = NodeId::new(reader.number()?);
        let term = Term::new(reader.number()?);
        let index = LogIndex::new(reader.number()?);
        Ok(Self {
            from,
            term,
            position: LogPosition {
                term: Term::new(reader.number()?),
                index,
            },
            checksum: reader.number_u32()?,
            next_offset: reader.number()?,
        })
    }
}

/// A fact that replicas send each other outside of Raft. Safety depends on no notice.
///
/// A notice is encoded as the reply to a chunk of the snapshot at position zero, with its kind in place of the checksum.
/// No such snapshot exists, so versions without notices accept the envelope and ignore it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Notice(pub(super) u32);

impl Notice {
    /// From the leader: the receiver is excluded, because it has lost entries that it had acknowledged.
    pub(super) const EXCLUDED: Self = Self(1);
    /// To the leader: its snapshot has arrived with a wrong checksum.
    pub(super) const WRONG_CHECKSUM: Self = Self(2);
    /// To the leader: a long envelope is arriving, so the heartbeats behind it have no answers yet.
    pub(super) const RECEIVING: Self = Self(3);
}

/// What a call may still take of each limit.
#[derive(Debug, Clone, Copy)]
struct Room {
    terms_and_configs: usize,
    payload_bytes: usize,
    /// Of the whole envelope. Each entry counts with its length, or a few bytes more.
    bytes: usize,
}

impl Room {
    /// Returns `None` if the command does not fit.
    #[inline]
    fn take_command(&mut self, payload: &[u8]) -> Option<()> {
        let len = payload.len();
        let prefix = codec::len_of(|writer| writer.number(u64::try_from(len).unwrap_or(u64::MAX)));
        self.payload_bytes = self.payload_bytes.checked_sub(len)?;
        // A run of commands is encoded as one varint, which takes at most one byte per command.
        self.take(len.saturating_add(prefix).saturating_add(1))
    }

    fn take_term_or_config(&mut self, bytes: usize) -> Option<()> {
        self.terms_and_configs = self.terms_and_configs.checked_sub(1)?;
        // One byte for the item's type, and one in case the varint of the item count grows.
        self.take(bytes.saturating_add(2))
    }

    fn take(&mut self, bytes: usize) -> Option<()> {
        self.bytes = self.bytes.checked_sub(bytes)?;
        Some(())
    }
}

/// Returns how many entries of this message go into one envelope: at least one, if it has any. `None` if a payload is
/// gone with a snapshot, so that the message can no longer be sent.
pub(crate) fn fitting_entries<P: Payload>(
    message: &Message,
    payloads: &PayloadLog<P>,
    options: &ReplicaOptions,
) -> Option<usize> {
    let Message::AppendEntriesCall {
        header,
        commit_index,
        entries,
    } = message
    else {
        return Some(0);
    };
    if entries.is_empty() {
        return Some(0);
    }
    let empty = Message::AppendEntriesCall {
        header: *header,
        commit_index: *commit_index,
        entries: LogEntries::new(entries.prev_position()),
    };
    let head = codec::len_of(|writer| writer.message(&empty));
    let mut room = Room {
        terms_and_configs: options.limits.terms_and_configs,
        payload_bytes: options.max_call_bytes,
        bytes: options.max_envelope_bytes().saturating_sub(head),
    };
    let most = usize::try_from(options.limits.entries).unwrap_or(usize::MAX);
    let most = most.min(options.max_call_entries);
    for (before, (position, entry)) in entries.walk().enumerate() {
        let taken = match entry {
            EntryRef::Command => room.take_command(payloads.get(position)?.as_ref()),
            EntryRef::Term(term) => {
                room.take_term_or_config(codec::len_of(|writer| writer.number(term.get())))
            }
            EntryRef::ClusterConfig(config) => {
                room.take_term_or_config(codec::len_of(|writer| writer.config(config)))
            }
        };
        if taken.is_none() || before >= most {
            return Some(before.max(1));
        }
    }
    Some(entries.len())
}

/// Keeps the first `len` entries of a message.
#[inline]
pub(crate) fn cut(message: &mut Message, len: usize) {
    if let Message::AppendEntriesCall { entries, .. } = message {
        entries.truncate(len);
    }
}
