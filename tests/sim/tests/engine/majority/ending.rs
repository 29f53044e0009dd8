//! The check for progress of engines: a write must succeed at each node of a bare majority, while all other faults last.

use std::collections::BTreeSet;

use raftbare::codec::{Limits, decode_envelope};
use raftbare::replica::Replica;
use raftbare::{ClusterConfig, LogEntry, Message, Node, NodeId};
use raftbare_sim::progress::{
    Exception, bare_majority, configs_after, is_majority, open_configs, with_newest_log,
};
use raftbare_sim::service::cluster::{Thread, WITNESS};

use super::search::Outcome;
use super::site::{MAX_HEALTHY_DISK_MS, Site};

/// Election timeouts can have doubled three times, and a stale leader of servers steps down only after 3 s.
const LIMIT_MS: u64 = 30_000;

impl Site {
    /// Chooses a bare majority for [`check`](Self::check). In half of the runs, the other nodes fail altogether.
    pub(crate) fn check_random_majority(&mut self) -> Outcome {
        let configs = self.open_configs();
        let drawn = [(); 2].map(|()| bare_majority(&configs, &mut self.cluster.random));
        // A restart clears what a node has half done, so nodes that run are the harder case.
        let restarts = |ids: &BTreeSet<NodeId>| {
            ids.iter()
                .filter(|id| id.get() != WITNESS && self.node(id.get()).is_none())
                .count()
        };
        let majority = drawn.into_iter().min_by_key(restarts).unwrap();
        let majority = Vec::from_iter(majority.into_iter().map(NodeId::get));
        if self.cluster.random.chance(500) {
            self.switch_off_others(&majority);
        }
        self.check(&majority)
    }

    /// Heals these nodes, and waits for a write at each. After an exception, it ends that condition and waits again.
    pub(crate) fn check(&mut self, majority: &[u64]) -> Outcome {
        self.heal(majority);
        if self.writes_at(majority) {
            return Ok(None);
        }
        match self.find_exception(majority) {
            Some(
                exception @ (Exception::LeaderOutsideMajority | Exception::WritesOutpaceSnapshot),
            ) => {
                self.switch_off_others(majority);
                self.check(majority).map(|_| Some(exception))
            }
            Some(exception @ Exception::MembershipChanged) => {
                self.check_random_majority().map(|_| Some(exception))
            }
            Some(exception @ (Exception::WitnessIsAhead | Exception::GrantHolderIsBehind)) => {
                let all = self.ids();
                self.heal(&all);
                let is_cured = self.writes_at(&all);
                is_cured
                    .then_some(Some(exception))
                    .ok_or_else(|| self.describe(&all))
            }
            Some(exception) => Ok(Some(exception)),
            None => Err(self.describe(majority)),
        }
    }

    fn switch_off_others(&mut self, majority: &[u64]) {
        let others = self.ids().into_iter().filter(|id| !majority.contains(id));
        others.for_each(|id| self.cluster.crash(id));
    }

    /// Returns whether a new write succeeds and is applied at each of these nodes that stays a member.
    fn writes_at(&mut self, majority: &[u64]) -> bool {
        let (began_ms, old_commit) = (self.cluster.now_ms, self.commit_index.get());
        self.pass_until(LIMIT_MS, |site| {
            let Some(leader) = site.cluster.leader().and_then(|id| site.node(id)) else {
                return false;
            };
            let is_asked = |id| majority.contains(&id) && leader.config().contains(NodeId::new(id));
            let mut asked = site.cluster.processes().filter(|(id, _)| is_asked(*id));
            site.commit_index.get() > old_commit
                && asked.all(|(id, process)| {
                    site.has_written_since(id, began_ms) && process.engine.applied() > old_commit
                })
        })
    }

    /// Returns the configurations that can still decide a commit, from memory, disks and links.
    fn open_configs(&self) -> Vec<ClusterConfig> {
        let mut logs = Vec::new();
        for (&id, host) in &self.cluster.hosts {
            let options = host.config.options.driver.replica.clone();
            let start = host.disk.stored().fitting_start();
            let stored =
                Replica::restart(NodeId::new(id), options, host.disk.stored(), start).unwrap();
            logs.push(stored.node().log().clone());
            logs.extend(self.node(id).map(|node| node.log().clone()));
        }
        let mut configs = open_configs(&logs, self.commit_index);
        for packet in &self.cluster.network.packets {
            if let Ok((Message::AppendEntriesCall { entries, .. }, _)) =
                decode_envelope(&packet.bytes, &Limits::default())
            {
                configs.extend(configs_after(&entries, self.commit_index));
            }
        }
        configs
    }

