//! How long writes pause when something fails, and how often the witness writes to its flash.

use raftbare::NodeId;
use raftbare::replica::Problem;
use raftbare_sim::service::cluster::WITNESS;

use super::clients::Clients;
use super::site::Site;

const IN_USE: Problem = Problem::WitnessInUse {
    witness: NodeId::new(WITNESS),
};

/// Nobody takes a snapshot here, so the log has all of these terms.
#[test]
fn writes_resume_within_a_second_and_a_half_after_the_loss_of_either_server() {
    let mut site = Site::pair(1);
    site.clients.every_ms = 40;
    let (mut of_leader, mut of_follower, mut of_return) = (Vec::new(), Vec::new(), Vec::new());
    for round in 0..100 {
        let leader = site.leader().expect("somebody leads");
        let (lost, pauses) = match round % 2 {
            0 => (leader, &mut of_leader),
            _ => (3 - leader, &mut of_follower),
        };
        site.stop(lost);
        pauses.push(site.pass(1_600));
        assert!(site.replica_problems(3 - lost).contains(&IN_USE));
        site.start(lost);
        let rest_ms = site.random.between(400, 700);
        of_return.push(site.pass(rest_ms));
        assert_eq!(site.replica_problems(3 - lost), []);
    }
    for (event, mut pauses, most) in [
        ("loss of the leader", of_leader, 1_500),
        ("loss of the follower", of_follower, 700),
        ("return", of_return, 200),
    ] {
        pauses.sort_unstable();
        let (median, longest) = (pauses[pauses.len() / 2], pauses[pauses.len() - 1]);
        println!("{event}: median pause {median} ms, longest {longest} ms");
        assert!(longest <= most, "{event}: {pauses:?}");
    }
    assert_eq!(site.leaders.len(), 51);
    assert!(site.engine(1).replica().snapshot().is_none());
}

#[test]
fn with_both_servers_up_the_witness_stores_nothing_but_elections() {
    let mut site = Site::pair(2);
    site.host(2).config.disk_ms = 30;
    site.clients.reads_per_mille = 300;
    for elections in 1..=5 {
        assert!(site.pass(3_000) < 300);
        assert_eq!(site.board.writes, elections);
        assert_eq!(site.board.record().last, (0, 0));
        let leader = site.leader().expect("somebody leads");
        let replica = site.engine(leader).replica_mut();
        assert_eq!(replica.transfer_leadership(NodeId::new(3 - leader)), Ok(()));
    }
}

#[test]
fn an_idle_cluster_with_one_server_down_writes_nothing_to_the_flash() {
    let mut site = Site::pair(3);
    site.stop(2);
    site.pass(1_000);
    site.clients.reads_per_mille = 1_000;
    site.pass(100);
    let (writes, reads) = (site.board.writes, site.clients.reads);
    site.clients.longest_wait_ms = 0;
    site.pass(2_000);
    assert_eq!(
        (site.board.writes, site.clients.reads),
        (writes, reads + 100)
    );
    // A read does not wait for the next heartbeat.
    assert!(site.clients.longest_wait_ms <= 15);
}

#[test]
fn the_loss_of_the_witness_causes_no_pause() {
    let mut site = Site::pair(4);
    site.stop(WITNESS);
    assert!(site.pass(4_000) <= 20);
    let silent = Problem::MemberSilent(NodeId::new(WITNESS));
    assert_eq!(site.replica_problems(1), [silent]);
}

#[test]
fn a_server_that_answers_heartbeats_and_takes_no_entries_does_not_block() {
    let mut site = Site::pair(5);
    site.network.drops = |it| it.bytes.len() > Clients::COMMAND_LEN;
    assert!(site.pass(4_000) <= 700);
    assert_eq!(site.replica_problems(1), [IN_USE], "it is not silent");
}

#[test]
fn a_server_whose_disk_hangs_does_not_block() {
    let mut site = Site::pair(6);
    site.host(2).config.disk_ms = 1_000_000;
    assert!(site.pass(4_000) <= 700);
}

#[test]
fn a_server_that_is_far_behind_catches_up_before_the_witness_falls_silent() {
    let mut site = Site::pair(7);
    site.clients.every_ms = 10;
    site.stop(2);
    site.pass(12_000);
    site.network.link(1, 2).bytes_per_second = Some(150_000);
    site.start(2);
    assert!(site.pass(1_000) <= 50);
    let behind = site.clients.count - site.engine(2).machine().count;
    assert!(behind > 300, "{behind}");
    assert!(site.replica_problems(1).contains(&IN_USE));
    assert!(site.pass(6_000) <= 600);
    assert_eq!(site.replica_problems(1), []);
    let writes = site.board.writes;
    site.pass(1_000);
    assert_eq!(site.board.writes, writes);
    site.stop(1);
    assert!(site.pass(2_000) <= 1_500);
}

