//! Size limits: they never keep a store from opening, and an oversized proposal is refused at once.

use allocation_counter::measure;
use raftbare::codec;
use raftbare::replica::{Refusal, ReplicaOptions, Start, Stored, StoredError};
use raftbare::{ClusterConfig, LogEntry, LogPosition, NodeId};
use raftbare_tests::values::{at, entries, id, term, with_non_voters};

use crate::cluster::{Cluster, options};

/// Three replicas with these options commit a command of `len` bytes, and come back from stores read with
/// `Stored::default()`.
#[track_caller]
fn assert_commits(options: &ReplicaOptions, len: usize) {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, options);
    let command = vec![7; len];
    cluster.propose(1, &command);
    cluster.settle();
    cluster.fire_timer(1);
    for node in 1..=3 {
        assert_eq!(cluster.member(node).state, [command.as_slice()]);
        cluster.crash(node);
    }
    cluster.elect(2);
    cluster.fire_timer(2);
    for node in 1..=3 {
        assert_eq!(cluster.member(node).state, [command.as_slice()]);
    }
}

#[test]
fn raising_max_call_bytes_alone_allows_longer_commands() {
    let mut options = options();
    options.max_call_bytes = 1 << 20;
    assert_commits(&options, 100_000);
    assert_commits(&options, 1 << 20);
}

#[test]
fn a_command_may_be_as_long_as_the_limit_of_envelopes() {
    let mut options = options();
    options.max_call_bytes = options.limits.bytes;
    assert_commits(&options, 65_530);
    assert_commits(&options, 65_536);
}

/// A command of any length is either refused at once or committed on all nodes.
#[test]
fn no_command_is_taken_that_cannot_be_replicated() {
    for (max_call_bytes, bytes) in [(0, 0), (5, 0), (5, 100), (130, 132), (130, 1_000)] {
        let mut options = options();
        options.max_call_bytes = max_call_bytes;
        options.limits.bytes = bytes;
        let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options);
        for len in 0..=max_call_bytes {
            cluster.propose(1, &vec![1; len]);
            cluster.settle();
        }
        cluster.fire_timer(1);
        let refused = cluster.replica(1).propose(vec![1; max_call_bytes + 1]);
        let reason = refused.map_err(|refused| refused.reason);
        assert_eq!(reason, Err(Refusal::TooLong(max_call_bytes)));
        for node in 1..=3 {
            assert_eq!(cluster.member(node).state.len(), max_call_bytes + 1);
        }
    }
}

#[test]
fn the_longest_header_leaves_room_for_the_longest_command() {
    let mut options = options();
    options.max_call_bytes = 1_000;
    options.limits.bytes = 0;
    let far = at(u64::MAX, u64::MAX - 1);
    let call = raftbare_tests::values::append_call(
        u64::MAX,
        1 << 63,
        u64::MAX,
        1 << 62,
        entries(far, [LogEntry::Command]),
    );
    let envelope = crate::cluster::envelope(&call, &[&[7; 1_000]]);
    assert!(envelope.len() > 1_060, "{}", envelope.len());
    assert!(envelope.len() <= options.max_envelope_bytes());
}

/// A configuration of 256 non-voters whose identifiers take nine bytes each.
fn large_config(number: u64) -> ClusterConfig {
    let mut config = with_non_voters(&[1, 2, 3], &[]);
    let far = (1..=256).map(|step| NodeId::new((step << 55) + number));
    config.non_voters.extend(far);
    config
}

/// Runs until node 3 has caught up. Returns the length of the longest envelope sent to it.
fn longest_while_catching_up(cluster: &mut Cluster) -> usize {
    let mut longest = 0;
    cluster.replica(1).handle_timeout();
    for _ in 0..200 {
        cluster.run(1);
        let envelopes = cluster.in_flight.iter().filter(|packet| packet.to == 3);
        longest = envelopes
            .map(|packet| packet.bytes.len())
            .fold(longest, usize::max);
        cluster.deliver();
        cluster.run(2);
        cluster.run(3);
        cluster.deliver();
    }
    cluster.fire_timer(1);
    let end = cluster.replica(1).node().log().last_position();
    assert_eq!(cluster.replica(3).node().log().last_position(), end);
    longest
}

#[test]
fn envelopes_of_default_options_keep_to_65536_bytes() {
    let mut options = options();
    options.chunk_bytes = 1 << 14;
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options);
    cluster.isolated.insert(3);
    for number in 1..=30 {
        cluster.propose_config(1, large_config(number));
        cluster.settle();
    }
    cluster.propose_config(1, with_non_voters(&[1, 2, 3], &[]));
    cluster.settle();
    cluster.isolated.clear();
    let longest = longest_while_catching_up(&mut cluster);
    assert!((60_000..=65_536).contains(&longest), "{longest}");
}

#[test]
fn a_call_respects_the_limits_on_entries_terms_and_configurations() {
    let mut options = options();
    options.limits.entries = 5;
    options.limits.terms_and_configs = 2;
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options);
    cluster.isolated.insert(3);
    for number in 4..20 {
        cluster.propose_config(1, with_non_voters(&[1, 2, 3], &[number]));
        cluster.settle();
    }
    for _ in 0..20 {
        cluster.propose(1, b"a");
        cluster.settle();
    }
    cluster.isolated.clear();
    longest_while_catching_up(&mut cluster);
    cluster.assert_equal_states();
}

