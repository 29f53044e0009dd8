//! The formats of the data that a replica stores.

use defmt::{Format, Formatter, write};

use crate::replica::{
    Batch, Change, ChunkToStore, NewSnapshot, Payload, Record, Snapshot, Stored, StoredError, Value,
};

impl<P> Format for Batch<P> {
    fn format(&self, f: Formatter<'_>) {
        write!(f, "batch {=u64} of node {}", self.number, self.owner);
        if let Some((term, vote)) = self.hard_state() {
            write!(f, ", t{} vote {}", term, vote);
        }
        if let Some(chunk) = self.chunk() {
            write!(f, ", {}", chunk);
        }
        if let Some(snapshot) = self.snapshot() {
            write!(f, ", {}", snapshot);
        }
        if let Some(entries) = &self.append {
            write!(f, ", append {}", entries);
        }
    }
}

impl<P: AsRef<[u8]>> Format for Record<'_, P> {
    fn format(&self, f: Formatter<'_>) {
        write!(f, "{} {}", self.position(), self.entry());
        if let Some(payload) = self.payload() {
            write!(f, " of {=usize} bytes", payload.len());
        }
    }
}

impl<P: AsRef<[u8]>> Format for Change<'_, P> {
    fn format(&self, f: Formatter<'_>) {
        match self {
            Self::Remove(keys) => write!(f, "remove {=u64}..={=u64}", *keys.start(), *keys.end()),
            Self::Put(key, value) => write!(f, "put {=u64}: {}", *key, value),
        }
    }
}

impl<P: AsRef<[u8]>> Format for Value<'_, P> {
    fn format(&self, f: Formatter<'_>) {
        match self.record() {
            Some(record) => write!(f, "{}", record),
            None => write!(f, "term, vote and snapshot"),
        }
    }
}

impl Format for ChunkToStore {
    fn format(&self, f: Formatter<'_>) {
        let len = self.bytes().len();
        write!(f, "{=usize} bytes at {=u64}", len, self.offset());
        write!(f, " of {}", self.snapshot());
    }
}

impl Format for Snapshot {
    fn format(&self, f: Formatter<'_>) {
        let position = self.position();
        let config = self.config();
        let len = self.len();
        match self.is_marker() {
            true => write!(f, "marker {} {}", position, config),
            false => write!(f, "snapshot {} {} of {=u64} bytes", position, config, len),
        }
    }
}

impl Format for NewSnapshot {
    fn format(&self, f: Formatter<'_>) {
        write!(f, "unfinished snapshot {}", self.position());
    }
}

impl<P: Payload> Format for Stored<P> {
    fn format(&self, f: Formatter<'_>) {
        write!(f, "t{} vote {}", self.current_term, self.voted_for);
        write!(f, " last {} applied {}", self.last_position(), self.applied);
        if let Some(snapshot) = &self.snapshot {
            write!(f, ", {}", snapshot);
        }
    }
}

impl Format for StoredError {
    fn format(&self, f: Formatter<'_>) {
        match self {
            Self::Record(error) => write!(f, "a record is damaged: {}", error),
            Self::NotOneEntry(last) => write!(f, "a record of not one entry, up to {}", last),
            Self::Payload(at) => write!(f, "no payload at {}", at),
            Self::Gap { expected, found } => write!(f, "{} follows {}", found, expected),
            Self::TermBehind { stored, last } => write!(f, "term {} behind {}", stored, last),
            Self::AppliedAhead { applied, last } => {
                write!(f, "applied {} ahead of {}", applied, last);
            }
            Self::StateBehind { applied, needed } => {
                write!(f, "applied {} behind {}", applied, needed);
            }
            Self::NotEmpty => write!(f, "the store already belongs to a cluster"),
            Self::Empty => write!(f, "the store is empty"),
            Self::NotAVoter(id) => write!(f, "node {} is not an initial voter", id),
            Self::MemberNotLost(id) => write!(f, "node {} is a member, too", id),
            Self::NoMember(id) => write!(f, "node {} is not another member", id),
        }
    }
}