#[test]
fn a_lone_server_that_lacks_writes_is_not_elected() {
    let mut site = Site::pair(8);
    site.stop(2);
    site.pass(1_000);
    site.stop(1);
    // The witness must refuse from its flash.
    site.stop(WITNESS);
    site.start(WITNESS);
    site.start(2);
    let record = site.board.record();
    assert_eq!(site.pass(5_000), 5_000);
    assert_eq!((site.leaders.len(), site.board.record()), (1, record));
    site.start(1);
    assert!(site.pass(2_000) <= 1_500);
    assert_eq!(site.leader(), Some(1));
}

#[test]
fn a_leader_with_a_slow_disk_is_elected_again_after_a_power_failure() {
    let mut site = Site::pair(9);
    site.host(1).config.disk_ms = 30;
    site.clients.every_ms = 7;
    site.stop(2);
    for _ in 0..10 {
        let ms = site.random.between(1_600, 1_700);
        assert!(site.pass(ms) <= 1_500);
        site.stop(1);
        site.start(1);
    }
}

#[test]
fn a_cut_between_the_servers_causes_no_change_of_the_leader() {
    // Without writes, only the heartbeats keep the witness from voting for the other server.
    for (seed, every_ms) in (0..).zip([20, 0, 0, 0, 0, 0, 0, 0]) {
        let mut site = Site::new(seed, &[1, 2, WITNESS], |it| it.clients.every_ms = every_ms);
        site.network.cuts.extend([(1, 2), (2, 1)]);
        let pause_ms = site.pass(3_000);
        assert!(every_ms == 0 || pause_ms <= 700, "{pause_ms}");
        site.network.cuts.clear();
        site.pass(1_000);
        assert_eq!((site.leaders.len(), site.leader()), (1, Some(1)));
        assert_eq!(site.replica_problems(1), []);
    }
}

#[test]
fn a_disk_that_is_faster_than_the_serial_link_builds_no_queue() {
    let mut site = Site::pair(14);
    site.host(1).config.disk_ms = 0;
    site.clients.every_ms = 1;
    site.stop(2);
    site.pass(2_000);
    let count = site.clients.count;
    site.clients.longest_wait_ms = 0;
    site.pass(3_000);
    let (writes, wait_ms) = (site.clients.count - count, site.clients.longest_wait_ms);
    assert!(writes > 2_950 && wait_ms <= 20, "{writes}, {wait_ms} ms");
}

/// A write waits for the rest of one record, and then for its own.
#[test]
fn a_store_that_is_slower_than_the_heartbeats_builds_no_queue() {
    let mut site = Site::pair(11);
    site.board.flash_ms = 150;
    site.clients.every_ms = 40;
    site.stop(2);
    site.pass(1_000);
    site.clients.longest_wait_ms = 0;
    site.pass(5_000);
    let wait_ms = site.clients.longest_wait_ms;
    assert!((150..=350).contains(&wait_ms), "{wait_ms} ms");
}

#[test]
fn an_outage_of_any_length_takes_eight_records_and_writes_do_not_wait_for_the_flash() {
    let mut site = Site::pair(12);
    let writes = site.board.writes;
    site.stop(2);
    site.pass(1_000);
    assert_eq!(site.board.record().alone, Some(1));
    site.board.flash_ms = 100;
    site.clients.longest_wait_ms = 0;
    site.pass(10_000);
    let wait_ms = site.clients.longest_wait_ms;
    // The leader's disk, and then one round trip on the serial link, behind a heartbeat at worst.
    assert!(wait_ms <= 12, "{wait_ms} ms");
    site.start(2);
    site.pass(2_000);
    assert_eq!(site.board.record().alone, None);
    assert_eq!(site.board.writes, writes + 8);
}

/// The position in the record gives no protection here: the server that returns passes it, and still lacks writes.
#[test]
fn a_server_that_has_not_caught_up_with_a_lone_leader_is_not_elected() {
    let mut site = Site::pair(13);
    site.clients.every_ms = 10;
    site.stop(2);
    site.pass(12_000);
    site.network.link(1, 2).bytes_per_second = Some(150_000);
    site.start(2);
    site.pass(1_000);
    site.stop(1);
    let end = site.engine(2).replica().node().log().last_position();
    assert!(end > site.board.record().last_position());
    site.pass(3_000);
    assert_eq!(site.leaders.len(), 1);
    site.start(1);
    assert!(site.pass(3_000) <= 1_500);
}
