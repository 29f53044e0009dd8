//! Snapshots on slow links, to slow disks, and to followers that are gone.

use raftbare::replica::ReplicaOptions;

use crate::timed::{Site, Timed};
use raftbare_tests::values::id;

/// Options under which a follower that lacks an entry of the snapshot needs all of it.
fn options() -> ReplicaOptions {
    let mut options = ReplicaOptions::default();
    options.keep_bytes = 0;
    options
}

/// A cluster whose node 3 has just come back, and lacks a snapshot of this length.
fn behind(options: &ReplicaOptions, site: Site, len: usize) -> Timed {
    let mut timed = Timed::with_sites(options, &[Site::NEAR, Site::NEAR, site]);
    timed.switch_off(3);
    timed.set_state_len(len);
    for _ in 0..10 {
        timed.propose(10);
        timed.advance(5);
    }
    timed.snapshot(1);
    timed.advance(100);
    timed.switch_on(3, options);
    timed
}

/// Sends a snapshot. Returns after how many milliseconds it was loaded, and how often its bytes were sent.
fn transfer(mut timed: Timed, len: usize, max_ms: u64) -> (u64, f64) {
    let ms = timed.advance_until(max_ms, |timed| timed.members[&3].loads == 1);
    assert_eq!(timed.leader(), 1, "the heartbeats arrive in time");
    assert_eq!(timed.replica(1).node().current_term().get(), 1);
    (ms, timed.chunk_bytes as f64 / len as f64)
}

#[test]
fn a_snapshot_arrives_over_a_slow_link() {
    for bytes_per_ms in [1_000, 300, 200, 100] {
        let site = Site {
            bytes_per_ms,
            ..Site::NEAR
        };
        let len = 200_000;
        let (ms, times) = transfer(behind(&options(), site, len), len, 5_000);
        println!("{bytes_per_ms} kB/s: {ms} ms, {times:.2} times its size");
        let most = 12 * len as u64 / bytes_per_ms / 10 + 200;
        assert!(ms <= most && times <= 1.1, "{ms} ms of {most}, {times}");
    }
}

#[test]
fn the_snapshot_window_adapts_to_the_link() {
    let len = 30_000_000;
    for (site, max_ms) in [
        (
            Site {
                delay_us: 50_000,
                bytes_per_ms: 1_000,
                ..Site::NEAR
            },
            33_000,
        ),
        (
            Site {
                sync_us: 4_000,
                bytes_per_ms: 100_000,
                ..Site::NEAR
            },
            600,
        ),
    ] {
        let (ms, times) = transfer(behind(&options(), site, len), len, 60_000);
        println!("{site:?}: {ms} ms, {times:.2} times its size");
        assert!(ms <= max_ms && times <= 1.1, "{ms} ms, {times}");
    }
}

#[test]
fn lost_chunks_are_sent_again() {
    let len = 30_000_000;
    let site = Site {
        delay_us: 50_000,
        bytes_per_ms: 10_000,
        loss_per_mille: 10,
        ..Site::NEAR
    };
    let mut timed = behind(&options(), site, len);
    let mut before = 0;
    for _ in 0..100_000 {
        timed.advance(1);
        let replica = timed.replica(1);
        let progress = replica.snapshot_progress(id(3));
        assert!(
            progress.is_none_or(|offset| offset >= before),
            "{progress:?} after {before}"
        );
        before = progress.unwrap_or(0);
        if timed.member(3).loads == 1 {
            break;
        }
    }
    let times = timed.chunk_bytes as f64 / len as f64;
    println!("{} ms, {times:.2} times its size", timed.now_us / 1_000);
    assert!(times <= 2.5, "{times}");
}

