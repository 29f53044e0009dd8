//! [`Incident`]: the leader of a new cluster suffers, and the nodes must say why another one took over.

use std::process::Command;
use std::sync::{Mutex, MutexGuard};
use std::thread;
use std::time::Duration;

use raftbare_kit::process::{Signal, this_test};
use raftbare_kit::{Link, Process, wait};
use raftbare_server::{Cause, LeaderChange};

use crate::cluster::{Cluster, Views};
use crate::node::{Child, View};

/// One cluster at a time gets busy loops, so that the others still find a processor.
static PROCESSOR: Mutex<()> = Mutex::new(());

pub(crate) struct Incident {
    cause: Cause,
    cluster: Cluster,
    leader: u64,
    term: u64,
    followers: [u64; 2],
    busy_loops: Vec<Process>,
    _processor: Option<MutexGuard<'static, ()>>,
}

impl Incident {
    /// Starts a cluster, and waits until it is calm.
    pub(crate) fn new(cause: Cause) -> Self {
        let processor = (cause == Cause::Starvation).then(|| PROCESSOR.lock().unwrap());
        let mut cluster = Cluster::start();
        if matches!(cause, Cause::LinkBothWays | Cause::LinkOutgoing) {
            // A leader rules out a pause only if it has known the clocks of its peers for a second.
            cluster.calm_leader();
            thread::sleep(Duration::from_secs(3));
        }
        let (leader, term) = cluster.calm_leader();
        Self {
            cause,
            cluster,
            leader,
            term,
            followers: [leader % 3 + 1, (leader + 1) % 3 + 1],
            busy_loops: Vec::new(),
            _processor: processor,
        }
    }

    pub(crate) fn begin(&mut self) {
        self.cluster.set(&self.lost_links(), Link::Cut);
        let leader = &mut self.cluster.nodes[self.leader];
        match self.cause {
            Cause::Disk => leader.send_line("stall the disk"),
            Cause::Busy => leader.send_line("block the thread"),
            Cause::Operator => leader.send_line(&format!("transfer to {}", self.followers[0])),
            Cause::Pause => leader.signal(Signal::STOP),
            Cause::Shutdown => leader.close_stdin(),
            Cause::Crash => leader.kill(),
            Cause::Starvation => self.busy_loops = starve(leader.pid()),
            _ => {}
        }
    }

    /// As [`begin`](Self::begin), but the followers cannot elect a leader until the old leader has stepped down.
    pub(crate) fn begin_with_late_election(&mut self) {
        let ([one, other], old) = (self.followers, (self.leader, self.term));
        self.cluster.set(&[(one, other), (other, one)], Link::Cut);
        self.begin();
        let has_stepped_down = || (self.cluster.views()[&old.0].leader != Some(old)).then_some(());
        wait::blocking("the leader has stepped down", has_stepped_down);
        self.cluster.set(&[(one, other), (other, one)], Link::Open);
    }

    fn lost_links(&self) -> Vec<(u64, u64)> {
        let outgoing = self.followers.map(|id| (self.leader, id));
        let incoming = self.followers.map(|id| (id, self.leader));
        match self.cause {
            Cause::LinkBothWays => [outgoing, incoming].concat(),
            Cause::LinkOutgoing => outgoing.into(),
            Cause::LinkIncoming => incoming.into(),
            _ => Vec::new(),
        }
    }

    /// Lets the incident last this long beyond the leader change, and ends it. Returns that change, if there was one.
    pub(crate) fn end_after(mut self, duration: Duration) -> Option<LeaderChange> {
        let term = self.term;
        let next = |view: &View| view.changes.iter().copied().find(|it| it.term > term);
        let is_starved = !self.busy_loops.is_empty();
        let seconds = if is_starved { 15 } else { 60 };
        let first = self.cluster.find(seconds, |it| it.values().find_map(next));
        assert!(
            first.is_some() || is_starved,
            "only a starved leader can survive: {:#?}",
            self.cluster.views()
        );
        let first = first?;
        thread::sleep(duration);
        self.end();
        let agreed = |views: &Views| {
            let change = next(&views[&1]).filter(|it| it.cause.is_some())?;
            (views.values().all(|it| next(it) == Some(change))).then_some(change)
        };
        let Some(change) = self.cluster.find(60, agreed) else {
            return Some(first);
        };
        self.check_log_and_metrics(change);
        Some(change)
    }

    fn end(&mut self) {
        self.busy_loops.clear();
        self.cluster.set(&self.lost_links(), Link::Open);
        let leader = &mut self.cluster.nodes[self.leader];
        match self.cause {
            Cause::Disk | Cause::Busy => leader.send_line("continue"),
            Cause::Pause => leader.signal(Signal::CONT),
            Cause::Starvation => run("taskset -apc 0-1023", leader.pid()),
            Cause::Shutdown | Cause::Crash => {
                leader.wait();
                self.cluster.start_node(self.leader);
            }
            _ => {}
        }
    }

    fn check_log_and_metrics(&mut self, change: LeaderChange) {
        // A node that is shut down is gone before the sentence exists.
        let is_gone = |id| (change.former, change.cause) == (Some(id), Some(Cause::Shutdown));
        for id in (1..=3).filter(|id| !is_gone(*id)) {
            self.cluster.nodes[id].wait_for_log(&change.to_string());
        }
        let mut labels = Cause::LABELS.iter();
        let (_, label) = labels.find(|it| Some(it.0) == change.cause).unwrap();
        let name = format!("raftbare_leader_changes_total{{cause=\"{label}\"}} ");
        let leader = &mut self.cluster.nodes[change.leader];
        leader.send_line("log the metrics");
        leader.wait_for_log(&name);
        assert!(!leader.log().contains(&format!("{name}0\n")), "{change}");
    }
}

/// Pins a node to the first processor, at the lowest priority, beside two busy loops. Returns those.
fn starve(pid: u32) -> Vec<Process> {
    let busy_loops =
        [(); 2].map(|()| Process::start(&mut this_test(crate::HOST, &Child::BusyLoop)));
    for pid in busy_loops.iter().map(Process::pid).chain([pid]) {
        run("taskset -apc 0", pid);
    }
    run("chrt --all-tasks --idle --pid 0", pid);
    busy_loops.into()
}

/// Runs a tool of util-linux on a process.
fn run(command: &str, pid: u32) {
    let (tool, arguments) = command.split_once(' ').unwrap();
    let output = (Command::new(tool)
        .args(arguments.split(' '))
        .arg(pid.to_string()))
    .output();
    let output = output.unwrap_or_else(|error| panic!("install {tool} (util-linux): {error}"));
    assert!(output.status.success(), "{output:?}");
}
