//! Followers that lack entries get several calls at once.

use raftbare::Message;
use raftbare::replica::ReplicaOptions;
use raftbare_tests::values::{config, with_non_voters};

use crate::cluster::Cluster;
use crate::timed::{Site, Timed};

const FAR: Site = Site {
    delay_us: 50_000,
    ..Site::NEAR
};

#[test]
fn a_far_follower_keeps_up_and_catches_up() {
    let mut options = ReplicaOptions::default();
    options.snapshot_after = u64::MAX;
    let mut timed = Timed::with_sites(&options, &[Site::NEAR, Site::NEAR, FAR]);
    let write = |timed: &mut Timed| {
        for _ in 0..10_000 {
            timed.propose(1_000);
            timed.advance(2);
        }
    };
    write(&mut timed);
    let lag = timed.applied(1) - timed.applied(3);
    println!("lags by {lag} of 10,000");
    assert!(lag < 500, "{lag}");

    timed.switch_off(3);
    write(&mut timed);
    write(&mut timed);
    timed.switch_on(3, &options);
    let behind = timed.applied(1);
    let ms = timed.advance_until(15_000, |timed| timed.applied(3) >= behind);
    println!("caught up after {ms} ms, {} chunks", timed.chunks);
    assert!(ms <= 10_000, "{ms}");
}

/// Commands that a node cannot take, because of its own limits, do not fill its link.
#[test]
fn rejected_entries_are_retransmitted_with_backoff() {
    let mut longer = ReplicaOptions::default();
    longer.max_call_bytes = 200_000;
    let mut timed = Timed::with_sites(&longer, &[Site::NEAR; 3]);
    timed.switch_off(3);
    timed.switch_on(3, &ReplicaOptions::default());
    timed.advance(1_000);
    timed.calls.clear();
    timed.propose(150_000);
    timed.advance(10_000);
    let (calls, _) = timed.calls[&3];
    println!("{calls} calls");
    assert!((2..=9).contains(&calls), "{calls} calls");
    assert_eq!(timed.applied(1) - timed.applied(3), 1);

    timed.switch_off(3);
    timed.advance(300);
    timed.switch_on(3, &longer);
    let end = timed.applied(1);
    let ms = timed.advance_until(2_000, |timed| timed.applied(3) == end);
    println!("caught up after {ms} ms");
}

#[test]
fn limits_are_raised_node_by_node_under_load() {
    let old = ReplicaOptions::default();
    let mut new = ReplicaOptions::default();
    new.max_call_bytes = 1 << 20;
    let mut timed = Timed::with_sites(&old, &[Site::NEAR; 3]);
    let mut longest = 0;
    let mut write = |timed: &mut Timed, len, ms| {
        let mut since = 0;
        for _ in 0..ms / 5 {
            since = if timed.try_propose(len) { 0 } else { since + 5 };
            longest = longest.max(since);
            timed.advance(5);
        }
    };
    for node in [3, 2, 1] {
        timed.switch_off(node);
        write(&mut timed, 100, 100);
        timed.switch_on(node, &new);
        write(&mut timed, 100, 2_000);
    }
    write(&mut timed, 100_000, 500);
    timed.advance(1_000);
    println!("longest pause: {longest} ms");
    assert!(longest <= 900, "{longest} ms: more than an election");
    let applied = [1, 2, 3].map(|node| timed.applied(node));
    assert!(
        applied.iter().all(|&index| index == applied[0]),
        "{applied:?}"
    );
}

#[test]
fn a_learner_that_is_removed_and_added_during_its_repair_gets_each_entry_once() {
    let mut cluster: Cluster = Cluster::bootstrapped(2, &ReplicaOptions::default());
    cluster.add(3);
    cluster.propose_config(1, with_non_voters(&[1, 2], &[3]));
    cluster.settle();
    cluster.isolated.insert(3);
    let lost = cluster.propose(1, b"lost").position().index.get();
    cluster.settle();
    cluster.isolated.clear();

    // The reply to a heartbeat shows the loss.
    cluster.replica(1).handle_timeout();
    cluster.run(1);
    cluster.deliver();
    cluster.run(3);
    cluster.deliver();

    // The broadcast of the removal leaves in a batch of its own, while the repair is still pending.
    cluster.propose_config(1, config(&[1, 2]));
    cluster.step(1);
    cluster.propose_config(1, with_non_voters(&[1, 2], &[3]));
    cluster.run(1);

    let sent = cluster
        .in_flight
        .iter()
        .flat_map(|packet| match &packet.message {
            Some(Message::AppendEntriesCall { entries, .. }) if packet.to == 3 => {
                Vec::from_iter(entries.iter_with_positions().map(|(at, _)| at.index.get()))
            }
            _ => Vec::new(),
        });
    assert_eq!(Vec::from_iter(sent), [lost, lost + 1, lost + 2]);
}
