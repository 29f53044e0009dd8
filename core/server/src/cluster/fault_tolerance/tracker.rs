//! [`ToleranceTracker`]: exchanges reports with the other servers, and keeps this node's result current.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::hash::{BuildHasher as _, RandomState};

use raftbare::NodeId;
use raftbare::replica::{Problem, Replica};
use raftbare_service::engine::Diagnostics;

use super::FaultTolerance;
use super::quorums::Evidence;
use super::report::{Assessment, Report};
use crate::cluster::witness_links::WitnessLinks;
use crate::storage::disk::Payload;

const INTERVAL_MS: u64 = 200;
/// A report counts while its echo is at most this old.
const FRESH_MS: u64 = 1_500;
/// Longer than [`Diagnostics::hears`] remembers a peer, so that a crashed server is not taken for an older release.
const FORGET_MS: u64 = 5_000;
/// A server lags if it lacks an entry that was committed this long ago.
const LAG_MS: u64 = 1_000;

pub(crate) struct ToleranceTracker {
    /// The timestamp at the node's time 0.
    epoch: u64,
    next_step_ms: u64,
    /// The term and the leader at the last step.
    leadership: (u64, Option<NodeId>),
    /// The last report of each server, with its arrival time.
    reports: BTreeMap<u64, (u64, Report)>,
    /// Samples of the time and the commit index of this leader, oldest first.
    commits: VecDeque<(u64, u64)>,
    tolerance: FaultTolerance,
    is_lagging: bool,
}

impl ToleranceTracker {
    pub(crate) fn new() -> Self {
        Self {
            epoch: RandomState::new().hash_one(()) >> 16,
            next_step_ms: 0,
            leadership: (0, None),
            reports: BTreeMap::new(),
            commits: VecDeque::new(),
            tolerance: FaultTolerance::unknown("this node is starting"),
            is_lagging: false,
        }
    }

    /// Call this with each frame from a peer.
    pub(crate) fn on_frame(&mut self, from: NodeId, bytes: &[u8], now_ms: u64) {
        if let Some(report) = Report::decode(bytes) {
            self.reports.insert(from.get(), (now_ms, report));
        }
    }

    pub(crate) fn is_due(&self, replica: &Replica<Payload>, now_ms: u64) -> bool {
        now_ms >= self.next_step_ms || self.leadership != leadership(replica)
    }

    /// Updates the result, and returns the report for the other servers. See [`Report::applied`].
    pub(crate) fn step(
        &mut self,
        replica: &Replica<Payload>,
        (applied, lacks_store): (Option<u64>, bool),
        (witnesses, diagnostics): (&WitnessLinks, &Diagnostics),
        now_ms: u64,
    ) -> Vec<u8> {
        self.next_step_ms = now_ms + INTERVAL_MS;
        if std::mem::replace(&mut self.leadership, leadership(replica)) != self.leadership {
            self.commits.clear();
        }
        self.reports.retain(|_, it| now_ms <= it.0 + FORGET_MS);
        let id = replica.node().id().get();
        let mut own = Report {
            timestamp: self.epoch + now_ms,
            echoes: self
                .reports
                .iter()
                .map(|(id, it)| (*id, it.1.timestamp))
                .collect(),
            servers: self.fresh_reports(id, now_ms).map(|it| it.0).collect(),
            witnesses: witnesses.answering().collect(),
            applied,
            lacks_store,
            assessment: None,
        };
        if replica.node().role().is_leader() {
            let assessment = self.assess(replica, &own, diagnostics, now_ms);
            (self.tolerance, self.is_lagging) = (assessment.tolerance.clone(), false);
            own.assessment = Some(assessment);
        } else {
            (self.tolerance, self.is_lagging) = self.ask_leader(id, now_ms);
        }
        own.encode()
    }

    /// Returns the fault tolerance, and whether this node lags.
    pub(crate) fn result(&self) -> (&FaultTolerance, bool) {
        (&self.tolerance, self.is_lagging)
    }

    fn fresh_reports(&self, own: u64, now_ms: u64) -> impl Iterator<Item = (u64, &Report)> {
        let recent = self.epoch + now_ms.saturating_sub(FRESH_MS)..=self.epoch + now_ms;
        let reports = self.reports.iter().map(|(id, it)| (*id, &it.1));
        reports.filter(move |it| {
            it.1.echoes
                .get(&own)
                .is_some_and(|echo| recent.contains(echo))
        })
    }

