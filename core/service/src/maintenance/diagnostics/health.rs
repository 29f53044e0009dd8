//! [`Health`]: derives problems from timing and health reports: slow disks, stalls, lost links and replication lag.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use raftbare::replica::{Payload, Problem, Replica, Trouble};
use raftbare::{LogIndex, NodeId};

use super::health_report::HealthReport;
use super::leader_change::Cause;
use super::peers::Peers;
use super::stall_log::StallLog;

/// The troubles that a node detects in itself. Their order defines the bits in a health report, so it is a wire format.
const TROUBLES: [Trouble; 5] = [
    Trouble::STALLED_DISK,
    Trouble::SLOW_DISK,
    Trouble::PAUSED,
    Trouble::STARVED,
    Trouble::BUSY,
];

/// A trouble is still reported for this long after it has ended, so that a recurring trouble does not flap.
const HOLD_MS: u64 = 5_000;
const DISK_STALL_MS: u64 = 3_000;
const PROCESS_STALL_MS: u64 = 500;
/// Only some nodes hear a node that has just started or stopped. So a link must look lost for this long before it is
/// reported.
const LOST_MS: u64 = 2_000;
const LAG_MS: u64 = 5_000;

#[derive(Debug, Default)]
pub(super) struct Health {
    pub(super) problems: Vec<Problem>,
    /// The time since which each link looks lost, keyed by sender and receiver.
    lost: BTreeMap<(NodeId, NodeId), u64>,
    lag_targets: BTreeMap<NodeId, LagTarget>,
}

/// An earlier last index of the leader's log, which a follower has not reached yet.
#[derive(Debug, Clone, Copy)]
struct LagTarget {
    index: LogIndex,
    since_ms: u64,
    /// Whether the follower is late for this target, or was late for the previous target.
    lags: bool,
}

impl Health {
    /// Finds the problems of this node, and on the leader the problems of all members. Returns this node's health
    /// report.
    pub(super) fn evaluate<P: Payload>(
        &mut self,
        replica: &Replica<P>,
        stall_log: &StallLog,
        peers: &Peers,
    ) -> HealthReport {
        let (node, now_ms) = (replica.node(), stall_log.now_ms);
        let is_member = |&(id, _): &(NodeId, _)| node.config().contains(id);
        let mut all: Vec<_> = peers.reports(now_ms).filter(is_member).collect();
        self.track_lag(replica, all.iter().map(|&(id, _)| id), now_ms);
        let lagging = self.lag_targets.iter().filter(|(_, target)| target.lags);
        let own = HealthReport {
            troubles: troubles_in(stall_log),
            hears: peers
                .heard(node.leader_id(), now_ms)
                .map(NodeId::get)
                .collect(),
            lagging: lagging.map(|(id, _)| id.get()).collect(),
            ..HealthReport::default()
        };
        all.push((node.id(), &own));
        let voters = all
            .iter()
            .filter(|(id, _)| node.config().voters.contains(id));
        self.track_links(&voters.copied().collect::<Vec<_>>(), replica, now_ms);

        let concerns = |id| id == node.id() || node.role().is_leader();
        let leader = all.iter().find(|(id, _)| Some(*id) == node.leader_id());
        self.problems.clear();
        for &(node, report) in all.iter().filter(|(id, _)| concerns(*id)) {
            let bits = TROUBLES.into_iter().enumerate();
            let found = bits.filter(|(bit, _)| report.troubles >> bit & 1 == 1);
            let lag = leader.filter(|(_, leader)| leader.lagging.contains(&node.get()));
            let troubles = found
                .map(|(_, trouble)| trouble)
                .chain(lag.map(|_| Trouble::LAGGING));
            self.problems
                .extend(troubles.map(|trouble| Problem::Troubled { node, trouble }));
        }
        for (&(from, to), &since_ms) in &self.lost {
            if now_ms.saturating_sub(since_ms) >= LOST_MS && (concerns(from) || concerns(to)) {
                self.problems.push(Problem::LinkLost { from, to });
            }
        }
        own
    }

    /// Tracks the links between voters that look lost: the sender is known to send reports, but the receiver gets no
    /// report.
    fn track_links<P: Payload>(
        &mut self,
        reports: &[(NodeId, &HealthReport)],
        replica: &Replica<P>,
        now_ms: u64,
    ) {
        let (node, before) = (replica.node(), core::mem::take(&mut self.lost));
        let sends = |id: NodeId| {
            id == node.id()
                || reports
                    .iter()
                    .any(|(_, report)| report.hears.contains(&id.get()))
        };
        for &from in node.config().voters.iter().filter(|id| sends(**id)) {
            for &(to, report) in reports {
                if from != to && !report.hears.contains(&from.get()) {
                    let since_ms = before.get(&(from, to)).copied().unwrap_or(now_ms);
                    self.lost.insert((from, to), since_ms);
                }
            }
        }
    }

    /// On the leader, measures how long each running follower takes to replicate the entries that it lacks.
    fn track_lag<P: Payload>(
        &mut self,
        replica: &Replica<P>,
        running: impl Iterator<Item = NodeId>,
        now_ms: u64,
    ) {
        let (node, before) = (replica.node(), core::mem::take(&mut self.lag_targets));
        let last = node.log().last_position().index;
        // Another problem already explains why these followers accept no entries.
        let is_excused = |id| {
            node.has_lost_tail(id)
                || replica
                    .problems()
                    .any(|problem| problem == Problem::MemberSilent(id))
        };
        for id in running {
            let Some(has) = node
                .match_index(id)
                .filter(|it| *it < last && !is_excused(id))
            else {
                continue;
            };
            let old = before.get(&id).copied();
            let is_late = old.is_some_and(|it| now_ms.saturating_sub(it.since_ms) >= LAG_MS);
            let target = match old.filter(|it| has < it.index) {
                Some(open) => LagTarget {
                    lags: open.lags || is_late,
                    ..open
                },
                None => LagTarget {
                    index: last,
                    since_ms: now_ms,
                    lags: is_late,
                },
            };
            self.lag_targets.insert(id, target);
        }
    }
}

/// Returns the troubles of this node as a bit set.
fn troubles_in(stall_log: &StallLog) -> u32 {
    let disk = match stall_log.writing_ms() >= DISK_STALL_MS {
        true => Some(Trouble::STALLED_DISK),
        false => (stall_log.slow_batch_ms(HOLD_MS) > 0).then_some(Trouble::SLOW_DISK),
    };
    let stall = match stall_log.longest_stall(HOLD_MS) {
        (..PROCESS_STALL_MS, _) => None,
        (_, Cause::Starvation) => Some(Trouble::STARVED),
        (_, Cause::Busy) => Some(Trouble::BUSY),
        _ => Some(Trouble::PAUSED),
    };
    let has = |it: &Trouble| [disk, stall].contains(&Some(*it));
    (TROUBLES.iter().rev()).fold(0, |bits, it| bits << 1 | u32::from(has(it)))
}