#[test]
fn a_transfer_ends_when_its_receiver_is_removed() {
    for is_alive in [true, false] {
        let site = Site {
            bytes_per_ms: 100,
            ..Site::NEAR
        };
        let mut options = options();
        options.snapshot_after = 15;
        let mut timed = behind(&options, site, 1_000_000);
        timed.advance_until(10_000, |timed| timed.chunks >= 6);
        if !is_alive {
            timed.switch_off(3);
        }
        let config = timed.replica(1).node().config();
        let without = config.to_joint_consensus(&[], &[id(3)]);
        timed.replica(1).propose_config(without).expect("it may go");
        let chunks = timed.chunks;
        timed.advance_until(1_000, |timed| !timed.config(1).contains(id(3)));
        timed.advance(1_000);
        assert!(timed.chunks - chunks <= 6, "{} more", timed.chunks - chunks);
        assert_eq!(timed.replica(1).snapshot_progress(id(3)), None);
        let position = |timed: &mut Timed| timed.replica(1).node().log().snapshot_position();
        let before = position(&mut timed);
        (0..15).for_each(|_| timed.propose(10));
        timed.advance(10);
        assert!(
            position(&mut timed) > before,
            "the next one is taken at once"
        );
    }
}

/// A board that restarts again and again never gets all of a snapshot. The others must not wait for it.
#[test]
fn a_node_in_a_reset_loop_stops_no_writes() {
    let mut larger = ReplicaOptions::small();
    larger.max_log = 200;
    larger.snapshot_after = 50;
    for (options, pause_ms) in [(ReplicaOptions::small(), 100), (larger, 10)] {
        let site = Site {
            bytes_per_ms: 4,
            ..Site::NEAR
        };
        let mut timed = Timed::with_sites(&options, &[Site::NEAR, Site::NEAR, site]);
        timed.set_state_len(8_000);
        let mut refused = 0;
        let mut sent = 0;
        for ms in 0..60_000 {
            match ms % 3_000 {
                0 => timed.switch_off(3),
                1_500 => timed.switch_on(3, &options),
                _ => {}
            }
            if ms % pause_ms == 0 {
                refused += u64::from(!timed.try_propose(20));
                sent += 1;
            }
            timed.advance(1);
        }
        assert_eq!((refused, sent), (0, 60_000 / pause_ms));
        assert!(
            timed.chunks > 100,
            "{} chunks: it needed snapshots",
            timed.chunks
        );
    }
}

#[test]
fn a_new_node_gets_one_snapshot_under_load() {
    const LEN: usize = 30_000_000;
    let mut options = ReplicaOptions::default();
    options.snapshot_after = 500;
    options.keep_bytes = 600_000;
    let mut timed = Timed::with_sites(&options, &[Site::NEAR; 3]);
    timed.set_state_len(LEN);
    let write = |timed: &mut Timed, count| {
        for _ in 0..count {
            timed.propose(1_000);
            timed.advance(28);
        }
    };
    write(&mut timed, 2_100);
    let site = Site {
        bytes_per_ms: 10_000,
        ..Site::NEAR
    };
    timed.add(4, site);
    let mut config = timed.config(1);
    config.non_voters.insert(id(4));
    timed.replica(1).propose_config(config).expect("one more");
    write(&mut timed, 300);
    assert_eq!(timed.members[&4].loads, 1);
    let times = timed.chunk_bytes as f64 / LEN as f64;
    assert!(times < 1.1, "{times} times its size was sent");
    assert!(
        timed.applied(1) - timed.applied(4) <= 2,
        "node 4 has caught up after 8 s"
    );
}

#[test]
fn a_receiver_that_drops_chunks_while_it_writes_gets_a_snapshot() {
    const LEN: usize = 3_000_000;
    let site = Site {
        sync_us: 4_000,
        drops_chunks: true,
        ..Site::NEAR
    };
    let (ms, times) = transfer(behind(&options(), site, LEN), LEN, 30_000);
    println!("{ms} ms, {times:.2} times its size");
    // One chunk of 16 KiB at a time takes 6 ms.
    assert!(ms < 3_000 && times < 2.5, "{ms} ms, {times} times its size");
}