    /// Returns the leader's result, and whether this follower lags.
    fn ask_leader(&self, own: u64, now_ms: u64) -> (FaultTolerance, bool) {
        let (term, Some(leader)) = self.leadership else {
            return (FaultTolerance::unknown("no leader is known"), false);
        };
        let report = self.reports.get(&leader.get());
        let assessment = report.and_then(|it| it.1.assessment.as_ref());
        let assessment = assessment.filter(|it| it.term == term);
        let is_fresh = self
            .fresh_reports(own, now_ms)
            .any(|it| it.0 == leader.get());
        let tolerance = match assessment {
            Some(it) if is_fresh => it.tolerance.clone(),
            _ if report.is_none() => no_report(leader),
            _ => FaultTolerance::unknown("the leader's last report is outdated"),
        };
        // A late report counts here, because the link that delays the log also delays the reports.
        (
            tolerance,
            assessment.is_some_and(|it| it.lagging.contains(&own)),
        )
    }

    fn assess(
        &mut self,
        replica: &Replica<Payload>,
        own: &Report,
        diagnostics: &Diagnostics,
        now_ms: u64,
    ) -> Assessment {
        let node = replica.node();
        let (leader, term, config) = (node.id().get(), node.current_term().get(), node.config());
        if !has_committed_in_term(node) {
            return Assessment {
                term,
                lagging: BTreeSet::new(),
                tolerance: FaultTolerance::unknown("the new leader has not committed yet"),
            };
        }
        let due = self.sample_commit(node.commit_index().get(), now_ms);
        let lags = |&id: &NodeId| {
            node.has_lost_tail(id) || node.match_index(id).is_none_or(|it| it.get() < due)
        };
        let mut lagging: BTreeSet<_> = replica.servers().filter(lags).map(NodeId::get).collect();
        lagging.extend((node.durable_index().get() < due).then_some(leader));
        let evidence = Evidence {
            leader,
            configs: [&config.voters, &config.new_voters]
                .map(|it| it.iter().map(|id| id.get()).collect()),
            reports: self
                .fresh_reports(leader, now_ms)
                .chain([(leader, own)])
                .collect(),
            due,
            lagging: &lagging,
            witness_in_use: replica.problems().find_map(|it| match it {
                Problem::WitnessInUse { witness } => Some(witness.get()),
                _ => None,
            }),
        };
        let is_older =
            |id: &NodeId| diagnostics.hears(*id) && !self.reports.contains_key(&id.get());
        let older = replica.servers().find(is_older);
        let unknown = |id| match config.voters.contains(&id) {
            true => no_report(id),
            false => FaultTolerance::unknown(format!("node {id} is still joining")),
        };
        Assessment {
            term,
            tolerance: older.map_or_else(|| evidence.assess(), unknown),
            lagging,
        }
    }

    /// Records the commit index. Returns that of [`LAG_MS`] ago, or the first sample of a younger term.
    fn sample_commit(&mut self, index: u64, now_ms: u64) -> u64 {
        self.commits.push_back((now_ms, index));
        while self
            .commits
            .get(1)
            .is_some_and(|it| it.0 + LAG_MS <= now_ms)
        {
            self.commits.pop_front();
        }
        self.commits[0].1
    }
}

/// Returns whether the node knows that an entry of its current term is committed.
pub(crate) fn has_committed_in_term(node: &raftbare::Node) -> bool {
    node.log().entries().contains(raftbare::LogPosition {
        term: node.current_term(),
        index: node.commit_index(),
    })
}

fn leadership(replica: &Replica<Payload>) -> (u64, Option<NodeId>) {
    (
        replica.node().current_term().get(),
        replica.node().leader_id(),
    )
}

fn no_report(id: NodeId) -> FaultTolerance {
    FaultTolerance::unknown(format!(
        "node {id} has not reported yet, or runs a release or a format before raftbare 0.1.5"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_follower_trusts_only_a_recent_result_for_its_own_process_and_term() {
        let (mut tracker, leader) = (ToleranceTracker::new(), NodeId::new(1));
        (tracker.epoch, tracker.leadership) = (50_000, (4, Some(leader)));
        assert_eq!(tracker.ask_leader(2, 0), (no_report(leader), false));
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
            tracker.on_frame(leader, &report.encode()[2..], now_ms);
            let (tolerance, lags) = tracker.ask_leader(2, now_ms);
            assert_eq!((tolerance.survives_any_loss(), lags), expected);
        }
    }

    #[test]
    fn an_entry_is_due_a_second_after_its_commit() {
        let mut tracker = ToleranceTracker::new();
        let samples = [(5, 0), (6, 200), (7, 1_199), (8, 1_200), (9, 9_000)];
        let due = samples.map(|(index, now_ms)| tracker.sample_commit(index, now_ms));
        assert_eq!(due, [5, 5, 5, 6, 8]);
    }
}
