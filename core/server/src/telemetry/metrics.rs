//! [`render`]: a node's metrics in Prometheus's text format.

use std::fmt::{Display, Write as _};
use std::time::Duration;

use raftbare::replica::{Problem, Snapshot};
use raftbare::{Node, Role};
use raftbare_service::StateMachine;
use raftbare_service::engine::{Cause, Engine, History};

use crate::inbox::Call;
use crate::storage::disk::{Payload, StoreTimes};

const RUNNING: &str = "Whether the node is running.";

/// Returns the metrics of a node that has stopped.
pub(crate) fn render_stopped() -> String {
    let mut text = Text::default();
    text.gauge("running", RUNNING, 0);
    text.0
}

/// Returns the metrics of a node that is running.
pub(crate) fn render<M: StateMachine>(
    engine: &Engine<M, Payload>,
    requests: &RequestCounts,
    times: &StoreTimes,
    work: &Work,
    problems: &[Problem],
    history: &History,
) -> String {
    let mut text = Text::default();
    text.gauge("running", RUNNING, 1);
    write_raft(engine, &mut text);
    write_health(engine, problems, &mut text);
    write_work(work, &mut text);
    write_member_lag(engine.replica().node(), &mut text);
    write_requests(requests, &mut text);
    write_store_times(times, &mut text);
    write_leader_changes(history, &mut text);
    text.0
}

fn write_raft<M: StateMachine>(engine: &Engine<M, Payload>, text: &mut Text) {
    let replica = engine.replica();
    let (raft, snapshot) = (replica.node(), replica.snapshot());
    let roles = [Role::Follower, Role::Candidate, Role::Leader];
    let roles = roles.map(|it| (format!("role=\"{it}\""), u8::from(raft.role() == it)));
    text.family("role", "gauge", "1 for the role of the node.", &roles);
    let term = raft.current_term().get();
    text.gauge("term", "Number of the current term.", term);
    let commit = raft.commit_index().get();
    text.gauge("commit_index", "Index of the last committed entry.", commit);
    let help = "Index of the last entry that the state contains.";
    text.gauge("applied_index", help, engine.applied());
    let help = "Number of log entries after the snapshot.";
    text.gauge("log_entries", help, raft.log().entries().len());
    let help = "Index of the last entry in the snapshot.";
    let index = snapshot.map_or(0, |it| it.position().index.get());
    text.gauge("snapshot_index", help, index);
    let len = snapshot.map_or(0, Snapshot::len);
    text.gauge("snapshot_bytes", "Length of the snapshot.", len);
}

fn write_health<M: StateMachine>(
    engine: &Engine<M, Payload>,
    problems: &[Problem],
    text: &mut Text,
) {
    let help = "Number of problems that an operator should look at.";
    text.gauge("problems", help, problems.len());
    let differing = problems
        .iter()
        .filter(|it| matches!(it, Problem::StatesDiffer { .. }));
    text.gauge(
        "differing_members",
        "Number of members with another state than this node.",
        differing.count(),
    );
    text.gauge(
        "program_version",
        "Version of the state machine in this binary.",
        M::VERSION,
    );
    text.gauge(
        "agreed_version",
        "Version on which the cluster has agreed.",
        engine.replicated().version(),
    );
}

fn write_work(work: &Work, text: &mut Text) {
    let help = "Longest time for which the thread of the node was busy at once.";
    text.gauge(
        "longest_turn_seconds",
        help,
        work.longest_turn.as_secs_f64(),
    );
    let checksums = [(String::new(), work.checksums.as_secs_f64())];
    text.family(
        "checksum_seconds_total",
        "counter",
        "Time for checksums of the state.",
        &checksums,
    );
}

fn write_member_lag(raft: &Node, text: &mut Text) {
    let last = raft.log().last_position().index;
    let lag = |id| Some((id, last.get().saturating_sub(raft.match_index(id)?.get())));
    let lags = raft.peers().filter_map(lag);
    let lags: Vec<_> = lags
        .map(|(id, lag)| (format!("member=\"{}\"", id.get()), lag))
        .collect();
    let help = "Number of log entries that a member lacks, as far as the leader knows.";
    text.family("member_lag_entries", "gauge", help, &lags);
}

