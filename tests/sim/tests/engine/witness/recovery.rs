//! `recover` at one server while the other one still runs. [`Site`] checks that the old cluster answers no later request.

use std::panic::catch_unwind;

use raftbare_sim::service::cluster::WITNESS;

use super::site::Site;

/// Returns whether the old leader held a grant when the witness left.
fn run(seed: u64) -> bool {
    let mut site = Site::new(seed, &[1, 2, WITNESS], |it| {
        it.clients.every_ms = it.random.between(2, 40);
        it.clients.reads_per_mille = it.random.between(0, 400);
    });
    site.host(1).config.disk_ms = site.random.between(0, 30);
    site.board.flash_ms = site.random.between(0, 30);
    site.network.loss_per_mille = *site.random.pick(&[0, 20, 200]).expect("there are some");
    site.network.cuts.extend([(1, 2), (2, 1)]);
    let ms = site.random.between(1, 3_000);
    site.pass(ms);
    // A leader that is cut off from the witness, too, cannot even see that it has left.
    if site.random.chance(300) {
        site.network.cuts.extend([(1, WITNESS), (WITNESS, 1)]);
    }
    assert!(site.recover(2));
    for _ in 0..4 {
        site.pass(1_000);
        let id = *site.random.pick(&[1, WITNESS]).expect("there are some");
        site.stop(id);
        site.start(id);
        site.network
            .cuts
            .retain(|it| it.0 != WITNESS && it.1 != WITNESS);
    }
    let (_, clients) = site.recovered.as_ref().expect("it was recovered");
    assert!(clients.written_ms > site.now_ms - 100, "no writes go on");
    assert!(!site.recover(1), "both servers were recovered");
    site.board.record().alone == Some(1)
}

#[test]
fn recover_fences_the_old_leader_with_and_without_a_grant() {
    let seeds = std::env::var_os("RAFTBARE_LONG").map_or(40, |_| 400);
    let has_grant =
        |&seed: &u64| catch_unwind(|| run(seed)).unwrap_or_else(|_| panic!("seed {seed}"));
    let grants = (0..seeds).filter(has_grant).count() as u64;
    assert!((seeds / 4..seeds - 2).contains(&grants), "{grants} grants");
}