#[test]
fn a_chunk_is_cut_to_the_longest_envelope() {
    let mut options = options();
    options.chunk_bytes = 1 << 20;
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &options);
    cluster.isolated.insert(3);
    for _ in 0..400 {
        cluster.propose(1, &[7; 250]);
        cluster.settle();
    }
    cluster.fire_timer(1);
    assert!(cluster.snapshot(1));
    cluster.isolated.clear();
    let longest = longest_while_catching_up(&mut cluster);
    assert_eq!(longest, 65_536);
    assert_eq!(
        cluster.take_events(3).first().map(String::as_str),
        Some("load 1/402")
    );
    cluster.assert_equal_states();
}

/// The record of one entry after `prev`.
fn record(prev: LogPosition, entry: LogEntry, payload: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::new();
    codec::encode_entries(&entries(prev, [entry]), &mut bytes).expect("a Vec grows");
    bytes.extend(payload);
    bytes
}

#[test]
fn a_store_is_read_beyond_the_default_limits() {
    let mut config = large_config(0);
    config.non_voters.extend((1_000..1_300).map(NodeId::new));
    let mut stored = Stored::<Vec<u8>>::default();
    stored.current_term = term(1);
    let rows = [
        record(at(0, 0), LogEntry::ClusterConfig(config.clone()), b""),
        record(at(0, 1), LogEntry::Term(term(1)), b""),
        record(at(1, 2), LogEntry::Command, &vec![7; 1 << 20]),
    ];
    for (key, row) in (1..).zip(&rows) {
        stored.load(key, row).expect("it was written like this");
    }
    let replica = raftbare::replica::Replica::restart(id(1), options(), stored, Start::Later);
    let replica = replica.expect("the store is consistent");
    assert_eq!(*replica.node().config(), config);
    assert_eq!(replica.payload(at(1, 3)).map(Vec::len), Some(1 << 20));
}

/// The row with the term, the vote and a snapshot.
#[test]
fn a_snapshot_of_many_members_is_read() {
    let mut options = options();
    options.limits.members = 300;
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(1, &options);
    let mut config = with_non_voters(&[1], &[]);
    config.non_voters.extend((1_000..1_300).map(NodeId::new));
    cluster.propose_config(1, config.clone());
    cluster.settle();
    assert!(cluster.snapshot(1));
    cluster.options.limits.members = 0;
    cluster.crash(1);
    assert_eq!(*cluster.replica(1).node().config(), config);
}

/// A record announces many entries or members, and what follows looks like some.
#[test]
fn a_damaged_record_is_an_error_and_takes_no_memory_for_what_it_announces() {
    let many = [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1];
    let head = [0x2d, 0, 0];
    let zeros = vec![0; 1 << 20];
    let terms = [&head, many.as_slice(), &zeros].concat();
    let configs = [&head, many.as_slice(), &[1, 0, 0, 0].repeat(1 << 18)].concat();
    let commands = [&head, [1].as_slice(), &many, &zeros].concat();
    let members = [&head, [1, 1].as_slice(), &many].concat();
    for (name, record) in [
        ("terms", terms),
        ("configurations", configs),
        ("commands", commands),
        ("members", members),
    ] {
        let mut result = Ok(());
        let measured = measure(|| result = Stored::<Vec<u8>>::default().push(&record));
        assert!(result.is_err(), "{name}");
        assert!(measured.bytes_total < 1_000, "{name}: {measured:?}");
        if name != "members" {
            let is_count = matches!(result, Err(StoredError::NotOneEntry(_)));
            assert!(is_count, "{name}: {result:?}");
        }
    }
    // With one member for each byte, memory stays a small multiple of the record's size.
    let members = [&head, [1, 1].as_slice(), &many, &vec![1; 1 << 16]].concat();
    let mut result = Ok(());
    let measured = measure(|| result = Stored::<Vec<u8>>::default().push(&members));
    assert!(matches!(result, Err(StoredError::Record(_))), "{result:?}");
    assert!(measured.bytes_max < 24 << 16, "{measured:?}");
}

#[test]
fn a_refusal_says_whether_trying_again_can_help() {
    let cases = [
        (Refusal::NotLeader(None), true),
        (Refusal::NotLeader(Some(id(2))), true),
        (Refusal::TooManyUncommitted, true),
        (Refusal::LogFull, true),
        (Refusal::TooManyWaiting, true),
        (Refusal::Transferring(id(2)), true),
        (Refusal::TooLong(3), false),
        (Refusal::Target(id(2)), false),
        (Refusal::Config, false),
        (Refusal::Stopped, false),
        (Refusal::NoMajority, true),
        (Refusal::ChangeInProgress, true),
    ];
    for (refusal, is_temporary) in cases {
        assert_eq!(refusal.is_temporary(), is_temporary, "{refusal}");
    }
}
