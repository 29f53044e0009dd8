//! [`ToleranceTracker`]: exchanges reports with the other servers, and keeps this node's result current.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::format;
use alloc::vec::Vec;

use raftbare::NodeId;
use raftbare::replica::{Payload, Problem, Replica};

use super::FaultTolerance;
use super::quorums::Evidence;
use super::report::{Admission, Assessment, Report};
use crate::control_plane::term::has_committed_in_term;
use crate::engine::Engine;
use crate::maintenance::diagnostics::Diagnostics;
use crate::maintenance::timing::Timing;
use crate::raw::RawMachine;

const INTERVAL_MS: u64 = 200;
/// A report counts while its echo is at most this old.
const FRESH_MS: u64 = 1_500;
/// Longer than [`Diagnostics::hears`] remembers a peer, so that a crashed server is not taken for one that runs without reporting.
const FORGET_MS: u64 = 5_000;
/// A server lags if it lacks an entry that was committed this long ago, [stretched](Timing::stretch).
const LAG_MS: u64 = 1_000;

/// What only the runtime knows about its own node.
#[derive(Debug, Clone)]
pub struct LocalHealth {
    /// Whether the node would serve its clients, if it had a quorum.
    pub can_serve: bool,
    /// Whether new connections with the peers succeed. If not, a leader hands over.
    pub admission: Admission,
    /// Whether the store was deleted or moved, so that writes are not durable.
    pub lacks_store: bool,
    /// The witnesses that answer this node, by node ID, each with the storage latency that it reports.
    pub witnesses: BTreeMap<u64, Option<u64>>,
}

/// The leader computes the result from the reports of all servers. A follower repeats the result of its leader.
///
/// A result never outlives its term or its leader: a change of either makes a step due at once. Node IDs are bare numbers
/// here, as in the reports.
#[derive(Debug)]
pub(crate) struct ToleranceTracker {
    /// The timestamp at the node's time 0. It is random, so that an echo from before a restart does not look fresh.
    epoch: u64,
    next_step_ms: u64,
    /// The term and the leader at the last step.
    leadership: Leadership,
    /// The last report of each server.
    reports: BTreeMap<u64, Received>,
    /// The commit index of this leader in its current term, oldest first. Only the first can be older than [`LAG_MS`].
    commits: VecDeque<CommitSample>,
    result: Outcome,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Leadership {
    term: u64,
    leader: Option<u64>,
}

#[derive(Debug)]
struct Received {
    at_ms: u64,
    report: Report,
}

#[derive(Debug)]
struct CommitSample {
    at_ms: u64,
    index: u64,
}

#[derive(Debug, PartialEq, Eq)]
struct Outcome {
    tolerance: FaultTolerance,
    /// Whether the leader lists this follower as lagging.
    is_lagging: bool,
}

impl ToleranceTracker {
    pub(crate) fn new(seed: u64) -> Self {
        Self {
            // This leaves room to add the node's time.
            epoch: seed >> 16,
            next_step_ms: 0,
            leadership: Leadership::default(),
            reports: BTreeMap::new(),
            commits: VecDeque::new(),
            result: Outcome::unknown("this node is starting"),
        }
    }

    pub(crate) fn tolerance(&self) -> &FaultTolerance {
        &self.result.tolerance
    }

    pub(crate) fn is_lagging(&self) -> bool {
        self.result.is_lagging
    }

    /// Records the body of a peer's frame. A damaged report is dropped. Returns whether the peer lacks its store.
    pub(crate) fn on_report(&mut self, from: NodeId, body: &[u8], at_ms: u64) -> Option<bool> {
        let report = Report::decode(body)?;
        let lacks_store = report.lacks_store;
        self.reports.insert(from.get(), Received { at_ms, report });
        Some(lacks_store)
    }

    pub(crate) fn is_due<P: Payload>(&self, replica: &Replica<P>, now_ms: u64) -> bool {
        now_ms >= self.next_step_ms || self.leadership != Leadership::of(replica)
    }

