//! [`Machine`]: the state machine that servers run. It applies commands of both formats.

use raftbare_server::{Context, StateMachine};
use raftbare_service::driver::ReplicatedState as _;
use raftbare_service::engine::{Hooks, LastWrite, Predecessor};
use serde::{Deserialize, Serialize};

use super::state::{MANY_SESSIONS, State};
use crate::handlers::seq_in_log;
use crate::pairs::{Outcome, Pairs, Write};
use crate::protocol::encode;

/// [`Pairs`], for a cluster that may still have the old format. A `Machine` encodes to the same bytes as its `Pairs`.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Machine {
    pairs: Pairs,
    /// The state in the old format. Once the cluster has the new format, only its addresses remain, which no snapshot keeps.
    #[serde(skip)]
    pub(super) old: State,
}

impl StateMachine for Machine {
    type Command = Option<Write>;
    type Answer = Outcome;
    const SERVICE_NAME: &str = Pairs::SERVICE_NAME;

    const HOOKS: Hooks<Self> = Hooks::Predecessor(Predecessor {
        // The service's write entries also start with 3, but are longer than one byte.
        owns: |entry| matches!(entry, [0..=2, ..] | [3]),
        apply: |it, index, entry| it.old.apply(index, entry).map(drop),
        save: |it, bytes| it.old.save(bytes),
        load: |it, bytes| it.old.load(bytes),
        hand_over: Self::hand_over,
        max_sessions: MANY_SESSIONS,
    });

    fn apply(&mut self, write: Option<Write>, context: &Context) -> Outcome {
        self.pairs.apply(write, context)
    }
}

impl Machine {
    /// Moves the pairs out of the old state, and returns its sessions for the service to adopt.
    fn hand_over(&mut self) -> Vec<LastWrite> {
        let old = std::mem::take(&mut self.old);
        self.pairs = old.pairs;
        // A member that is down has no other address until it is registered.
        self.old.addresses = old.addresses;
        let sessions = old.sessions.into_iter().map(|(session, last)| LastWrite {
            session,
            number: seq_in_log(last.number),
            answer: encode(&last.outcome),
        });
        sessions.collect()
    }
}

impl AsRef<Pairs> for Machine {
    fn as_ref(&self) -> &Pairs {
        match self.old.applied() {
            0 => &self.pairs,
            _ => &self.old.pairs,
        }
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

    /// A replay can reach the end of the old format before the transport has learned an address.
    #[test]
    fn the_addresses_of_added_nodes_outlast_the_old_format() {
        let mut machine = Machine::default();
        let (id, address) = (4, "there:1".to_owned());
        machine
            .old
            .apply_command(1, Command::Address { id, address });
        machine.hand_over();
        assert_eq!(machine.old.addresses()[&4], "there:1");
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
