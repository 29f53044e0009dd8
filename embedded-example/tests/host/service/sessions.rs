//! The sessions that deduplicate writes, while boards restart.

use embassy_futures::join::join_array;

use super::Cluster;

#[test]
fn a_board_can_restart_and_write_as_often_as_it_likes() {
    let mut cluster = Cluster::started(3, 12);
    for number in 1..=300 {
        let id = 1 + number % 3;
        cluster.boards.power_off(id);
        cluster.power_on(id);
        assert_eq!(cluster.write(id, 1), Ok(number + 1));
    }
    for number in 0..40 {
        let id = 1 + number % 2;
        cluster.boards.power_off(id);
        cluster.power_on(id);
        assert_eq!(cluster.write(id, 1), Ok(number + 302));
    }
    // The session of board 3 was evicted.
    assert_eq!(cluster.write(3, 1), Ok(342));
}

#[test]
fn boards_without_a_source_of_noise_apply_every_write() {
    let mut cluster = Cluster::new(3, 13);
    cluster.seed = Some(0);
    (1..=3).for_each(|id| cluster.power_on(id));
    for number in 0..30 {
        let id = 1 + number % 3;
        assert_eq!(cluster.write(id, 1), Ok(number + 1));
        cluster.boards.power_off(id);
        cluster.power_on(id);
    }
}

/// A board that replaces its evicted session evicts that of the other idle board, whose write is already on its way.
#[test]
fn idle_boards_lose_no_write_after_any_number_of_restarts_of_another() {
    let mut cluster = Cluster::started(3, 15);
    assert_eq!(cluster.write(2, 0), Ok(2));
    let mut len = 2;
    for restarts in 1..=34 {
        for _ in 0..restarts {
            cluster.boards.power_off(3);
            cluster.power_on(3);
            len += 1;
            assert_eq!(cluster.write(3, 0), Ok(len));
        }
        cluster.boards.run(200);
        let writes = [0, 0, 1, 1].map(|at| cluster.services[at].write(0));
        let mut places = cluster.wait(join_array(writes)).map(Result::ok);
        places.sort_unstable();
        assert_eq!(places, [1, 2, 3, 4].map(|it| Some(len + it)), "{restarts}");
        len += 4;
    }
}