    /// Updates the result, and returns the frame for the other servers.
    pub(crate) fn step<M: RawMachine, P: Payload>(
        &mut self,
        engine: &Engine<M, P>,
        local: LocalHealth,
        diagnostics: &Diagnostics,
        now_ms: u64,
    ) -> Vec<u8> {
        let replica = engine.replica();
        self.next_step_ms = now_ms + INTERVAL_MS;
        let leadership = Leadership::of(replica);
        if self.leadership != leadership {
            self.leadership = leadership;
            self.commits.clear();
        }
        self.reports.retain(|_, it| now_ms <= it.at_ms + FORGET_MS);

        let own_id = replica.node().id().get();
        let echoes = self
            .reports
            .iter()
            .map(|(id, it)| (*id, it.report.timestamp));
        let mut own = Report {
            timestamp: self.epoch + now_ms,
            echoes: echoes.collect(),
            servers: self
                .fresh_reports(own_id, now_ms)
                .map(|(id, _)| id)
                .collect(),
            witnesses: local.witnesses,
            applied: local.can_serve.then(|| engine.applied()),
            lacks_store: local.lacks_store,
            assessment: None,
            admission: local.admission,
        };
        if engine.is_leader() {
            let lag_ms = Timing::of(engine).stretch(LAG_MS);
            let assessment = self.assess(replica, &own, diagnostics, lag_ms, now_ms);
            self.result = Outcome {
                tolerance: assessment.tolerance.clone(),
                is_lagging: false,
            };
            own.assessment = Some(assessment);
        } else {
            debug_assert!(self.commits.is_empty(), "only a leader takes samples");
            self.result = self.outcome_from_leader(own_id, now_ms);
        }
        own.encode()
    }

    /// Returns the servers that have just reported that they can serve, have their store, and are not refused.
    pub(crate) fn accepted_servers(
        &self,
        own: NodeId,
        now_ms: u64,
    ) -> impl Iterator<Item = NodeId> {
        let reports = self.fresh_reports(own.get(), now_ms);
        let accepted = reports.filter(|(_, report)| {
            report.admission == Admission::Accepted
                && report.applied.is_some()
                && !report.lacks_store
        });
        accepted.map(|(id, _)| NodeId::new(id))
    }

    /// Returns whether the last report of a server says that its peers cannot open new connections with it.
    pub(crate) fn is_refused(&self, id: NodeId) -> bool {
        let last = self.reports.get(&id.get());
        last.is_some_and(|it| it.report.admission != Admission::Accepted)
    }

    /// Returns the reports that echo a recent timestamp of this process, with their senders.
    fn fresh_reports(&self, own_id: u64, now_ms: u64) -> impl Iterator<Item = (u64, &Report)> {
        let recent = self.epoch + now_ms.saturating_sub(FRESH_MS)..=self.epoch + now_ms;
        let reports = self.reports.iter().map(|(id, it)| (*id, &it.report));
        reports.filter(move |(_, report)| {
            let echo = report.echoes.get(&own_id);
            echo.is_some_and(|echo| recent.contains(echo))
        })
    }

    fn outcome_from_leader(&self, own_id: u64, now_ms: u64) -> Outcome {
        const OUTDATED: &str = "the leader's last report is outdated";
        let Some(leader) = self.leadership.leader else {
            return Outcome::unknown("no leader is known");
        };
        let Some(Received { report, .. }) = self.reports.get(&leader) else {
            return Outcome {
                tolerance: no_report(leader),
                is_lagging: false,
            };
        };
        let assessment = report.assessment.as_ref();
        let Some(assessment) = assessment.filter(|it| it.term == self.leadership.term) else {
            return Outcome::unknown(OUTDATED);
        };
        let is_fresh = self
            .fresh_reports(own_id, now_ms)
            .any(|(id, _)| id == leader);
        Outcome {
            tolerance: if is_fresh {
                assessment.tolerance.clone()
            } else {
                FaultTolerance::unknown(OUTDATED)
            },
            // A late report counts here, because the link that delays the log also delays the reports.
            is_lagging: assessment.lagging.contains(&own_id),
        }
    }

