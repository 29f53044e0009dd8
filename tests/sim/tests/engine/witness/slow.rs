//! Slow members: the leader slows down for a server, and elections wait for a voter.

use raftbare::NodeId;
use raftbare_sim::service::cluster::{Thread, WITNESS};

use super::site::Site;
use crate::seeds::seeds_or;

/// This many clients write at the leader as fast as they can, while the link to the follower carries about 100 writes per
/// second. Returns when the follower has stalled once.
fn after_a_stall(seed: u64, clients: usize, tune: impl FnOnce(&mut Site)) -> Site {
    let mut site = Site::of_servers(seed, |it| {
        it.options().max_call_bytes = 2_048;
        tune(it);
    });
    site.network.link(1, 2).bytes_per_second = Some(25_000);
    (site.clients.every_ms, site.clients.concurrency) = (2, [(1, clients), (2, 0)].into());
    site.process(2).thread = Thread::Stopped;
    site.pass(1_500);
    assert!(site.is_witness_in_use());
    site.process(2).thread = Thread::Runs;
    site
}

fn lag(site: &mut Site) -> u64 {
    site.engine(1)
        .applied()
        .saturating_sub(site.engine(2).applied())
}

#[test]
fn a_slower_server_catches_up_after_storing_twice_its_lag() {
    for (seed, clients) in (0..).zip([1, 4, 16, 64]) {
        let mut site = after_a_stall(seed, clients, |_| {});
        let lag = lag(&mut site) + clients as u64;
        assert!(
            site.pass(2 * lag * 10 + 2_000) <= 700,
            "writes continue meanwhile"
        );
        let records = site.board.writes;
        site.pass(3_000);
        assert!(!site.is_witness_in_use(), "{clients} clients");
        assert_eq!((site.board.writes, site.clients.errors), (records, 0));
        site.stop(1);
        site.pass(3_000);
        assert_eq!(site.leader(), Some(2));
    }
}

#[test]
fn a_batch_that_takes_seconds_to_arrive_is_progress() {
    let mut site = after_a_stall(5, 4, |it| {
        (it.options().max_call_bytes, it.network.reports_progress) = (1 << 20, true);
    });
    site.stop(2);
    site.pass(2_000);
    site.start(2);
    site.pass(30_000);
    assert!(!site.is_witness_in_use(), "{} behind", lag(&mut site));
    assert_eq!(site.clients.errors, 0);
}

#[test]
fn without_throttling_a_slower_server_falls_further_behind() {
    let mut site = after_a_stall(1, 4, |it| it.config.max_throttle_ms = None);
    let before = lag(&mut site);
    assert!(site.pass(10_000) <= 50);
    assert!(lag(&mut site) > 3 * before);
}

#[test]
fn no_write_waits_longer_than_the_limit() {
    let mut site = after_a_stall(2, 400, |_| {});
    site.pass(10_000);
    let wait_ms = site.clients.longest_wait_ms;
    assert!((1_400..=1_600).contains(&wait_ms), "{wait_ms} ms");
}

#[test]
fn a_full_backlog_is_not_throttled() {
    let mut site = after_a_stall(3, 600, |_| {});
    site.clients.every_ms = 1;
    let count = site.clients.count;
    site.pass(5_000);
    assert!(site.clients.count - count > 4_000);
}

#[test]
fn a_snapshot_transfer_is_not_throttled() {
    let mut site = Site::of_servers(4, |it| {
        (it.options().snapshot_after, it.options().keep_bytes) = (20, 0);
    });
    site.clients.concurrency.insert(2, 0);
    site.stop(2);
    site.pass(2_000);
    site.host(2).config.disk_ms = 400;
    site.start(2);
    let mut transfer_ms = 0;
    while site.loaded_snapshots == 0 || site.engine(2).applied() < 150 {
        assert!(
            site.pass(50) <= 25
                || site
                    .engine(1)
                    .replica()
                    .snapshot_progress(NodeId::new(2))
                    .is_none()
        );
        transfer_ms += 50
            * u64::from(
                site.engine(1)
                    .replica()
                    .snapshot_progress(NodeId::new(2))
                    .is_some(),
            );
        assert!(site.now_ms < 20_000);
    }
    assert!(transfer_ms >= 300, "{transfer_ms} ms");
}

#[test]
fn a_slow_disk_at_the_follower_keeps_the_witness_idle() {
    for disk_ms in (100..=500).step_by(100) {
        let mut site = Site::of_servers(disk_ms, |_| {});
        site.host(2).config.disk_ms = disk_ms;
        site.pass(8_000);
        assert_eq!(site.board.record().last, (0, 0), "{disk_ms} ms");
    }
}

#[test]
fn a_slow_voter_delays_one_election_but_not_the_next() {
    type SlowDown = fn(&mut Site, u64);
    let slow_downs: [(u64, SlowDown); 3] = [
        (WITNESS, |site, ms| site.board.flash_ms = ms),
        (3, |site, ms| site.host(3).config.disk_ms = ms),
        (3, |site, ms| site.network.delay_ms = (ms / 2, ms / 2)),
    ];
    for (kind, (third, slow_down)) in slow_downs.into_iter().enumerate() {
        for ms in [200, 400, 640, 1_000, 1_500, 2_000] {
            let mut site = Site::new(ms, &[1, 2, third], |it| {
                it.config.options.driver.election_ms = 400;
            });
            slow_down(&mut site, ms);
            site.stop(1);
            let (began_ms, term) = (site.now_ms, site.leaders.len());
            while site.leaders.len() == term || site.clients.written_ms + 100 < site.now_ms {
                site.pass(100);
                assert!(site.now_ms - began_ms < 60_000, "kind {kind}, {ms} ms");
            }
            println!(
                "kind {kind}, {ms} ms: writes resume after {} ms",
                site.now_ms - began_ms
            );
            slow_down(&mut site, 2);
            site.start(1);
            site.pass(5_000);
            for (id, process) in site.processes() {
                assert_eq!(process.engine.replica().failed_elections(), 0, "node {id}");
            }
        }
    }
}

#[test]
fn an_outage_does_not_delay_the_election_after_it() {
    for seed in seeds_or(0..5) {
        let mut site = Site::of_servers(seed, |_| {});
        site.stop(1);
        site.stop(WITNESS);
        site.pass(9_000);
        site.start(WITNESS);
        assert!(site.pass(2_000) <= 600);
    }
}
