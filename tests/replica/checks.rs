//! Properties that must hold after every input, and at the end.

use raftbare::replica::{Payload, Replica};
use raftbare::{LogEntry, LogIndex, LogPosition, Term};

use crate::cluster::Cluster;

impl<P: Payload + std::fmt::Debug> Cluster<P> {
    /// Checks that each command in the log has its proposed payload, and no other position has one.
    #[track_caller]
    pub(crate) fn check_payloads(&self, node: u64) {
        let replica = &self.members[&node].replica;
        let log = replica.node().log();
        let assert_no_payload =
            |position| assert!(replica.payload(position).is_none(), "{position}");
        for (position, entry) in log.entries().iter_with_positions() {
            let payload = replica.payload(position).map(AsRef::as_ref);
            let expected = match entry {
                LogEntry::Command => self.proposed.get(&position).map(Vec::as_slice),
                _ => None,
            };
            assert_eq!(
                payload, expected,
                "the payload of {position} at node {node}"
            );
            assert_eq!(payload.is_some(), entry == LogEntry::Command);
            assert_no_payload(LogPosition {
                term: Term::new(position.term.get() + 1),
                ..position
            });
        }
        assert_no_payload(replica.node().log_start());
        self.check_retained(replica);
        let last = log.last_position();
        assert_no_payload(LogPosition {
            index: LogIndex::new(last.index.get() + 1),
            ..last
        });
    }

    /// Checks that commands retained after a snapshot have their payloads, and fit in `keep_bytes`.
    #[track_caller]
    fn check_retained(&self, replica: &Replica<P>) {
        let start = replica.node().log_start().index;
        let snapshot = replica.node().log().snapshot_position().index;
        assert!(start <= snapshot && snapshot <= replica.delivered_index());
        let retained = snapshot.get() - start.get();
        let mut cost = usize::try_from(retained).expect("few") * size_of::<(Term, Option<P>)>();
        for (&index, position) in self.committed.range(..=snapshot) {
            let expected = self.proposed.get(position).filter(|_| index > start);
            let payload = replica.payload(*position).map(AsRef::as_ref);
            assert_eq!(payload, expected.map(Vec::as_slice), "at {position}");
            cost += payload.map_or(0, <[u8]>::len);
        }
        assert!(cost <= replica.options().keep_bytes, "{cost} bytes");
    }

    /// Checks that all nodes have applied the same commands.
    #[track_caller]
    pub(crate) fn assert_equal_states(&self) {
        let mut states = self.members.values().map(|member| &member.state);
        let first = states.next().expect("a member");
        assert!(states.all(|state| state == first));
    }
}

/// Encodes a state for a snapshot, as length-prefixed payloads.
pub(crate) fn encode_state(state: &[Vec<u8>]) -> Vec<u8> {
    let with_length = |payload: &Vec<u8>| {
        [
            vec![u8::try_from(payload.len()).expect("short")],
            payload.clone(),
        ]
        .concat()
    };
    state.iter().flat_map(with_length).collect()
}

pub(crate) fn decode_state(mut bytes: &[u8]) -> Vec<Vec<u8>> {
    let mut state = Vec::new();
    while let Some((&len, rest)) = bytes.split_first() {
        let (payload, rest) = rest.split_at(usize::from(len));
        state.push(payload.to_vec());
        bytes = rest;
    }
    state
}
