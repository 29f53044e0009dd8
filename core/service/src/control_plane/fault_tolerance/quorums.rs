//! [`Evidence`]: what a leader knows about its voters, and which quorums remain after the loss of each.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::FaultTolerance;
use super::report::{Admission, Report};
use crate::witness::Storage;

#[derive(Debug)]
pub(super) struct Evidence<'a> {
    pub(super) leader: u64,
    /// The voters, and the new voters of a joint configuration.
    pub(super) configs: [BTreeSet<u64>; 2],
    /// The current reports, including the leader's own.
    pub(super) reports: BTreeMap<u64, &'a Report>,
    /// The commit index of a second ago.
    pub(super) due: u64,
    /// The servers that have not stored the log up to `due`.
    pub(super) lagging: &'a BTreeSet<u64>,
    /// A witness that commits depend on. At any moment, witnesses can then be ahead of all followers.
    pub(super) witness_in_use: Option<u64>,
}

impl Evidence<'_> {
    pub(super) fn assess(&self) -> FaultTolerance {
        let critical = self.critical(&[Storage::Healthy]);
        // Storage that was never probed makes the result unknown only if the result depends on it.
        let unprobed = self
            .voters()
            .find(|id| self.storage(*id) == Some(Storage::Unknown));
        if let Some(id) = unprobed
            && critical != self.critical(&[Storage::Healthy, Storage::Unknown])
        {
            return FaultTolerance::unknown(format!("witness {id} has not probed its storage yet"));
        }
        FaultTolerance {
            reasons: if critical.is_empty() {
                Vec::new()
            } else {
                self.reasons()
            },
            critical_members: Some(critical),
        }
    }

    fn voters(&self) -> impl Iterator<Item = u64> {
        self.configs[0].union(&self.configs[1]).copied()
    }

    /// A witness sends no reports, so a member is up if any server reaches it.
    fn is_up(&self, id: u64) -> bool {
        id == self.leader || self.reports.values().any(|it| it.reaches(id))
    }

    fn lacks_store(&self, id: u64) -> bool {
        self.reports.get(&id).is_some_and(|it| it.lacks_store)
    }

    /// Such a server still has its open links, but a member that restarts cannot connect to it again.
    fn is_refused(&self, id: u64) -> bool {
        let report = self.reports.get(&id);
        report.is_some_and(|it| it.admission != Admission::Accepted)
    }

    /// Returns the worst state that a server has heard from this witness.
    fn storage(&self, id: u64) -> Option<Storage> {
        let latencies = self.reports.values().filter_map(|it| it.witnesses.get(&id));
        latencies.copied().map(Storage::of).max()
    }

    /// Returns the critical members, if witnesses with `usable` storage count.
    fn critical(&self, usable: &[Storage]) -> Vec<u64> {
        let survives = |lost| self.voters().any(|id| self.can_lead(id, lost, usable));
        self.voters()
            .filter(|id| self.is_up(*id) && !survives(*id))
            .collect()
    }

    /// Returns whether `server` could lead and commit without `lost`.
    fn can_lead(&self, server: u64, lost: u64, usable: &[Storage]) -> bool {
        let Some(report) = self.reports.get(&server) else {
            return false;
        };
        // A witness that is in use can be ahead of every follower, and would then refuse its vote.
        let has_witnesses = server == self.leader || self.witness_in_use.is_none();
        let counts = |id: u64| {
            let is_fit = match self.storage(id) {
                Some(storage) => has_witnesses && usable.contains(&storage),
                None => {
                    !self.lagging.contains(&id) && !self.lacks_store(id) && !self.is_refused(id)
                }
            };
            is_fit && id != lost && (id == server || report.reaches(id))
        };
        let has_majority = |voters: &BTreeSet<u64>| {
            voters.is_empty() || 2 * voters.iter().filter(|id| counts(**id)).count() > voters.len()
        };
        // A server that cannot serve reports no applied index, and `None` is less than any index.
        counts(server) && report.applied >= Some(self.due) && self.configs.iter().all(has_majority)
    }

    fn reasons(&self) -> Vec<String> {
        let mut reasons = Vec::from_iter(self.voters().filter_map(|id| self.weakness(id)));
        for (from, report) in self
            .voters()
            .filter_map(|id| self.reports.get_key_value(&id))
        {
            let is_cut = |to: &u64| to != from && self.is_up(*to) && !report.reaches(*to);
            let cut = self.voters().filter(is_cut);
            reasons.extend(cut.map(|to| format!("node {from} does not reach node {to}")));
        }
        if self.configs.iter().any(|it| matches!(it.len(), 1 | 2)) {
            reasons.push("the cluster has fewer than three voters".into());
        }
        if reasons.is_empty() {
            reasons.push("no other server can lead".into());
        }
        reasons
    }

    fn weakness(&self, id: u64) -> Option<String> {
        let is_behind = |it: &&Report| it.applied < Some(self.due);
        let admission = self.reports.get(&id).map(|it| it.admission);
        let text = match self.storage(id) {
            _ if !self.is_up(id) => "is unavailable",
            Some(Storage::Failed) => "cannot write to its storage",
            Some(Storage::Slow) => "has slow storage",
            _ if self.witness_in_use == Some(id) => "is needed as a witness for each commit",
            _ if self.lacks_store(id) => "has lost its store",
            _ if admission == Some(Admission::InvalidTlsFiles) => "has invalid TLS files",
            _ if admission == Some(Admission::Refused) => "is refused by its peers",
            _ if self.lagging.contains(&id) => "lacks committed entries",
            _ if self.reports.get(&id).is_some_and(is_behind) => "has not applied the log",
            _ => return None,
        };
        Some(format!("node {id} {text}"))
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    #[derive(Debug, Clone, Copy, PartialEq)]
    enum Fault {
        Down(u64),
        Cut(u64, u64),
        Lags(u64),
        Halted(u64),
        Latency(Option<u64>),
        InUse,
        ChangesTo(&'static [u64]),
    }
    use Fault::*;

    /// The node ID of the witness. Node 1 leads.
    const W: u64 = 9;

    fn assess(voters: &[u64], faults: &[Fault]) -> FaultTolerance {
        let has = |fault| faults.contains(&fault);
        let (mut latency, mut new_voters) = (Some(0), &[][..]);
        for fault in faults {
            match *fault {
                Latency(ms) => latency = ms,
                ChangesTo(ids) => new_voters = ids,
                _ => {}
            }
        }
        let works = |a, b| {
            ![Down(a), Down(b), Cut(a, b), Cut(b, a)]
                .into_iter()
                .any(has)
        };
        // The servers that are not voters are learners.
        let report = |id| Report {
            servers: (1..W).filter(|to| works(id, *to)).collect(),
            witnesses: works(id, W).then_some((W, latency)).into_iter().collect(),
            applied: (!has(Halted(id))).then_some(7),
            ..Report::default()
        };
        let reports = Vec::from_iter((1..W).filter(|id| works(1, *id)).map(|id| (id, report(id))));
        let evidence = Evidence {
            leader: 1,
            configs: [voters, new_voters].map(|it| it.iter().copied().collect()),
            reports: reports.iter().map(|it| (it.0, &it.1)).collect(),
            due: 7,
            lagging: &(1..W).filter(|id| has(Lags(*id))).collect(),
            witness_in_use: has(InUse).then_some(W),
        };
        evidence.assess()
    }

    #[track_caller]
    fn check(voters: &[u64], faults: &[Fault], critical: &[u64], reason: &str) {
        let found = assess(voters, faults);
        assert_eq!(found.critical_members.as_deref(), Some(critical));
        assert!(found.to_string().contains(reason), "{found}");
    }

    #[test]
    fn servers_are_critical_if_no_quorum_remains() {
        let (three, five) = (&[1, 2, 3], &[1, 2, 3, 4, 5]);
        check(&[1], &[], &[1], "fewer than three");
        check(&[1, 2], &[], &[1, 2], "fewer than three");
        check(three, &[], &[], "any one");
        check(three, &[Down(3)], &[1, 2], "node 3 is unavailable");
        check(three, &[Lags(3)], &[1, 2], "node 3 lacks");
        check(three, &[Cut(2, 3)], &[1], "2 does not reach node 3");
        check(three, &[Cut(1, 3)], &[2], "1 does not reach node 3");
        check(three, &[Halted(3)], &[], "any one");
        check(three, &[Halted(2), Halted(3)], &[1], "not applied");
        check(three, &[ChangesTo(&[1, 2])], &[1, 2], "fewer than");
        check(&[1, 2, 3, 4], &[Down(4)], &[1, 2, 3], "1 or 2 or 3");
        check(five, &[Down(5)], &[], "any one");
        check(five, &[Down(5), Lags(2)], &[1, 3, 4], "node 2 lacks");
    }

    #[test]
    fn a_witness_counts_only_where_it_could_vote() {
        let pair = &[1, 2, W];
        check(pair, &[Latency(Some(300))], &[], "any one");
        check(pair, &[Latency(Some(301))], &[1, 2], "slow storage");
        check(pair, &[Latency(Some(u64::MAX))], &[1, 2], "cannot write");
        check(pair, &[Down(W)], &[1, 2], "node 9 is unavailable");
        check(pair, &[Cut(1, W)], &[2], "1 does not reach node 9");
        check(pair, &[Cut(2, W)], &[1], "2 does not reach node 9");
        check(pair, &[InUse], &[1], "for each commit");
        check(pair, &[InUse, Lags(2)], &[1, W], "node 2 lacks");
        check(pair, &[Halted(2)], &[1], "not applied");
        check(pair, &[Latency(None), Down(2)], &[1, W], "unavailable");
        assert_eq!(assess(pair, &[Latency(None)]).critical_members, None);
        check(&[1, 2, 3, 4, W], &[Latency(None)], &[], "any one");
    }
}
