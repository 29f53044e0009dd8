//! [`render`]: a node's metrics in Prometheus's text format.

use std::collections::BTreeMap;
use std::fmt::{Display, Write as _};
use std::time::{Duration, Instant};

use raftbare::replica::{Problem, Snapshot};
use raftbare::{Node, NodeId, Role};
use raftbare_service::StateMachine;
use raftbare_service::engine::{Cause, Diagnostics, Engine, History};

use crate::cluster::reachability::witness_problem;
use crate::cluster::status::problem_kind::kind_of;
use crate::inbox::Call;
use crate::net::tls_report::Inspection;
use crate::storage::disk::{Payload, StoreTimes};
use crate::util::histogram::Histogram;
use crate::{Member, Status};

const RUNNING: &str = "Whether the node is running.";

/// Returns the metrics of a node that has stopped.
pub(crate) fn render_stopped() -> String {
    let mut text = Text::default();
    text.gauge("running", RUNNING, 0);
    text.0
}

/// Returns the metrics that do not need the node's thread.
pub(crate) fn render_status(status: &Status) -> String {
    let mut text = Text::default();
    text.gauge("running", RUNNING, 1);
    let roles = [Role::Follower, Role::Candidate, Role::Leader];
    let roles = roles.map(|it| (format!("role=\"{it}\""), u8::from(status.role == it)));
    text.family("role", "gauge", "1 for the role of the node.", &roles);
    text.gauge("term", "Number of the current term.", status.term);
    let has_leader = u8::from(status.leader.is_some());
    text.gauge("has_leader", "Whether the node knows a leader.", has_leader);
    let voters = status.members.iter().filter(|it| it.is_voter).count();
    text.gauge("voters", "Number of voters, including witnesses.", voters);
    write_critical_members(status, &mut text);
    write_problems(&status.problems, &mut text);
    text.0
}

/// Returns the metrics of a node that is running.
pub(crate) fn render<M: StateMachine>(
    engine: &Engine<M, Payload>,
    requests: &RequestCounts,
    times: &StoreTimes,
    work: &Work,
    status: &Status,
    diagnostics: &Diagnostics,
    wal_bytes: Option<u64>,
) -> String {
    let mut text = Text(render_status(status));
    write_raft(engine, &mut text);
    if let Some(bytes) = wal_bytes {
        text.gauge("wal_bytes", "Length of the WAL of the database.", bytes);
    }
    write_versions(engine, &mut text);
    write_reachable_voters(status, diagnostics, &mut text);
    write_work(work, &mut text);
    write_member_lag(engine.replica().node(), &mut text);
    write_requests(requests, &mut text);
    write_store_times(times, &mut text);
    write_leader_changes(diagnostics.history(), &mut text);
    text.0
}

/// Returns the metrics of the TLS files. A node without TLS has none.
pub(crate) fn render_tls(files: &Inspection) -> String {
    let mut samples = Vec::new();
    for (file, expiry) in [("certificate", &files.certificate), ("ca", &files.ca)] {
        let end = expiry.as_ref().map(|it| it.end.as_secs());
        samples.extend(end.map(|end| (format!("file=\"{file}\""), end)));
    }
    let mut text = Text::default();
    if !samples.is_empty() {
        let help = "Unix time at which the certificate chain of this node, or its CA, expires.";
        text.family("tls_expiry_timestamp_seconds", "gauge", help, &samples);
    }
    text.0
}

fn write_raft<M: StateMachine>(engine: &Engine<M, Payload>, text: &mut Text) {
    let replica = engine.replica();
    let (raft, snapshot) = (replica.node(), replica.snapshot());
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
    let help = "Number of sessions of clients, nodes and retry tokens.";
    text.gauge("sessions", help, engine.replicated().session_count());
}

fn write_reachable_voters(status: &Status, diagnostics: &Diagnostics, text: &mut Text) {
    let is_reachable = |member: &Member| match member.is_witness {
        true => witness_problem(status, member.id).is_none(),
        false => member.id == status.id || diagnostics.hears(NodeId::new(member.id)),
    };
    let voters = status
        .members
        .iter()
        .filter(|it| it.is_voter && is_reachable(it));
    let help = "Number of voters that this node hears, including itself.";
    text.gauge("reachable_voters", help, voters.count());
}

