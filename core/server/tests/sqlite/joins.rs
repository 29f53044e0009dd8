//! Members that copy a database while the cluster writes.

use std::fs;
use std::time::Duration;

use raftbare_kit::Link;
use raftbare_kit::log::{self, Pause, logged};
use raftbare_kit::wait::{TIMEOUT, until, until_some};
use raftbare_server::sqlite::Sqlite;
use raftbare_server::{Monitor, Problem, Stop};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use crate::cluster::{
    Cluster, Node, assert_invalid, compact, deploy, has_problem, names, running, start,
};
use crate::scripts::{Scripts, add, ballast, script};

/// A node that is starting, and needs a copy of the database.
pub(crate) struct Newcomer {
    start: JoinHandle<Result<Node, Stop>>,
    monitor: Monitor,
}

impl Newcomer {
    pub(crate) fn start(cluster: &Cluster, id: u64) -> Self {
        let builder = cluster.builder_for::<Sqlite<Scripts>>(id).queries();
        Self {
            monitor: builder.monitor(),
            start: tokio::spawn(builder.start()),
        }
    }

    /// Waits until the status has a problem of this kind with node `id`, whose text contains `text`.
    pub(crate) async fn until_blames(&self, id: u64, kind: &str, text: &str) {
        until(&format!("the status has {kind}"), || {
            let mut findings = self.monitor.status().findings().into_iter();
            findings
                .any(|it| it.kind == kind && it.node == Some(id) && it.to_string().contains(text))
        })
        .await;
    }

    pub(crate) async fn joined(self) -> Node {
        let started = timeout(TIMEOUT, self.start).await.expect("the join ends");
        started.unwrap().unwrap()
    }
}

/// Returns what a node logs when it has a whole copy, and begins to check that copy.
fn check_of(cluster: &Cluster, id: u64) -> String {
    format!("all pages of {}", cluster.path(id).display())
}

/// Returns a command that fills a row with this many bytes. It takes few bytes in the log, and many in the WAL.
pub(crate) fn fill(id: u64, len: usize) -> Vec<String> {
    vec![format!(
        "REPLACE INTO stamps (rowid, note, at) VALUES ({id}, zeroblob({len}), '')"
    )]
}

/// Starts a single node behind a proxy, with a database of this many bytes, and a log that no longer has the first entries.
pub(crate) async fn donor(cluster: &Cluster, len: usize) -> Node {
    let one = start(cluster, 1).await;
    one.write(fill(1, len)).await.unwrap();
    compact(cluster, &one, &[1]).await;
    one
}

/// Writes more than any leader keeps of its log for a small database, with a row in every tenth command.
async fn outrun_log(node: &Node) {
    for tenth in 0..8 {
        node.write(add(&format!("during {tenth}"))).await.unwrap();
        for _ in 0..10 {
            node.write(ballast()).await.unwrap();
        }
    }
}

#[tokio::test]
async fn a_check_that_outlasts_the_log_costs_a_learner_and_a_voter_no_second_copy() {
    let (cluster, [one, two, three]) = running().await;
    three.shutdown().await.unwrap();
    compact(&cluster, &one, &[1, 2]).await;
    // A leader that restarts has only the log after its snapshot.
    one.shutdown().await.unwrap();
    two.shutdown().await.unwrap();
    let [one, _two]: [Node; 2] = [start(&cluster, 1).await, start(&cluster, 2).await];

    let checks = [3, 4].map(|id| check_of(&cluster, id));
    let pauses = checks.each_ref().map(|it| Pause::at(it));
    let newcomers = [3, 4].map(|id| Newcomer::start(&cluster, id));
    for check in &checks {
        logged(check).await;
    }
    outrun_log(&one).await;
    drop(pauses);
    for (newcomer, check) in newcomers.into_iter().zip(&checks) {
        let node = newcomer.joined().await;
        assert_eq!(names(&node).await, names(&one).await);
        assert_eq!(log::count(check), 1);
    }
}

#[tokio::test]
async fn a_node_joins_although_the_wal_grows_faster_than_its_link() {
    let cluster = Cluster::new(1).with_proxies();
    let one = donor(&cluster, 3_000_000).await;
    cluster.proxy(1).set(Link::Throttled(1_000_000));
    let write = async {
        for round in 0..=usize::MAX {
            one.write([fill(2, 200_000 + round), add(&round.to_string())].concat())
                .await
                .unwrap();
            sleep(Duration::from_millis(20)).await;
        }
    };
    let join = Newcomer::start(&cluster, 2).joined();
    let two = tokio::select! { two = join => two, () = write => unreachable!() };
    two.write(add("last")).await.unwrap();
    assert_eq!(names(&two).await, names(&one).await);
    assert_eq!(log::count(&check_of(&cluster, 2)), 1);
}

