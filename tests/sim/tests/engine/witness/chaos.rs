//! All faults at once, by chance. [`Site`] checks the guarantees, and every healed site must work again.

use std::panic::catch_unwind;

use raftbare::NodeId;
use raftbare_sim::service::cluster::WITNESS;

use super::site::Site;
use crate::seeds::seeds_or;

const IDS: [u64; 4] = [1, 2, 3, WITNESS];

/// Lets the leader exchange server 3 and the witness, one step at a time.
fn change_members(site: &mut Site) {
    let (Some(leader), id) = (site.leader(), IDS[site.random.between(2, 3) as usize]) else {
        return;
    };
    let (replica, id) = (site.engine(leader).replica_mut(), NodeId::new(id));
    replica.begin_quorum_check();
    let voters = &replica.node().config().voters;
    // Refusals are part of the chaos.
    let _ = match voters.len() > 3 {
        true => replica.remove_member(id),
        false => replica.add_member(id),
    };
}

fn disturb(site: &mut Site, changes_members: bool) {
    let [one, other] = [(); 2].map(|()| *site.random.pick(&IDS).expect("there are some"));
    let slow_ms = *site
        .random
        .pick(&[0, 2, 2, 30, 120])
        .expect("there are some");
    match site.random.below(20) {
        0..3 => site.stop(one),
        3 => site.leader().into_iter().for_each(|id| site.stop(id)),
        4 => {
            site.stop(one);
            site.start(one);
        }
        5..8 => site.start(one),
        8..10 => IDS.into_iter().for_each(|id| site.start(id)),
        10 => site.network.cuts.extend([(one, other)]),
        11 => {
            // A leader that keeps running must answer no read from its old state.
            let links = IDS.into_iter().flat_map(|id| [(one, id), (id, one)]);
            site.network.cuts.extend(links);
        }
        12..14 => site.network.cuts.clear(),
        14 => {
            site.network.loss_per_mille =
                *site.random.pick(&[0, 0, 20, 200]).expect("there are some");
        }
        15 if one == WITNESS => site.board.flash_ms = slow_ms,
        15 => site.host(one).config.disk_ms = slow_ms,
        16 => {
            if let Some(leader) = site.leader() {
                let replica = site.engine(leader).replica_mut();
                let _ = replica.transfer_leadership(NodeId::new(one));
            }
        }
        17 if site.config.is_server && one != WITNESS => {
            let results = [Some(true), Some(false), None];
            site.host(one).config.is_connected =
                *site.random.pick(&results).expect("there are some");
        }
        _ if changes_members => change_members(site),
        _ => {}
    }
}

/// Returns the numbers of writes, reads, leaders, records of the witness, loaded snapshots, and changes of the voters.
fn run(seed: u64) -> [u64; 6] {
    let mut site = Site::new(seed, &[1, 2, WITNESS], |it| {
        it.options().snapshot_after = it.random.between(10, 200);
        it.options().keep_bytes = 2_000;
        // Only servers run the witness policy.
        it.config.is_server = seed % 4 >= 2;
        it.clients.every_ms = it.random.between(20, 80);
        it.clients.reads_per_mille = 400;
    });
    let (mut voters, mut changes) = (None, 0);
    for _ in 0..60 {
        disturb(&mut site, seed % 2 == 1);
        let most_ms = *site.random.pick(&[10, 300, 1_000]).expect("there are some");
        let ms = site.random.between(1, most_ms);
        site.pass(ms);
        if let Some(leader) = site.leader() {
            let now = site.engine(leader).replica().node().config().voters.clone();
            changes += u64::from(voters.replace(now.clone()).is_some_and(|it| it != now));
        }
    }
    heal(&mut site);
    let loads = site.loaded_snapshots;
    let (leaders, clients) = (site.leaders.len() as u64, &site.clients);
    let records = site.board.writes;
    [
        clients.count,
        clients.reads,
        leaders,
        records,
        loads,
        changes,
    ]
}

/// Ends all faults. Then the witness must fall silent, and the cluster must survive the loss of its leader.
fn heal(site: &mut Site) {
    site.network.cuts.clear();
    (site.network.loss_per_mille, site.board.flash_ms) = (0, 2);
    site.clients.reads_per_mille = 0;
    IDS.into_iter().for_each(|id| site.start(id));
    site.hosts.values_mut().for_each(|it| it.config.disk_ms = 2);
    site.pass(4_000);
    let writes = site.board.writes;
    assert!(site.pass(500) <= 100, "writes do not resume");
    assert_eq!(site.board.writes, writes, "the witness is not silent");
    let leader = site.leader().expect("somebody leads");
    assert_eq!(site.replica_problems(leader), []);
    site.stop(leader);
    // A node that has had a slow disk is still patient with others.
    let pause_ms = site.pass(3_000);
    assert!(pause_ms <= 2_500, "no other server takes over");
}

/// Under steady writes, the leader probes a follower that is behind with every 16th broadcast, and compacts its log sooner.
#[test]
fn a_follower_catches_up_although_compaction_outpaces_the_probes() {
    let mut site = Site::new(0, &[1, 2, WITNESS], |site| {
        site.options().snapshot_after = 10;
        site.options().keep_bytes = 0;
        site.clients.every_ms = 2;
    });
    site.stop(2);
    site.pass(2_000);
    site.start(2);
    site.pass(4_000);
    let loads = site.loaded_snapshots;
    assert!((1..=10).contains(&loads), "{loads} snapshots were loaded");
    assert!(!site.is_witness_in_use(), "node 2 is still behind");
}

#[test]
fn random_sites_lose_no_write_and_work_again_when_they_are_healed() {
    let seeds = std::env::var_os("RAFTBARE_LONG").map_or(60, |_| 600);
    let mut sums = [0; 6];
    for seed in seeds_or(0..seeds) {
        let counts = catch_unwind(|| run(seed)).unwrap_or_else(|_| panic!("seed {seed}"));
        sums.iter_mut().zip(counts).for_each(|it| *it.0 += it.1);
    }
    println!("writes, reads, leaders, records, snapshots, changes: {sums:?}");
    assert!(sums.iter().all(|&sum| sum >= seeds / 2), "{sums:?}");
}
