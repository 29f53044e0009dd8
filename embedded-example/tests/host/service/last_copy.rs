//! Boards whose leader lacks writes that they have committed.

use raftbare_embedded::service::{BackgroundError, Error};

use super::Cluster;

#[test]
fn a_site_goes_on_after_a_spare_from_its_clone_has_sealed_it() {
    let mut cluster = Cluster::started(3, 8);
    cluster.boards.run(2_000);
    let golden = [1, 2, 3].map(|id| cluster.boards.image(id));
    for _ in 0..4 {
        (1..=3).for_each(|id| cluster.power_on(id));
        cluster.boards.run(3_000);
    }
    cluster.write(1, 1_000).unwrap();
    cluster.boards.run(2_000);
    let spare = cluster.boards.image(3);
    for id in 1..=3 {
        cluster.boards.power_off(id);
        cluster.boards.write_image(id, golden[id - 1].clone());
    }
    (1..=2).for_each(|id| cluster.power_on(id));
    assert_eq!(cluster.write(1, 1), Ok(2));
    cluster.boards.run(2_000);
    cluster.boards.write_image(3, spare);
    (1..=3).rev().for_each(|id| cluster.power_on(id));
    cluster.isolate(2, true);
    cluster.boards.run(5_000);
    cluster.isolate(2, false);
    cluster.boards.run(5_000);
    cluster.boards.power_off(3);
    for id in 1..=2 {
        cluster.attach(id);
        let output = cluster.listen(id, 2_000);
        assert!(output.contains("and type `unseal yes`\r\n"), "{output}");
    }
    for id in 1..=2 {
        cluster.assert_says(id, "unseal yes", "ok unsealed");
    }
    assert_eq!(cluster.write(1, 2), Ok(3));
    assert_eq!(cluster.read(2), Ok(vec![0, 1, 2]));
    assert_eq!(cluster.services[0].status().background_error, None);
}

#[test]
fn a_board_with_the_last_copy_keeps_it_until_it_is_replaced() {
    let mut cluster = Cluster::started(3, 8);
    cluster.boards.run(2_000);
    let kept = usize::from(cluster.services[0].status().leader.unwrap());
    let (rolled_back, absent) = (kept % 3 + 1, (kept + 1) % 3 + 1);
    cluster.isolate(absent, true);
    let older = cluster.boards.image(rolled_back);
    assert_eq!(cluster.write(kept, 1), Ok(2));
    cluster.isolate(kept, true);
    cluster.boards.power_off(rolled_back);
    cluster.boards.write_image(rolled_back, older);
    cluster.power_on(rolled_back);
    cluster.boards.set_cut(rolled_back, absent, false);
    assert_eq!(cluster.write(absent, 7), Ok(2));
    cluster.isolate(kept, false);
    cluster.boards.run(5_000);
    let service = cluster.services[kept - 1];
    let error = service.status().background_error;
    assert_eq!(error, Some(BackgroundError::LeaderLacksCommits));
    assert_eq!(service.stopped(), None);

    for number in 0..150 {
        cluster.write(absent, number).expect("a majority is left");
    }
    cluster.power_on(kept);
    assert_eq!(cluster.read(kept), Err(Error::TimedOut));
    let service = cluster.services[kept - 1];
    assert_eq!(service.status().background_error, error);
    let stale = service.read_stale(|numbers| numbers.0.clone());
    assert_eq!(cluster.wait(stale), Ok(vec![0, 1]));

    let other = cluster.services[absent - 1];
    assert_eq!(cluster.wait(other.remove_node(kept as u8)), Ok(()));
    cluster.boards.replace_flash(kept);
    cluster.power_on(kept);
    assert_eq!(cluster.wait(other.replace_node(kept as u8)), Ok(()));
    assert_eq!(cluster.read(kept).unwrap()[..2], [0, 7]);
}
