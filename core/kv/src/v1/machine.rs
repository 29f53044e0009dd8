//! [`Machine`]: the state machine that servers run. It applies commands of both formats.

use raftbare_server::{Context, Queries, StateMachine};
use raftbare_service::driver::ReplicatedState as _;
use raftbare_service::engine::{Hooks, LastWrite, Predecessor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::state::{MANY_SESSIONS, State, encode};
use crate::pairs::{Found, Outcome, Pairs, Query, Write};

/// [`Pairs`], for a cluster that may still have the old format. A `Machine` encodes to the same bytes as its `Pairs`.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Machine {
    /// Has the pairs in both formats, so that no read can miss them. Its other fields are empty in the new format.
    state: State,
}

impl StateMachine for Machine {
    type Command = Option<Write>;
    type Answer = Outcome;
    const SERVICE_NAME: &str = Pairs::SERVICE_NAME;
    const VERSION: u32 = Pairs::VERSION;

    const HOOKS: Hooks<Self> = Hooks::Predecessor(Predecessor {
        // The service's write entries also start with 3, but are longer than one byte.
        owns: |entry| matches!(entry, [0..=2, ..] | [3]),
        apply: |machine, index, entry| machine.state.apply(index, entry).map(drop),
        save: |machine, bytes| machine.state.save(bytes),
        load: |machine, bytes| machine.state.load(bytes),
        hand_over: Self::hand_over,
        max_sessions: MANY_SESSIONS,
    });

    fn apply(&mut self, write: Option<Write>, context: &Context) -> Outcome {
        self.state.pairs.apply(write, context)
    }
}

impl Queries for Machine {
    type Query = Query;
    type Found = Found;

    fn find(&self, query: Query) -> Found {
        self.state.pairs.find(query)
    }
}

impl Machine {
    /// Keeps only the pairs of the old state, and returns its sessions for the service to adopt.
    fn hand_over(&mut self) -> Vec<LastWrite> {
        let old = std::mem::take(&mut self.state);
        self.state.pairs = old.pairs;
        let sessions = old.sessions.into_iter().map(|(session, last)| LastWrite {
            session,
            number: seq_in_log(last.number),
            answer: encode(&last.outcome),
        });
        sessions.collect()
    }
}

/// The old format counts the writes of a session from 0, and a service from 1.
fn seq_in_log(number: u64) -> u64 {
    number.saturating_add(1)
}

impl AsRef<Pairs> for Machine {
    fn as_ref(&self) -> &Pairs {
        &self.state.pairs
    }
}

impl Serialize for Machine {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.state.pairs.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Machine {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut machine = Self::default();
        machine.state.pairs = Pairs::deserialize(deserializer)?;
        Ok(machine)
    }
}

#[cfg(test)]
mod tests {
    use raftbare_service::engine::{Member, MemberState, Replicated, member_entry};

    use super::super::state::Command;
    use super::*;

    fn put(number: u64, value: &str) -> Vec<u8> {
        let write = Write::Put {
            key: "key".into(),
            value: value.into(),
        };
        encode(&Command::Write {
            session: 1,
            number,
            write,
        })
    }

    /// Applies an entry, and returns the snapshot after it, which must load as the same state.
    fn apply(state: &mut Replicated<Machine>, index: u64, entry: &[u8]) -> Vec<u8> {
        let (mut bytes, mut loaded) = (Vec::new(), Replicated::<Machine>::default());
        state.apply(index, entry).unwrap();
        state.save(&mut bytes).unwrap();
        loaded.load(&bytes).unwrap();
        assert_eq!(loaded.machine(), state.machine());
        assert_eq!(loaded.is_inherited(), state.is_inherited());
        bytes
    }

    #[test]
    fn a_read_in_the_old_format_has_the_pairs() {
        let mut state = Replicated::default();
        apply(&mut state, 1, &encode(&Command::Open));
        apply(&mut state, 2, &put(1, "old"));
        let found = state.machine().find(Query::Get("key".into()));
        assert_eq!(found, Found::Value(Some("old".into())));
        let json = serde_json::to_string(state.machine()).unwrap();
        assert_eq!(json, r#"{"key":"old"}"#);
    }

    /// The entry that finalizes version 1 at the cluster time 0.
    const VERSION_1: [u8; 3] = [6, 0, 1];

    #[test]
    fn a_version_before_any_member_ends_the_old_format_too() {
        let mut state = Replicated::default();
        apply(&mut state, 1, &encode(&Command::KeepManySessions));
        let snapshot = apply(&mut state, 2, &VERSION_1);
        let mut loaded = Replicated::<Machine>::default();
        loaded.load(&snapshot).unwrap();
        assert_eq!(loaded.version(), 1);
    }

    #[test]
    fn the_limit_on_sessions_ends_with_version_1() {
        let mut state = Replicated::<Machine>::default();
        let mut index = 0;
        let mut open_sessions = |state: &mut Replicated<Machine>, count| {
            for _ in 0..count {
                index += 1;
                // The tag of a write, its session, sequence number, acknowledgement and time, and the command `None`.
                let entry = encode(&(3_u8, index, 1_u8, 1_u8, index, [0_u8].as_slice()));
                state.apply(index, &entry).unwrap();
            }
            state.session_count()
        };
        assert_eq!(open_sessions(&mut state, MANY_SESSIONS + 5), MANY_SESSIONS);
        state.apply(30_000, &VERSION_1).unwrap();
        assert_eq!(open_sessions(&mut state, 5), MANY_SESSIONS + 5);
    }

    #[test]
    fn the_first_membership_entry_ends_the_old_format() {
        let mut state = Replicated::default();
        apply(&mut state, 1, &encode(&Command::Open));
        apply(&mut state, 2, &put(1, "first"));
        apply(&mut state, 3, &encode(&Command::KeepManySessions));
        let old = apply(&mut state, 4, &put(2, "before"));
        assert!(State::default().load(&old).is_ok());

        let row = Member {
            id: 1,
            address: "here:1".into(),
            store: u64::MAX,
            standing: MemberState::Member,
        };
        let row = member_entry(row).unwrap();
        assert!(
            State::default().apply(5, &row).is_err(),
            "an old node must stop here"
        );
        apply(&mut state, 5, &row);
        let new = apply(&mut state, 6, &put(3, "too late"));
        assert!(State::default().load(&new).is_err());
        assert!(Replicated::<Pairs>::default().load(&new).is_ok());
        assert_eq!(state.machine().as_ref().0["key"], "before");
        assert_eq!(
            [1, 2].map(|it| state.is_overtaken(1, seq_in_log(it))),
            [true, false]
        );
    }
}
