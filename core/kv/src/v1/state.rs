//! The commands and the state of the old format, which has sessions and addresses of its own.

use std::collections::BTreeMap;

use raftbare_service::FormatError;
use raftbare_service::driver::ReplicatedState;
use serde::{Deserialize, Serialize};

use crate::pairs::Pairs;
pub use crate::pairs::{Outcome, Write};

/// Encodes a command or an outcome.
pub fn encode(value: &impl Serialize) -> Vec<u8> {
    postcard::to_allocvec(value).expect("a Vec has room")
}

/// A command in the log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Opens a session, whose ID is the log index of this command (thesis §6.3).
    Open,
    /// A write with its session ID and sequence number. It may be in the log several times, but is applied once.
    Write {
        session: u64,
        number: u64,
        write: Write,
    },
    /// The address of a node that was added.
    Address { id: u64, address: String },
    /// Raises the session limit to [`MANY_SESSIONS`].
    KeepManySessions,
}

/// A client's latest write, kept for deduplication.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Session {
    /// The sequence number of the latest write.
    pub(super) number: u64,
    /// The outcome of that write, which a duplicate gets too.
    pub(super) outcome: Outcome,
    /// The log index of the session's latest command. The least recently used session is evicted first.
    used: u64,
}

/// The initial session limit.
const FEW_SESSIONS: usize = 1_000;
/// The session limit after [`Command::KeepManySessions`].
pub const MANY_SESSIONS: usize = 20_000;

/// The prefix of a snapshot with the raised session limit. It is an invalid varint, so no other snapshot starts with it.
const MANY_SESSIONS_PREFIX: [u8; 10] = [0xff; 10];

/// The replicated state: the pairs, the client sessions, and the addresses of added nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    /// The index of the last command.
    applied: u64,
    pub(super) pairs: Pairs,
    pub(super) sessions: BTreeMap<u64, Session>,
    addresses: BTreeMap<u64, String>,
    #[serde(skip)]
    keeps_many_sessions: bool,
}

impl ReplicatedState for State {
    type Outcome = Outcome;
    type Error = FormatError;

    fn apply(&mut self, index: u64, command: &[u8]) -> Result<Outcome, FormatError> {
        let command = postcard::from_bytes(command).map_err(|_| FormatError)?;
        Ok(self.apply_command(index, command))
    }

    fn save(&self, bytes: &mut Vec<u8>) -> Result<(), FormatError> {
        if self.keeps_many_sessions {
            bytes.extend(MANY_SESSIONS_PREFIX);
        }
        let start = std::mem::take(bytes);
        *bytes = postcard::to_extend(self, start).map_err(|_| FormatError)?;
        Ok(())
    }

    fn load(&mut self, bytes: &[u8]) -> Result<(), FormatError> {
        let many = bytes.strip_prefix(&MANY_SESSIONS_PREFIX);
        *self = postcard::from_bytes(many.unwrap_or(bytes)).map_err(|_| FormatError)?;
        self.keeps_many_sessions = many.is_some();
        Ok(())
    }
}

impl State {
    /// Applies the command at this index of the log.
    pub fn apply_command(&mut self, index: u64, command: Command) -> Outcome {
        self.applied = index;
        match command {
            Command::Open => self.open(index),
            Command::Write {
                session,
                number,
                write,
            } => self.write_once(index, session, number, write),
            Command::Address { id, address } => {
                self.addresses.insert(id, address);
                Outcome::Done
            }
            Command::KeepManySessions => {
                self.keeps_many_sessions = true;
                Outcome::Done
            }
        }
    }

    fn open(&mut self, index: u64) -> Outcome {
        let limit = match self.keeps_many_sessions {
            true => MANY_SESSIONS,
            false => FEW_SESSIONS,
        };
        if self.sessions.len() >= limit {
            let oldest = self.sessions.iter().min_by_key(|(_, session)| session.used);
            if let Some(oldest) = oldest.map(|(&id, _)| id) {
                self.sessions.remove(&oldest);
            }
        }
        self.update_session(index, 0, Outcome::Opened(index), index);
        Outcome::Opened(index)
    }

    fn write_once(&mut self, index: u64, id: u64, number: u64, write: Write) -> Outcome {
        let Some(session) = self.sessions.get(&id) else {
            return Outcome::NoSession;
        };
        if number < session.number {
            return Outcome::Overtaken;
        }
        let outcome = match number == session.number {
            true => session.outcome.clone(),
            false => self.pairs.write(write),
        };
        self.update_session(id, number, outcome.clone(), index);
        outcome
    }