    fn find_exception(&self, majority: &[u64]) -> Option<Exception> {
        let ids = majority.iter().copied().map(NodeId::new);
        if !is_majority(&ids.collect(), &self.open_configs()) {
            return Some(Exception::MembershipChanged);
        }
        let healed = Vec::from_iter(majority.iter().filter_map(|&id| self.node(id)));
        let leader = self.cluster.leader();
        let is_followed = |leader: u64| {
            let has_witness =
                majority.contains(&WITNESS) && self.cluster.board.record().vote == Some(leader);
            has_witness
                || healed
                    .iter()
                    .any(|node| node.leader_id() == Some(NodeId::new(leader)))
        };
        if leader.is_some_and(|id| {
            !majority.contains(&id) && is_followed(id) && self.has_fault(id, majority)
        }) {
            return Some(Exception::LeaderOutsideMajority);
        }
        if self.do_writes_outpace_snapshot(majority, &healed) {
            return Some(Exception::WritesOutpaceSnapshot);
        }
        if healed.iter().any(|node| self.is_log_above_limit(node)) {
            return Some(Exception::LogAboveLimit);
        }
        let is_refused = majority.contains(&WITNESS)
            && !leader.is_some_and(|id| majority.contains(&id))
            && with_newest_log(&healed).all(|node| self.is_witness_ahead_of(node));
        let exception = if healed.iter().all(|node| self.is_witness_ahead_of(node)) {
            Exception::WitnessIsAhead
        } else {
            Exception::GrantHolderIsBehind
        };
        is_refused.then_some(exception)
    }

    /// A write succeeds even at a node that lags, because the leader answers it.
    fn do_writes_outpace_snapshot(&self, majority: &[u64], healed: &[&Node]) -> bool {
        let Some(leader) = self.cluster.leader().and_then(|id| self.node(id)) else {
            return false;
        };
        let has_witness = self.cluster.config.has_witness && self.cluster.board.is_up();
        let mut running = self
            .cluster
            .processes()
            .map(|(id, _)| id)
            .chain(has_witness.then_some(WITNESS));
        let is_outpaced = |node: &&Node| {
            node.log().last_position().index < leader.log_start().index
                && self.has_written_since(node.id().get(), self.cluster.now_ms - LIMIT_MS / 2)
        };
        running.any(|id| !majority.contains(&id)) && healed.iter().any(is_outpaced)
    }

    /// Returns whether a node is slow, or lacks a link to or from a node of the majority.
    fn has_fault(&self, id: u64, majority: &[u64]) -> bool {
        let cuts = &self.cluster.network.cuts;
        let is_cut = |&peer: &u64| cuts.contains(&(id, peer)) || cuts.contains(&(peer, id));
        let process = self.cluster.running(id);
        majority.iter().any(is_cut)
            || self.cluster.hosts[&id].config.disk_ms > MAX_HEALTHY_DISK_MS
            || process.is_some_and(|process| !matches!(process.thread, Thread::Runs))
    }

    fn is_log_above_limit(&self, node: &Node) -> bool {
        let options = &self.cluster.hosts[&node.id().get()].config.options;
        let commands = node
            .log()
            .entries()
            .iter()
            .filter(|entry| *entry == LogEntry::Command);
        commands.count() as u64 > options.driver.replica.max_log
    }

    fn is_witness_ahead_of(&self, node: &Node) -> bool {
        let (record, end) = (self.cluster.board.record(), node.log().last_position());
        let (term, index) = record.last;
        let is_granted_to_other = record.alone.is_some_and(|id| id != node.id().get());
        let index = if is_granted_to_other { u64::MAX } else { index };
        (end.term.get(), end.index.get()) < (term, index)
    }

    fn describe(&self, majority: &[u64]) -> String {
        let since_ms = self.cluster.now_ms - LIMIT_MS;
        let nodes = self.cluster.processes().map(|(id, process)| {
            let (node, problems) = (process.engine.replica().node(), process.problems());
            let writes = self.has_written_since(id, since_ms);
            format!(
                "{node}; {:?}; writes: {writes}; {problems:?}",
                process.thread
            )
        });
        let (nodes, cuts) = (Vec::from_iter(nodes), &self.cluster.network.cuts);
        format!("not each of {majority:?} can write. Cut links: {cuts:?}. {nodes:#?}")
    }
}
