//! A board returns while the others write faster than it can receive a snapshot.

use embassy_futures::join::join_array;
use raftbare_embedded::service::BackgroundError;
use raftbare_embedded::{Context, StateMachine};
use serde::{Deserialize, Serialize};

use crate::cluster::Cluster;

#[derive(Default, Clone, Serialize, Deserialize)]
struct Ballast(String);

impl StateMachine for Ballast {
    type Command = ();
    type Answer = ();

    fn apply(&mut self, (): (), _: &Context) {
        self.0 = "x".repeat(3_000);
    }
}

#[test]
fn the_leader_reports_an_outpaced_board_until_it_has_caught_up() {
    let mut cluster = Cluster::<Ballast>::new(3, 1);
    (1..=3).for_each(|id| cluster.power_on(id));
    cluster.wait(cluster.services[0].write(())).unwrap();
    let leader_id = cluster.services[0].status().leader.unwrap();
    let leader = cluster.services[usize::from(leader_id) - 1];
    let follower = leader_id % 3 + 1;
    let expected = Some(BackgroundError::MemberOutpaced(follower));
    let is_reported = (0..500).any(|round| {
        cluster.isolate(follower.into(), round < 30);
        let results = cluster.wait(join_array([(); 8].map(|()| leader.write(()))));
        assert_eq!(results, [Ok(()); 8]);
        leader.status().background_error == expected
    });
    assert!(is_reported);
    cluster.boards.run(10_000);
    assert_eq!(leader.status().background_error, None);
}