    fn assess<P: Payload>(
        &mut self,
        replica: &Replica<P>,
        own: &Report,
        diagnostics: &Diagnostics,
        lag_ms: u64,
        now_ms: u64,
    ) -> Assessment {
        let node = replica.node();
        let leader = node.id().get();
        let term = node.current_term().get();
        let config = node.config();
        // Until then, the commit index can be behind that of the former leader, and would make a lagging server look current.
        if !has_committed_in_term(node) {
            return Assessment {
                term,
                lagging: BTreeSet::new(),
                tolerance: FaultTolerance::unknown("the new leader has not committed yet"),
            };
        }
        let due = self.sample_commit(node.commit_index().get(), lag_ms, now_ms);
        let lags = |&id: &NodeId| {
            node.has_lost_tail(id)
                || node
                    .match_index(id)
                    .is_none_or(|matched| matched.get() < due)
        };
        let mut lagging: BTreeSet<_> = replica.servers().filter(lags).map(NodeId::get).collect();
        if node.durable_index().get() < due {
            lagging.insert(leader);
        }
        // A server that runs but sends no reports has links that nobody knows. It must count neither as down nor as up.
        let is_unreported =
            |id: &NodeId| diagnostics.hears(*id) && !self.reports.contains_key(&id.get());
        let tolerance = match replica.servers().find(is_unreported) {
            Some(id) if config.voters.contains(&id) => no_report(id.get()),
            Some(id) => FaultTolerance::unknown(format!("node {id} is still joining")),
            None => {
                let reports = self.fresh_reports(leader, now_ms).chain([(leader, own)]);
                let evidence = Evidence {
                    leader,
                    configs: [&config.voters, &config.new_voters]
                        .map(|voters| voters.iter().map(|id| id.get()).collect()),
                    reports: reports.collect(),
                    due,
                    lagging: &lagging,
                    witness_in_use: witness_in_use(replica),
                };
                evidence.assess()
            }
        };
        Assessment {
            term,
            lagging,
            tolerance,
        }
    }

    /// Records the commit index. Returns that of `lag_ms` ago, or the first sample of a younger term.
    fn sample_commit(&mut self, index: u64, lag_ms: u64, now_ms: u64) -> u64 {
        let at_ms = now_ms;
        self.commits.push_back(CommitSample { at_ms, index });
        let is_old = |sample: &CommitSample| sample.at_ms + lag_ms <= now_ms;
        while self.commits.get(1).is_some_and(is_old) {
            self.commits.pop_front();
        }
        self.commits.front().map_or(index, |oldest| oldest.index)
    }
}

impl Leadership {
    fn of<P: Payload>(replica: &Replica<P>) -> Self {
        Self {
            term: replica.node().current_term().get(),
            leader: replica.node().leader_id().map(NodeId::get),
        }
    }
}

impl Outcome {
    fn unknown(reason: &str) -> Self {
        Self {
            tolerance: FaultTolerance::unknown(reason),
            is_lagging: false,
        }
    }
}

fn witness_in_use<P: Payload>(replica: &Replica<P>) -> Option<u64> {
    replica.problems().find_map(|problem| match problem {
        Problem::WitnessInUse { witness } => Some(witness.get()),
        _ => None,
    })
}

fn no_report(id: u64) -> FaultTolerance {
    FaultTolerance::unknown(format!("node {id} has not reported yet"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_follower_trusts_only_a_recent_result_for_its_own_process_and_term() {
        let mut tracker = ToleranceTracker::new(50_000 << 16);
        tracker.leadership = Leadership {
            term: 4,
            leader: Some(1),
        };
        let outcome = tracker.outcome_from_leader(2, 0);
        assert_eq!(
            (outcome.tolerance, outcome.is_lagging),
            (no_report(1), false)
        );
        for (echo, term, now_ms, expected) in [
            (50_100, 4, 1_600, (true, true)),
            (50_100, 4, 1_601, (false, true)),
            (49_999, 4, 200, (false, true)),
            (50_201, 4, 200, (false, true)),
            (50_100, 3, 200, (false, false)),
        ] {
            let tolerance = FaultTolerance {
                critical_members: Some(Vec::new()),
                reasons: Vec::new(),
            };
            let report = Report {
                echoes: [(2, echo)].into(),
                assessment: Some(Assessment {
                    term,
                    lagging: [2].into(),
                    tolerance,
                }),
                ..Report::default()
            };
            tracker.on_report(NodeId::new(1), &report.encode()[2..], now_ms);
            let outcome = tracker.outcome_from_leader(2, now_ms);
            let survives = outcome.tolerance.survives_any_loss();
            assert_eq!((survives, outcome.is_lagging), expected);
        }
    }

    #[test]
    fn an_entry_is_due_a_second_after_its_commit() {
        let mut tracker = ToleranceTracker::new(0);
        let samples = [(5, 0), (6, 200), (7, 1_199), (8, 1_200), (9, 9_000)];
        let due = samples.map(|(index, now_ms)| tracker.sample_commit(index, LAG_MS, now_ms));
        assert_eq!(due, [5, 5, 5, 6, 8]);
    }
}