#[tokio::test]
async fn a_node_says_that_its_link_is_slower_than_the_commands() {
    let cluster = Cluster::new(1).with_proxies();
    let one = donor(&cluster, 1_000_000).await;
    let (check, pause) = (check_of(&cluster, 2), Pause::at(&check_of(&cluster, 2)));
    let two = Newcomer::start(&cluster, 2);
    logged(&check).await;
    cluster.proxy(1).set(Link::Throttled(1_000_000));
    let write = async {
        loop {
            one.write(ballast()).await.unwrap();
            sleep(Duration::from_millis(100)).await;
        }
    };
    let reported = two.until_blames(2, "cannot_catch_up", "its link");
    tokio::select! { () = reported => {}, () = write => {} }

    // At the limit of its queue, the donor gives up the transfer. The next one succeeds.
    outrun_log(&one).await;
    cluster.proxy(1).set(Link::Open);
    drop(pause);
    let two = two.joined().await;
    assert_eq!(names(&two).await, names(&one).await);
    assert_eq!(log::count(&check), 2);
    until("no problem is left", || two.status().problems.is_empty()).await;
}

/// Returns a long command that is slow at this node, until [`hurry`] is called.
fn slow_at(cluster: &Cluster, id: u64) -> Vec<String> {
    let dawdle = format!("dawdle at {id} until {}", cluster.path("hurry").display());
    [vec![dawdle], ballast()].concat()
}

fn hurry(cluster: &Cluster) {
    fs::write(cluster.path("hurry"), "").unwrap();
}

#[tokio::test]
async fn a_node_says_that_it_applies_more_slowly_than_the_commands_arrive() {
    let cluster = Cluster::new(1);
    let one = donor(&cluster, 1).await;
    let pause = Pause::at(&check_of(&cluster, 2));
    let two = Newcomer::start(&cluster, 2);
    logged(&check_of(&cluster, 2)).await;
    // The newcomer needs longer for these commands than the test waits, so it cannot reach any snapshot after them.
    let dawdle = slow_at(&cluster, 2)[..1].to_vec();
    for _ in 0..450 {
        one.write(dawdle.clone()).await.unwrap();
    }
    // By the second snapshot, the newcomer has heard of the first.
    for _ in 0..2 {
        compact(&cluster, &one, &[1]).await;
    }
    drop(pause);
    let write = async {
        loop {
            one.write(ballast()).await.unwrap();
            sleep(Duration::from_millis(300)).await;
        }
    };
    let reported = two.until_blames(2, "cannot_catch_up", "apply them");
    tokio::select! { () = reported => {}, () = write => {} }
    hurry(&cluster);
    two.joined().await.write(add("milk")).await.unwrap();
}

#[tokio::test]
async fn commands_that_were_skipped_or_rejected_during_the_copy_stay_so() {
    let cluster = Cluster::new(1);
    let one = donor(&cluster, 1).await;
    let pause = Pause::at(&check_of(&cluster, 2));
    let two = Newcomer::start(&cluster, 2);
    logged(&check_of(&cluster, 2)).await;
    one.write(add("milk")).await.unwrap();
    assert_invalid(
        one.write([add("tea"), add("milk")].concat()).await,
        "UNIQUE",
    );
    // The newcomer would apply this command.
    let poison = one.write([add("poison"), script(&["panic at 1"])].concat());
    let skip = async {
        let halted = async || {
            one.status().problems.iter().find_map(|it| match it {
                Problem::CommandPanicked { index } => Some(*index),
                _ => None,
            })
        };
        let index = until_some("apply halts", halted).await;
        one.skip_command(index).await.unwrap();
        index
    };
    let (result, index) = tokio::join!(poison, skip);
    assert_invalid(result, "skip");
    compact(&cluster, &one, &[1]).await;
    drop(pause);
    let two = two.joined().await;
    assert_eq!(names(&two).await, "milk");
    assert_eq!(two.status().skipped_commands, [index]);
    assert_eq!(log::count(&check_of(&cluster, 2)), 1);
}

#[tokio::test]
async fn a_node_that_fails_at_a_command_after_the_copy_takes_a_newer_copy() {
    let cluster = Cluster::new(1);
    let one = donor(&cluster, 1).await;
    let pause = Pause::at(&check_of(&cluster, 2));
    let two = Newcomer::start(&cluster, 2);
    logged(&check_of(&cluster, 2)).await;
    let command = [add("milk"), script(&["panic at 2"]), add("tea")].concat();
    one.write(command).await.unwrap();
    compact(&cluster, &one, &[1]).await;
    drop(pause);
    assert_eq!(names(&two.joined().await).await, "milk,tea");
    assert_eq!(log::count(&check_of(&cluster, 2)), 2);
}