fn write_requests(requests: &RequestCounts, text: &mut Text) {
    let requests = requests.0.iter().zip(Kind::NAMES);
    let requests = requests.flat_map(|([failed, answered], kind)| {
        [("answered", answered), ("failed", failed)]
            .map(|(result, count)| (format!("kind=\"{kind}\",result=\"{result}\""), *count))
    });
    let requests: Vec<_> = requests.collect();
    let help = "Number of requests at this node that have ended.";
    text.family("requests_total", "counter", help, &requests);
}

/// The time that the node thread and the checksums have taken.
#[derive(Debug, Default)]
pub(crate) struct Work {
    /// The total time for which the node thread was busy.
    pub(crate) turns: Duration,
    /// The longest time for which the node thread was busy without a break.
    pub(crate) longest_turn: Duration,
    /// The total time for checksums of the state.
    pub(crate) checksums: Duration,
}

/// The `kind` label of a request.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Kind {
    Write,
    Read,
    Change,
    Query,
}

impl Kind {
    /// The label values, in the order of the variants.
    const NAMES: [&str; 4] = ["write", "read", "change", "query"];

    pub(crate) fn of(call: &Call) -> Self {
        match call {
            Call::Write(_) | Call::ClientWrite(_) => Self::Write,
            Call::Read | Call::StaleRead => Self::Read,
            Call::Change(_) => Self::Change,
            Call::Query { .. } => Self::Query,
        }
    }
}

/// The numbers of failed and successful requests, indexed by [`Kind`].
#[derive(Debug, Default)]
pub(crate) struct RequestCounts([[u64; 2]; 4]);

impl RequestCounts {
    pub(crate) fn record(&mut self, kind: Kind, is_success: bool) {
        self.0[kind as usize][usize::from(is_success)] += 1;
    }
}

/// A counter must never decrease, so a leader change is counted only once its cause is final.
fn write_leader_changes(history: &History, text: &mut Text) {
    let count = |&(cause, label)| (format!("cause=\"{label}\""), history.count(cause));
    let counts: Vec<_> = Cause::LABELS.iter().map(count).collect();
    let help = "Number of changes of the leader, by cause.";
    text.family("leader_changes_total", "counter", help, &counts);
    let help = "Number of recent changes of the leader whose cause is unknown so far.";
    let unexplained = history.changes().filter(|it| it.cause.is_none());
    text.gauge("unexplained_leader_changes", help, unexplained.count());
}

fn write_store_times(times: &StoreTimes, text: &mut Text) {
    text.head(
        "store_seconds",
        "histogram",
        "Time to store a batch durably.",
    );
    let limits = StoreTimes::LIMITS_MS.map(|it| (f64::from(it) / 1_000.0).to_string());
    let limits = limits.into_iter().chain(["+Inf".into()]);
    let mut sum = 0;
    for (count, limit) in times.counts().zip(limits) {
        sum += count;
        text.sample("store_seconds_bucket", &format!("le=\"{limit}\""), sum);
    }
    text.sample("store_seconds_sum", "", times.sum().as_secs_f64());
    text.sample("store_seconds_count", "", sum);
}

/// Metrics in the format of Prometheus.
#[derive(Debug, Default)]
struct Text(String);

impl Text {
    fn head(&mut self, name: &str, kind: &str, help: &str) {
        let _ = writeln!(self.0, "# HELP raftbare_{name} {help}");
        let _ = writeln!(self.0, "# TYPE raftbare_{name} {kind}");
    }

    fn sample(&mut self, name: &str, labels: &str, value: impl Display) {
        let _ = match labels {
            "" => writeln!(self.0, "raftbare_{name} {value}"),
            _ => writeln!(self.0, "raftbare_{name}{{{labels}}} {value}"),
        };
    }

    fn gauge(&mut self, name: &str, help: &str, value: impl Display) {
        self.family(name, "gauge", help, &[(String::new(), value)]);
    }

    fn family(&mut self, name: &str, kind: &str, help: &str, samples: &[(String, impl Display)]) {
        self.head(name, kind, help);
        for (labels, value) in samples {
            self.sample(name, labels, value);
        }
    }
}
