//! A leader whose connectivity check fails gives way, but only if that can help.

use super::site::Site;
use crate::seeds::seeds_or;

fn pull_cable(site: &mut Site, id: u64, result: Option<bool>) {
    site.network.cuts.extend([(1, 2), (2, 1)]);
    site.host(id).config.is_connected = result;
}

#[test]
fn the_other_server_takes_over_whenever_a_cable_is_pulled() {
    for (seed, result) in (0..).zip([Some(false), None]) {
        let mut site = Site::of_servers(seed, |it| it.clients.every_ms = 7);
        for round in 1..=10 {
            let leader = site.leader().expect("somebody leads");
            pull_cable(&mut site, leader, result);
            site.pass(3_000);
            assert_eq!(
                (site.leader(), site.leaders.len()),
                (Some(3 - leader), round + 1)
            );
            site.network.cuts.clear();
            site.host(leader).config.is_connected = Some(true);
            let ms = site.random.between(1_000, 1_300);
            site.pass(ms);
        }
    }
}

#[test]
fn a_leader_that_only_cannot_send_gives_way_too() {
    for seed in seeds_or(0..10) {
        let mut site = Site::of_servers(seed, |it| it.clients.every_ms = 3);
        site.network.cuts.insert((1, 2));
        site.host(1).config.is_connected = Some(false);
        site.pass(3_000);
        assert_eq!(site.leader(), Some(2));
    }
}

#[test]
fn an_idle_leader_gives_way_if_the_system_reports_the_loss_late() {
    let mut site = Site::of_servers(1, |it| it.clients.every_ms = 0);
    pull_cable(&mut site, 1, Some(true));
    site.pass(3_000);
    assert_eq!(site.leader(), Some(1));
    pull_cable(&mut site, 1, Some(false));
    site.pass(2_000);
    assert_eq!(site.leader(), Some(2));
}

#[test]
fn a_leader_that_nobody_replaces_returns_and_stays() {
    let mut site = Site::of_servers(2, |_| {});
    site.stop(2);
    pull_cable(&mut site, 1, Some(false));
    let pause_ms = site.pass(10_000);
    assert!((1_600..3_000).contains(&pause_ms), "{pause_ms} ms");
    assert_eq!((site.leader(), site.leaders.len()), (Some(1), 2));
}

#[test]
fn a_leader_stays_while_it_has_the_other_server_or_uses_the_witness() {
    for is_alone in [false, true] {
        let mut site = Site::of_servers(3, |_| {});
        if is_alone {
            site.stop(2);
            site.pass(700);
        }
        site.host(1).config.is_connected = Some(false);
        assert!(site.pass(5_000) <= 50);
    }
}

#[test]
fn a_check_that_has_never_passed_has_no_effect() {
    for result in [Some(false), None] {
        let mut site = Site::of_servers(4, |it| it.config.is_connected = result);
        site.stop(2);
        assert!(site.pass(5_000) <= 700);
    }
}