    fn update_session(&mut self, id: u64, number: u64, outcome: Outcome, used: u64) {
        let session = Session {
            number,
            outcome,
            used,
        };
        self.sessions.insert(id, session);
    }

    /// Returns the index of the last command.
    pub fn applied(&self) -> u64 {
        self.applied
    }

    pub fn get(&self, key: &str) -> Option<&String> {
        self.pairs.0.get(key)
    }

    pub fn addresses(&self) -> &BTreeMap<u64, String> {
        &self.addresses
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn put(session: u64, number: u64, value: &str) -> Command {
        let (key, value) = ("k".to_owned(), value.to_owned());
        let write = Write::Put { key, value };
        Command::Write {
            session,
            number,
            write,
        }
    }

    #[test]
    fn a_duplicate_write_is_applied_once() {
        let mut state = State::default();
        assert_eq!(state.apply_command(3, Command::Open), Outcome::Opened(3));
        assert_eq!(state.apply_command(4, put(3, 1, "a")), Outcome::Done);
        assert_eq!(state.apply_command(5, put(3, 2, "b")), Outcome::Done);
        assert_eq!(state.apply_command(6, put(3, 2, "b")), Outcome::Done);
        assert_eq!(state.apply_command(7, put(3, 1, "a")), Outcome::Overtaken);
        assert_eq!(state.apply_command(8, put(9, 1, "a")), Outcome::NoSession);
        assert_eq!(state.get("k").map(String::as_str), Some("b"));
        assert_eq!(state.applied(), 8);
    }

    #[test]
    fn a_cas_that_comes_twice_has_one_outcome() {
        let mut state = State::default();
        state.apply_command(1, Command::Open);
        let cas = |number| Command::Write {
            session: 1,
            number,
            write: Write::Cas {
                key: "k".into(),
                expected: None,
                value: "a".into(),
            },
        };
        assert_eq!(state.apply_command(2, cas(1)), Outcome::Done);
        assert_eq!(state.apply_command(3, cas(1)), Outcome::Done);
        let present = Some("a".to_owned());
        assert_eq!(
            state.apply_command(4, cas(2)),
            Outcome::NotAsExpected(present)
        );
    }

    #[test]
    fn the_least_recently_used_session_is_evicted_first() {
        let mut state = State::default();
        for index in 1..=FEW_SESSIONS as u64 {
            state.apply_command(index, Command::Open);
        }
        state.apply_command(2_000, put(1, 1, "a"));
        state.apply_command(2_001, Command::Open);
        assert_eq!(
            state.apply_command(2_002, put(2, 1, "b")),
            Outcome::NoSession
        );
        assert_eq!(state.apply_command(2_003, put(1, 2, "c")), Outcome::Done);
    }

    #[test]
    fn keep_many_sessions_raises_the_session_limit() {
        let mut state = State::default();
        state.apply_command(1, Command::KeepManySessions);
        for index in 2..=MANY_SESSIONS as u64 + 1 {
            state.apply_command(index, Command::Open);
        }
        let (mut bytes, mut loaded) = (Vec::new(), State::default());
        state.save(&mut bytes).unwrap();
        // As version 0.1.0 reads it.
        assert!(postcard::from_bytes::<State>(&bytes).is_err());
        loaded.load(&bytes).unwrap();
        assert_eq!(loaded, state);
        assert_eq!(loaded.apply_command(30_000, put(2, 1, "a")), Outcome::Done);
        loaded.apply_command(30_001, Command::Open);
        assert_eq!(
            loaded.apply_command(30_002, put(3, 1, "b")),
            Outcome::NoSession
        );
    }

    #[test]
    fn a_snapshot_has_all_of_the_state() {
        let mut state = State::default();
        state.apply_command(1, Command::Open);
        state.apply_command(2, put(1, 1, "a"));
        let (id, address) = (4, "there:1".to_owned());
        state.apply_command(3, Command::Address { id, address });
        let (mut bytes, mut loaded) = (Vec::new(), State::default());
        state.save(&mut bytes).unwrap();
        loaded.load(&bytes).unwrap();
        assert_eq!(loaded, state);
    }
}
