//! A follower catches up over a link that loses, reorders and duplicates envelopes.

use raftbare::replica::ReplicaOptions;
use raftbare_sim::random::Random;
use raftbare_tests::seeds::seeds_or;
use raftbare_tests::values::id;

use crate::cluster::{Cluster, Packet, options};
use crate::timed::{Site, Timed};

/// The bandwidth spreads the calls of a window, so that each gets its own reply.
const LINK: Site = Site {
    delay_us: 15_000,
    bytes_per_ms: 1_000,
    ..Site::NEAR
};
const COMMAND_BYTES: usize = 2_000;
const BACKLOG_COMMANDS: usize = 1_000;

/// Lets node 3 return over this link, and checks the number of bytes that it is sent.
#[track_caller]
fn assert_one_window_per_fault(link: Site) {
    for seed in seeds_or(0..6) {
        let mut options = ReplicaOptions::default();
        options.max_call_bytes = COMMAND_BYTES;
        options.catch_up_bytes = 1 << 30;
        options.snapshot_after = 300;
        options.keep_bytes = 0;
        let mut timed = Timed::new(&options, 1);
        timed.switch_off(3);
        for _ in 0..BACKLOG_COMMANDS {
            timed.propose(COMMAND_BYTES);
            timed.advance(1);
        }
        timed.random = Random::new(seed);
        timed.bytes_to.clear();
        timed.member(3).site = link;
        timed.switch_on(3, &options);
        timed.advance_until(600_000, |timed| timed.applied(3) == timed.applied(1));

        assert_eq!(timed.chunks, 0);
        let calls = BACKLOG_COMMANDS + timed.faults * options.max_calls_in_flight;
        // Headers and heartbeats take the rest.
        let limit = calls * COMMAND_BYTES * 102 / 100;
        let sent = timed.bytes_to[&3];
        assert!(sent <= limit, "seed {seed}: {sent} bytes, limit {limit}");
    }
}

#[test]
fn a_lost_call_costs_one_window() {
    assert_one_window_per_fault(Site {
        loss_per_mille: 5,
        ..LINK
    });
}

#[test]
fn an_overtaken_call_costs_one_window() {
    assert_one_window_per_fault(Site {
        late_per_mille: 5,
        ..LINK
    });
}

#[test]
fn duplicates_add_nothing_to_the_cost_of_other_faults() {
    assert_one_window_per_fault(Site {
        loss_per_mille: 3,
        late_per_mille: 3,
        duplicates_per_mille: 300,
        ..LINK
    });
}

/// Runs the leader, and takes its calls to node 2.
fn take_calls(cluster: &mut Cluster) -> Vec<Packet> {
    cluster.run(1);
    cluster
        .in_flight
        .drain(..)
        .filter(|packet| packet.to == 2)
        .collect()
}

fn take_heartbeat(cluster: &mut Cluster) -> Vec<Packet> {
    cluster.replica(1).handle_timeout();
    take_calls(cluster)
}

/// Delivers each call and its reply. Returns the leader's next calls.
fn exchange(cluster: &mut Cluster, calls: &[Packet]) -> Vec<Packet> {
    let mut next = Vec::new();
    for call in calls {
        cluster.receive(2, &call.bytes);
        cluster.run(2);
        cluster.deliver();
        next.extend(take_calls(cluster));
    }
    next
}

/// Returns a cluster in which node 2 catches up on entries of an earlier term, and the full window of calls in flight.
fn catching_up() -> (Cluster, Vec<Packet>) {
    let mut options = options();
    options.node.refuses_lost_tail = true;
    options.max_call_entries = 1;
    let mut cluster = Cluster::bootstrapped(3, &options);
    cluster.isolated.insert(2);
    for _ in 0..100 {
        cluster.propose(1, b"of the first term");
        cluster.settle();
    }
    cluster.isolated = [3].into();
    cluster.crash(1);
    cluster.replica(1).handle_timeout();
    let mut window = take_calls(&mut cluster);
    for _ in 0..8 {
        window = exchange(&mut cluster, &window);
    }
    assert_eq!(window.len(), options.max_calls_in_flight);
    (cluster, window)
}

#[test]
fn a_leader_that_goes_back_begins_with_one_call() {
    let (cluster, window) = &mut catching_up();
    cluster.receive(2, &window[0].bytes);
    let heartbeat = take_heartbeat(cluster);
    assert_eq!(exchange(cluster, &heartbeat).len(), 1);
}

/// Returns a cluster in which node 2 is up to date, and four broadcasts to it. More commands wait than fit into the window.
fn replicating() -> (Cluster, Vec<Packet>) {
    let mut options = options();
    options.max_call_entries = 1;
    options.max_calls_in_flight = 4;
    let mut cluster = Cluster::bootstrapped(3, &options);
    let mut window = Vec::new();
    for _ in 0..20 {
        cluster.propose(1, b"command");
        window.extend(take_calls(&mut cluster));
    }
    window.truncate(options.max_calls_in_flight);
    (cluster, window)
}

#[test]
fn a_lost_broadcast_closes_the_window_only_once() {
    let (cluster, window) = &mut replicating();
    let mut repairs = exchange(cluster, &window[1..]);
    assert_eq!(repairs.len(), 3, "each rejection makes room for a repair");

    // Another loss closes it again.
    repairs.remove(0);
    assert_eq!(exchange(cluster, &repairs[..1]).len(), 0);
}

/// A silent follower may have restarted with higher limits.
#[test]
fn only_silence_ends_the_backoff_of_retransmissions() {
    for is_silent in [false, true] {
        let (cluster, _lost) = &mut catching_up();
        let retransmissions = (0..20).filter(|_| {
            let heartbeat = take_heartbeat(cluster);
            !exchange(cluster, &heartbeat).is_empty()
        });
        assert_eq!(Vec::from_iter(retransmissions), [0, 2, 6, 14]);
        for _ in 0..5 {
            let _lost = take_heartbeat(cluster);
            if !is_silent {
                cluster.replica(1).handle_partial_envelope(id(2));
            }
        }
        let heartbeat = take_heartbeat(cluster);
        assert_eq!(exchange(cluster, &heartbeat).len(), usize::from(is_silent));
    }
}

/// Until a follower has an entry of the leader's term, it acknowledges only the end of each call, even if it has more.
#[test]
fn repairs_below_the_match_index_prove_no_loss_of_data() {
    let (cluster, window) = &mut catching_up();

    // A heartbeat overtakes the window, so the leader begins to send those entries again.
    let heartbeat = take_heartbeat(cluster);
    let mut repairs = exchange(cluster, &heartbeat);
    repairs.extend(exchange(cluster, window));
    let repairs = exchange(cluster, &repairs);

    // The next heartbeat raises the match index to the end of that window, while the repairs continue below it.
    let heartbeat = take_heartbeat(cluster);
    let _lost = exchange(cluster, &repairs[..1]);
    let below_match = exchange(cluster, &heartbeat);
    assert!(below_match.len() > 1);
    cluster.in_flight = exchange(cluster, &below_match);
    assert_eq!(cluster.replica(1).problems().next(), None);
    (0..3).for_each(|_| cluster.fire_timer(1));
    assert_eq!(cluster.member(2).state.len(), 100);
}