#[tokio::test]
async fn the_snapshot_waits_for_a_member_that_gets_no_entries_with_its_copy() {
    let cluster = Cluster::new(1).with_proxies();
    let one = donor(&cluster, 1).await;
    let pause = Pause::at(&check_of(&cluster, 2));
    let two = Newcomer::start(&cluster, 2);
    logged(&check_of(&cluster, 2)).await;
    let has_no_transfer = async || {
        cluster.proxy(1).set(Link::Cut);
        sleep(Duration::from_millis(200)).await;
        cluster.proxy(1).set(Link::Open);
        sleep(Duration::from_secs(1)).await;
        has_problem(&one, "needs_copy").then_some(())
    };
    until_some("the transfer has ended", has_no_transfer).await;
    for _ in 0..12 {
        one.write(ballast()).await.unwrap();
    }
    one.write(add("milk")).await.unwrap();
    drop(pause);
    assert_eq!(names(&two.joined().await).await, "milk");
    assert_eq!(log::count(&check_of(&cluster, 2)), 1);
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Stage {
    Copying,
    Checking,
    Applying,
    Promoted,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Victim {
    Leader,
    Follower,
    Newcomer,
}

/// Lets node 4 join three nodes, and loses one node at this stage. A lost member never returns.
async fn lose(victim: Victim, stage: Stage) {
    let mut cluster = Cluster::new(3).with_proxies();
    cluster.nodes = (1..).zip(deploy(&cluster).await).collect();
    // The copy must not fit into the buffers of the sockets.
    let len = if stage == Stage::Copying {
        12_000_000
    } else {
        1
    };
    cluster[1].write(fill(1, len)).await.unwrap();
    cluster[1].write(add("before")).await.unwrap();
    compact(&cluster, &cluster[1], &[1, 2, 3]).await;

    let set_links = |cluster: &Cluster, link| (1..=3).for_each(|id| cluster.proxy(id).set(link));
    let check = check_of(&cluster, 4);
    let mut pause = Some(Pause::at(&check));
    if stage == Stage::Copying {
        set_links(&cluster, Link::Throttled(200_000));
    }
    let mut four = Newcomer::start(&cluster, 4);
    if stage == Stage::Copying {
        until("the copy has begun", || {
            cluster.path(4).join("state.new").exists()
        })
        .await;
    } else {
        logged(&check).await;
        for _ in 0..12 {
            cluster[1].write(slow_at(&cluster, 4)).await.unwrap();
        }
    }
    cluster[1].write(add("during")).await.unwrap();
    let members = cluster[1].status().members;
    let has_vote = members.iter().any(|it| it.id == 4 && it.is_voter);
    assert!(!has_vote, "a voter without the data");
    match stage {
        Stage::Copying | Stage::Checking => {}
        Stage::Applying => {
            pause = None;
            until("the copy is installed", || {
                four.monitor.status().applied > 0
            })
            .await;
        }
        Stage::Promoted => {
            pause = None;
            hurry(&cluster);
            until("the join has ended", || four.start.is_finished()).await;
        }
    }

    let leader = until_some("an old member leads", async || {
        let status = cluster[1].status();
        if status.leader == Some(4) {
            let _ = cluster[1].transfer_leadership(1).await;
        }
        status.leader.filter(|it| *it != 4)
    })
    .await;
    let lost = match victim {
        Victim::Leader => leader,
        Victim::Follower => leader % 3 + 1,
        Victim::Newcomer => 4,
    };
    if victim == Victim::Newcomer {
        four.start.abort();
        drop(four);
        // A node that stops waits for the thread of its check.
        drop(pause);
        cluster.kill(4).await;
        four = Newcomer::start(&cluster, 4);
    } else {
        cluster.kill(lost).await;
        drop(pause);
    }
    set_links(&cluster, Link::Open);
    hurry(&cluster);
    let survivor = cluster.nodes.values().next().unwrap();
    survivor.write(add("after")).await.unwrap();
    let four = four.joined().await;
    for node in cluster.nodes.values().chain([&four]) {
        assert_eq!(names(node).await, "before,during,after", "{stage:?}");
    }
}

async fn lose_at_each_stage(victim: Victim) {
    for stage in [
        Stage::Copying,
        Stage::Checking,
        Stage::Applying,
        Stage::Promoted,
    ] {
        lose(victim, stage).await;
    }
}

#[tokio::test]
async fn a_join_survives_the_loss_of_the_leader_at_each_stage() {
    lose_at_each_stage(Victim::Leader).await;
}

#[tokio::test]
async fn a_join_survives_the_loss_of_a_follower_at_each_stage() {
    lose_at_each_stage(Victim::Follower).await;
}

#[tokio::test]
async fn a_join_survives_a_crash_of_the_newcomer_at_each_stage() {
    lose_at_each_stage(Victim::Newcomer).await;
}