fn write_critical_members(status: &Status, text: &mut Text) {
    let critical = status.fault_tolerance.critical_members.as_ref();
    let samples = status.members.iter().map(|Member { id, .. }| {
        let value = critical.map_or(-1, |ids| i8::from(ids.contains(id)));
        (format!("member=\"{id}\""), value)
    });
    let help = "1 if the loss of the member would stop the service now, 0 if not, -1 if unknown.";
    text.family("member_critical", "gauge", help, &Vec::from_iter(samples));
}

fn write_problems(problems: &[Problem], text: &mut Text) {
    let help = "Number of problems that an operator should look at.";
    text.gauge("problems", help, problems.len());
    let mut kinds = BTreeMap::new();
    for &problem in problems {
        let label = kind_of(problem).label();
        *kinds.entry(format!("kind=\"{label}\"")).or_insert(0) += 1;
    }
    let help = "Number of problems, for each kind that is present.";
    text.family("problems_by_kind", "gauge", help, &Vec::from_iter(kinds));
    let differing = problems
        .iter()
        .filter(|it| matches!(it, Problem::StatesDiffer { .. }));
    text.gauge(
        "differing_members",
        "Number of members with another state than this node.",
        differing.count(),
    );
}

fn write_versions<M: StateMachine>(engine: &Engine<M, Payload>, text: &mut Text) {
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
    let help = "1 if an upgrade waits for finalize-upgrade.";
    text.gauge("upgrade_held", help, u8::from(engine.is_upgrade_held()));
    let help = "Used share of the log that an upgraded node keeps for a rollback. At 1, the old binary cannot read its snapshot.";
    text.gauge(
        "rollback_window_used_ratio",
        help,
        engine.rollback_window_used() as f64 / 100.0,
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
            Call::Read | Call::BackupBarrier | Call::StaleRead => Self::Read,
            Call::Change(_) => Self::Change,
            Call::Query { .. } | Call::EncodeState => Self::Query,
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

/// The latencies of requests as their callers see them, indexed by [`Kind`].
pub(crate) struct RequestTimes([Histogram; 4]);

impl RequestTimes {
    const LIMITS_MS: [u16; 13] = [
        1, 2, 5, 10, 20, 50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000,
    ];

    pub(crate) fn new() -> Self {
        Self(Kind::NAMES.map(|_| Histogram::new(&Self::LIMITS_MS)))
    }

    pub(crate) fn start(&self, call: &Call) -> Timer<'_> {
        Timer(&self.0[Kind::of(call) as usize], Instant::now())
    }

    pub(crate) fn render(&self) -> String {
        let mut text = Text::default();
        let help = "Time for a request at this node, including queues, whatever its result.";
        text.head("request_seconds", "histogram", help);
        for (times, kind) in self.0.iter().zip(Kind::NAMES) {
            text.histogram("request_seconds", &format!("kind=\"{kind}\""), times);
        }
        text.0
    }
}

/// Records a latency when it is dropped, so that abandoned requests count too.
pub(crate) struct Timer<'a>(&'a Histogram, Instant);

impl Drop for Timer<'_> {
    fn drop(&mut self) {
        self.0.record(self.1.elapsed());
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
    text.histogram("store_seconds", "", &times.0);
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

    fn histogram(&mut self, name: &str, labels: &str, times: &Histogram) {
        let limits = times
            .limits_ms
            .iter()
            .map(|it| (f64::from(*it) / 1_000.0).to_string());
        let mut total = 0;
        for (count, limit) in times.counts().zip(limits.chain(["+Inf".into()])) {
            total += count;
            let labels = format!("{labels},le=\"{limit}\"");
            self.sample(
                &format!("{name}_bucket"),
                labels.trim_start_matches(','),
                total,
            );
        }
        self.sample(&format!("{name}_sum"), labels, times.sum().as_secs_f64());
        self.sample(&format!("{name}_count"), labels, total);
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
