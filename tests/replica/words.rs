//! Texts for people: errors say what happened, and what to do if there is a remedy.

use raftbare::LogIndex;
use raftbare::codec::{DecodeError, DecodeProblem, NoRoom};
use raftbare::replica::{Refusal, Refused, Replica, ReplicaOptions, Start, Stored, StoredError};
use raftbare_tests::values::{at, id, ids, term};

use crate::cluster::{Cluster, options};

#[test]
fn a_refusal_says_why_and_what_to_do() {
    let leader = Some(id(2));
    for (refusal, text) in [
        (Refusal::NotLeader(leader), "does not lead: try at node 2"),
        (
            Refusal::NotLeader(None),
            "knows of no leader: try again later",
        ),
        (Refusal::TooLong(128), "longer than 128 bytes"),
        (
            Refusal::TooManyUncommitted,
            "not committed yet: try again later",
        ),
        (Refusal::LogFull, "full: try again after the next snapshot"),
        (Refusal::TooManyWaiting, "are waiting: try again later"),
        (Refusal::Config, "it must start from the current voters"),
        (
            Refusal::Stopped,
            "the store of this node has failed: restart it",
        ),
        (
            Refusal::NoMajority,
            "start the missing voters, or remove them first",
        ),
        (
            Refusal::ChangeInProgress,
            "change of the members is in progress: try again later, or remove a new member that is down",
        ),
    ] {
        let refused = Refused {
            payload: b"a".to_vec(),
            reason: refusal,
        };
        assert!(refusal.to_string().ends_with(text), "{refusal}");
        assert_eq!(refused.to_string(), refusal.to_string());
    }
}

#[test]
fn a_decode_error_names_the_problem_and_its_offset() {
    for (problem, text) in [
        (DecodeProblem::Truncated, "the encoding ends too early"),
        (DecodeProblem::Trailing, "trailing bytes after the value"),
        (DecodeProblem::Version(7), "version 7 is not known"),
        (
            DecodeProblem::Tag(0xab),
            "tag 0xab is not that of the value",
        ),
        (
            DecodeProblem::NotCanonical,
            "non-canonical encoding of a number",
        ),
        (
            DecodeProblem::IndexTooLarge,
            "an index is above the largest one",
        ),
        (DecodeProblem::TooLong, "a limit is exceeded"),
    ] {
        let error = DecodeError {
            offset: 12,
            problem,
        };
        let message = error.to_string();
        assert!(
            message.starts_with("byte 12: ") && message.contains(text),
            "{message}"
        );
        let message = StoredError::from(error).to_string();
        assert!(
            message.starts_with("a record of the log is damaged: byte 12: "),
            "{message}"
        );
    }
}

#[test]
fn no_room_says_that_the_buffer_is_too_small() {
    assert_eq!(NoRoom.to_string(), "the buffer is too small for the value");
}

#[test]
fn a_stored_error_describes_the_inconsistency() {
    for (error, text) in [
        (
            StoredError::NotOneEntry(at(3, 4)),
            "one entry, but ends at 3/4",
        ),
        (
            StoredError::Payload(at(3, 4)),
            "the payload of the record at 3/4 cannot be decoded",
        ),
        (
            StoredError::Gap {
                expected: at(3, 4),
                found: at(3, 6),
            },
            "the record after 3/4 is missing: the next one follows 3/6",
        ),
        (
            StoredError::TermBehind {
                stored: term(2),
                last: at(3, 4),
            },
            "the stored term 2 is older than the log, which ends at 3/4",
        ),
        (
            StoredError::AppliedAhead {
                applied: LogIndex::new(9),
                last: at(3, 4),
            },
            "commands up to 9 are applied, but the log ends at 3/4",
        ),
        (
            StoredError::MemberNotLost(id(2)),
            "node 2 is a member, too: stop it, then add it to the list",
        ),
        (
            StoredError::NoMember(id(2)),
            "node 2 is not another member in this store: check the list",
        ),
    ] {
        assert!(error.to_string().contains(text), "{error}");
    }
}

#[test]
fn tickets_and_snapshots_display_their_position_or_number() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options());
    let ticket = cluster.propose(1, b"a");
    assert_eq!(ticket.to_string(), "proposal 1/3");
    let read = cluster.replica(1).read().expect("it leads");
    assert_eq!((read.to_string(), read.number()), ("read 1".to_owned(), 1));
    cluster.settle();
    assert!(cluster.snapshot(1));
    let snapshot = cluster.replica(1).snapshot().expect("one was taken");
    let message = snapshot.to_string();
    assert!(message.starts_with("snapshot 1/3 {1,2,3} of "), "{message}");
}

#[test]
fn the_small_options_run_a_cluster_of_seven() {
    let small = ReplicaOptions::small();
    assert!(
        Replica::<Vec<u8>>::restart(id(9), small.clone(), Stored::default(), Start::First).is_ok()
    );
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(7, &small);
    for round in 0..200_u8 {
        cluster.propose(1, &[round; 128]);
        cluster.settle();
        for node in 1..=7 {
            if cluster.replica(node).wants_snapshot() {
                cluster.snapshot(node);
            }
        }
    }
    assert!(cluster.replica(1).create_cluster(&ids(&[1])).eq(&false));
    cluster.fire_timer(1);
    cluster.assert_equal_states();
}
