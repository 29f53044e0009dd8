//! One incident: the leader of a new cluster suffers, and the nodes must say why another one took over.

use std::collections::BTreeMap;
use std::time::Duration;

use raftbare_server::{Cause, LeaderChange};
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, Command};
use tokio::sync::Mutex;
use tokio::time::sleep;

use crate::cluster::{Cluster, Wires};
use crate::node::View;

/// One cluster at a time gets busy loops, so that the others still find a processor.
static PROCESSOR: Mutex<()> = Mutex::const_new(());

/// Causes an incident, which lasts for `more_ms` after the change of the leader. Returns that change, if there was one.
pub(crate) async fn cause(cause: Cause, more_ms: u64) -> Option<LeaderChange> {
    let _turn = match cause {
        Cause::Starvation => Some(PROCESSOR.lock().await),
        _ => None,
    };
    let mut cluster = Cluster::start().await;
    let (leader, term) = cluster.calm_leader().await;
    let pid = cluster.children[&leader].id().unwrap();
    let busy_loops = strike(&mut cluster, cause, (leader, pid), more_ms).await;
    let next = |view: &View| view.changes.iter().copied().find(|it| it.term > term);
    // A transfer can time out. A later change of the leader has another cause.
    let seconds = if cause == Cause::Operator { 3 } else { 15 };
    let first = cluster
        .find(seconds, |it| it.values().find_map(next))
        .await?;
    sleep(Duration::from_millis(more_ms)).await;

    drop(busy_loops);
    cluster.cut.send_replace(Wires::new());
    match cause {
        Cause::Disk => cluster.tell(leader, "disk", 0).await,
        Cause::Pause => signal(pid, Signal::CONT),
        Cause::Starvation => run("taskset", &["-apc", "0-1023", &pid.to_string()]).await,
        Cause::Shutdown | Cause::Crash => {
            let child = cluster.children.get_mut(&leader).unwrap();
            child.wait().await.unwrap();
            cluster.start_node(leader);
        }
        _ => {}
    }
    let agreed = |views: &BTreeMap<u64, View>| {
        let change = next(&views[&1]).filter(|it| it.cause.is_some())?;
        (views.values().all(|it| next(it) == Some(change))).then_some(change)
    };
    let Some(change) = cluster.find(30, agreed).await else {
        return Some(first);
    };
    check_log_and_metrics(&cluster, change).await;
    Some(change)
}

/// Begins the incident. Returns the processes that keep the machine full.
async fn strike(
    cluster: &mut Cluster,
    cause: Cause,
    (leader, pid): (u64, u32),
    more_ms: u64,
) -> Vec<Child> {
    let others = [leader % 3 + 1, (leader + 1) % 3 + 1];
    let (outgoing, incoming) = (others.map(|id| (leader, id)), others.map(|id| (id, leader)));
    let cut = |wires: &[_]| drop(cluster.cut.send_replace(wires.iter().copied().collect()));
    match cause {
        Cause::LinkBothWays => cut(&[outgoing, incoming].concat()),
        Cause::LinkOutgoing => cut(&outgoing),
        Cause::LinkIncoming => cut(&incoming),
        Cause::Disk => cluster.tell(leader, "disk", 60_000).await,
        Cause::Pause => signal(pid, Signal::STOP),
        Cause::Busy => cluster.tell(leader, "block", 2_000 + more_ms).await,
        Cause::Operator => cluster.tell(leader, "transfer", others[0]).await,
        Cause::Shutdown => drop(cluster.children.get_mut(&leader).unwrap().stdin.take()),
        Cause::Crash => signal(pid, Signal::KILL),
        _ => return starve(pid).await,
    }
    Vec::new()
}

/// Pins a node to the first processor, at the lowest priority, beside two busy loops.
async fn starve(pid: u32) -> Vec<Child> {
    run("taskset", &["-apc", "0", &pid.to_string()]).await;
    run(
        "chrt",
        &["--all-tasks", "--idle", "--pid", "0", &pid.to_string()],
    )
    .await;
    let mut command = Command::new("taskset");
    let program = std::env::current_exe().unwrap();
    command.args(["-c", "0"]).arg(program).arg("spin");
    command.kill_on_drop(true);
    (0..2).map(|_| command.spawn().unwrap()).collect()
}

async fn run(program: &str, arguments: &[&str]) {
    let output = Command::new(program).args(arguments).output().await;
    let output = output.unwrap_or_else(|error| panic!("install {program} (util-linux): {error}"));
    assert!(output.status.success(), "{output:?}");
}

fn signal(pid: u32, signal: Signal) {
    kill_process(Pid::from_raw(pid.try_into().unwrap()).unwrap(), signal).unwrap();
}

async fn check_log_and_metrics(cluster: &Cluster, change: LeaderChange) {
    let mut labels = Cause::LABELS.iter();
    let (_, label) = labels.find(|it| Some(it.0) == change.cause).unwrap();
    let name = format!("raftbare_leader_changes_total{{cause=\"{label}\"}} ");
    let metrics = cluster.views.borrow()[&change.leader].metrics.clone();
    let count = metrics.iter().find_map(|it| it.strip_prefix(&name));
    assert!(count.is_some_and(|it| it != "0"), "{change}: {metrics:?}");
    // A node that is shut down is gone before the sentence exists.
    let is_gone = |id| (change.former, change.cause) == (Some(id), Some(Cause::Shutdown));
    for id in (1..=3).filter(|id| !is_gone(*id)) {
        logged(cluster, id, &change.to_string()).await;
    }
}

/// Waits until the log of a node has this text.
pub(crate) async fn logged(cluster: &Cluster, id: u64, text: &str) {
    for _ in 0..600 {
        if cluster.log(id).contains(text) {
            return;
        }
        sleep(Duration::from_millis(100)).await;
    }
    panic!("the log of node {id} lacks `{text}`: {}", cluster.log(id));
}
