//! Narrow links and absent followers: neither causes elections, duplicates or long waits.

use raftbare::replica::ReplicaOptions;
use raftbare_tests::values::{id, term};

use crate::cluster::Cluster;
use crate::timed::{Site, Timed};

fn narrow(bytes_per_ms: u64) -> Site {
    Site {
        bytes_per_ms,
        ..Site::NEAR
    }
}

/// Node 3 is switched off, and needs a snapshot of this length.
fn lacking_a_snapshot(site: Site, len: usize) -> (Timed, ReplicaOptions) {
    let mut options = ReplicaOptions::default();
    options.keep_bytes = 0;
    let mut timed = Timed::with_sites(&options, &[Site::NEAR, Site::NEAR, site]);
    timed.set_state_len(len);
    timed.switch_off(3);
    timed.propose(1);
    timed.advance(100);
    timed.snapshot(1);
    (timed, options)
}

/// The calls in flight take ten heartbeats, and a leader waits for eight.
#[test]
fn a_leader_stays_while_its_followers_answer_earlier_calls() {
    let sites = [Site::NEAR, narrow(500), narrow(500)];
    let mut timed = Timed::with_sites(&ReplicaOptions::default(), &sites);
    timed.calls.clear();
    let end = timed.applied(1) + 30;
    for _ in 0..30 {
        timed.propose(1 << 15);
        timed.advance(1);
    }
    timed.advance_until(2_200, |timed| timed.applied(3) >= end);
    assert_eq!(timed.replica(1).node().current_term(), term(1));
    let (_, sent_entries) = timed.calls[&3];
    assert_eq!(sent_entries, 30);
}

#[test]
fn partial_envelopes_keep_a_leader_only_if_a_majority_sends_them() {
    for (senders, leads) in [([2, 3], true), ([2, 9], false)] {
        let mut cluster = Cluster::<Vec<u8>>::bootstrapped(5, &ReplicaOptions::default());
        for sender in senders.into_iter().cycle().take(20) {
            cluster.replica(1).handle_partial_envelope(id(sender));
            cluster.replica(1).handle_timeout();
            cluster.run(1);
        }
        assert_eq!(cluster.replica(1).node().role().is_leader(), leads);
    }
}

#[test]
fn only_partial_envelopes_from_the_leader_reset_the_timer() {
    let mut cluster = Cluster::<Vec<u8>>::bootstrapped(3, &ReplicaOptions::default());
    cluster.replica(3).handle_partial_envelope(id(2));
    assert!(cluster.run(3).is_empty());
    cluster.replica(3).handle_partial_envelope(id(1));
    assert_eq!(cluster.run(3), ["timer Follower", "to 1: chunk reply"]);
}

/// Each chunk takes 16 heartbeats.
#[test]
fn slow_chunks_are_sent_once() {
    let (mut timed, options) = lacking_a_snapshot(narrow(20), 100_000);
    timed.switch_on(3, &options);
    timed.advance_until(5_500, |timed| timed.members[&3].loads == 1);
    assert_eq!(timed.chunk_bytes, 100_000);
}

#[test]
fn a_snapshot_continues_soon_after_its_receiver_is_back() {
    for away_ms in (500..5_000).step_by(500) {
        let (mut timed, options) = lacking_a_snapshot(narrow(1_000), 100_000);
        timed.switch_on(3, &options);
        timed.advance_until(200, |timed| timed.chunks > 1);
        timed.switch_off(3);
        timed.advance(away_ms);
        timed.switch_on(3, &options);
        timed.advance_until(400, |timed| timed.members[&3].loads == 1);
    }
}

/// The restart is too quick for the leader to notice.
#[test]
fn a_follower_with_raised_limits_catches_up_within_two_seconds() {
    let mut longer = ReplicaOptions::default();
    longer.max_call_bytes = 100_000;
    for stuck_ms in (3_000..7_000).step_by(200) {
        let mut timed = Timed::with_sites(&longer, &[Site::NEAR; 3]);
        timed.switch_on(3, &ReplicaOptions::default());
        timed.propose(100_000);
        timed.advance(stuck_ms);
        assert!(timed.applied(3) < timed.applied(1));
        timed.switch_on(3, &longer);
        timed.advance_until(2_000, |timed| timed.applied(3) == timed.applied(1));
    }
}
