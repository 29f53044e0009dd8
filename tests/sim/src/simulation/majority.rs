//! The check for progress: a bare majority must commit, without help, while all other faults last.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::vec::Vec;
use core::cmp::Reverse;

use raftbare::{ClusterConfig, Log, LogIndex, Message, Node, NodeId};

use super::healing::LIVENESS;
use super::{Event, Simulation};
use crate::integration::{Content, Integration};
use crate::options::Options;
use crate::progress::{Exception, bare_majority, configs_after, open_configs, with_newest_log};
use crate::violation::Verdict;

/// The healed servers.
#[derive(Debug, Clone)]
pub(super) struct Majority {
    ids: BTreeSet<NodeId>,
    /// The faults that remain on the links of all other servers.
    frozen: Options,
    /// Whether another server, which has a fault, has led in the second half of the allowed time.
    was_led_from_outside: bool,
    /// The commit index at the beginning of that half.
    half_time_commit: Option<LogIndex>,
    exception: Option<Exception>,
}

impl<I: Integration> Simulation<I> {
    /// Heals a random bare majority and its links, and freezes all other faults until [`heal`](Self::heal). In half of the
    /// runs, the other servers fail altogether. No option changes.
    ///
    /// Fails unless each server of that majority applies a new command within `limit_us`, plus the time to catch up.
    /// The other servers can prevent that, by leading or campaigning while they are partly connected, or by committing
    /// faster than a follower receives a snapshot. The majority then gets the same time without them.
    pub fn check_majority_commits(&mut self, limit_us: u64) -> Verdict {
        self.heal_majority()?;
        if self.random.chance(500) {
            self.crash_others()?;
        }
        let verdict = self.run_until_majority_commits(limit_us);
        if !verdict
            .as_ref()
            .is_err_and(|violation| violation.property == LIVENESS)
        {
            return verdict;
        }
        let exception = self.find_exception();
        if let Some(majority) = &mut self.majority {
            majority.exception = exception;
        }
        match exception {
            None => verdict,
            Some(
                Exception::LeaderOutsideMajority
                | Exception::DisruptiveNode
                | Exception::WritesOutpaceSnapshot,
            ) => {
                self.crash_others()?;
                self.run_until_majority_commits(limit_us)
            }
            Some(_) => Ok(()),
        }
    }

    /// Returns the exception that [`check_majority_commits`](Self::check_majority_commits) has needed.
    #[doc(hidden)]
    #[must_use]
    pub fn exception(&self) -> Option<Exception> {
        self.majority.as_ref()?.exception
    }

    /// Returns the options that determine the faults of a link.
    pub(super) fn faults_of_link(&self, from: NodeId, to: NodeId) -> &Options {
        match &self.majority {
            Some(majority) if self.is_outside(from) || self.is_outside(to) => &majority.frozen,
            _ => &self.options,
        }
    }

    /// Returns whether a crash of this server is final. A reset loop continues instead.
    pub(super) fn stays_down(&self, id: NodeId) -> bool {
        self.is_outside(id) && self.machines[Self::index_of(id)].resets_until <= self.now
    }

    fn is_outside(&self, id: NodeId) -> bool {
        self.majority
            .as_ref()
            .is_some_and(|majority| !majority.ids.contains(&id))
    }

    fn heal_majority(&mut self) -> Verdict {
        let mut ids = bare_majority(&self.open_configs(), &mut self.random);
        if self.checker.commit_index() == LogIndex::ZERO {
            // There is no cluster yet. Only the server that creates it can be relied on to know the voters.
            ids.insert(NodeId::new(1));
        }
        self.network.heal_among(&ids);
        self.majority = Some(Majority {
            ids,
            frozen: self.options.clone(),
            was_led_from_outside: false,
            half_time_commit: None,
            exception: None,
        });
        self.stop_new_faults();
        for id in self.ids() {
            if self.is_outside(id) {
                self.freeze_faults(id);
            } else {
                self.heal_server(id)?;
            }
        }
        Ok(())
    }

    /// Returns the configurations that can still decide a commit, from memory, disks and links.
    fn open_configs(&self) -> Vec<ClusterConfig> {
        let stored = self.servers.iter().map(I::durable).map(|durable| {
            Log::new(
                durable.snapshot_config.into_owned(),
                durable.entries.into_owned(),
            )
        });
        let logs = Vec::from_iter(self.nodes().map(|node| node.log().clone()).chain(stored));
        let commit_index = self.checker.commit_index();
        let mut configs = open_configs(&logs, commit_index);
        for Reverse(scheduled) in &self.events {
            if let Event::Arrival { packet, .. } = &scheduled.event
                && let Content::Message(message) = I::content(packet)
                && let Message::AppendEntriesCall { entries, .. } = &*message
            {
                configs.extend(configs_after(entries, commit_index));
            }
        }
        if commit_index == LogIndex::ZERO {
            let mut first = ClusterConfig::new();
            first
                .voters
                .extend((1..=self.options.voters).map(NodeId::new));
            configs.push(first);
        }
        configs
    }

    fn freeze_faults(&mut self, id: NodeId) {
        let machine = &mut self.machines[Self::index_of(id)];
        for until in [&mut machine.slow_disk_until, &mut machine.resets_until] {
            if *until > self.now {
                *until = u64::MAX;
            }
        }
        // To the other servers, an endless pause is a partition.
        if machine.paused_until > self.now {
            for other in self.ids() {
                self.network.cut(id, other);
                self.network.cut(other, id);
            }
        }
    }

    fn crash_others(&mut self) -> Verdict {
        for id in self.ids() {
            if self.is_outside(id) {
                self.machines[Self::index_of(id)].resets_until = self.now;
                self.crash_server(id)?;
            }
        }
        Ok(())
    }

    fn run_until_majority_commits(&mut self, limit_us: u64) -> Verdict {
        self.proposed.clear();
        let limit_us = limit_us.saturating_add(self.max_lag().saturating_mul(I::CATCH_UP_US));
        let half_time = self.now + limit_us / 2;
        let mut goal = None;
        let verdict = self.run_until(limit_us, |this| {
            if this.now >= half_time {
                this.watch_second_half();
            }
            goal = goal.or_else(|| this.committed_proposal());
            goal.is_some_and(|index| this.has_majority_applied(index))
        });
        verdict.map_err(|mut violation| {
            let ids = self.ids().into_iter().filter(|&id| !self.is_outside(id));
            let ids = Vec::from_iter(ids.map(NodeId::get));
            violation.detail = format!("with only {ids:?} healed, {}", violation.detail);
            violation
        })
    }

    fn newest_leader(&self) -> Option<&Node> {
        let leaders = self.nodes().filter(|node| node.role().is_leader());
        leaders.max_by_key(|node| node.current_term())
    }

    /// Returns whether a server is slow, keeps restarting, or lacks a link to or from a healed server.
    fn has_fault(&self, id: NodeId) -> bool {
        let machine = &self.machines[Self::index_of(id)];
        let is_cut = |peer| !self.network.connects(id, peer) || !self.network.connects(peer, id);
        let mut healed = self
            .ids()
            .into_iter()
            .filter(|&peer| !self.is_outside(peer));
        machine.slow_disk_until > self.now || machine.resets_until > self.now || healed.any(is_cut)
    }

    fn watch_second_half(&mut self) {
        let follows_outsider = |node: &Node| {
            !self.is_outside(node.id())
                && node
                    .leader_id()
                    .is_some_and(|id| self.is_outside(id) && self.has_fault(id))
        };
        let is_led = self.nodes().any(follows_outsider);
        if let Some(majority) = &mut self.majority {
            majority.was_led_from_outside |= is_led;
            majority
                .half_time_commit
                .get_or_insert(self.checker.commit_index());
        }
    }

    fn committed_proposal(&self) -> Option<LogIndex> {
        let leader = self.newest_leader()?;
        let mut proposed = self.proposed.iter();
        let position =
            proposed.find(|&&position| leader.get_commit_status(position).is_committed())?;
        Some(position.index)
    }

    /// A server that a pending membership change has removed meanwhile does not count.
    fn has_majority_applied(&self, index: LogIndex) -> bool {
        self.newest_leader().is_some_and(|leader| {
            let mut healed = leader
                .config()
                .unique_nodes()
                .filter(|&id| !self.is_outside(id));
            healed.all(|id| self.servers[Self::index_of(id)].state().applied >= index)
        })
    }

    fn find_exception(&self) -> Option<Exception> {
        let majority = self.majority.as_ref()?;
        let healed = Vec::from_iter(self.nodes().filter(|node| !self.is_outside(node.id())));
        let is_gone = |id| self.stays_down(id) && self.servers[Self::index_of(id)].node().is_none();
        let has_others = self
            .ids()
            .into_iter()
            .any(|id| self.is_outside(id) && !is_gone(id));
        let has_leader = healed.iter().any(|node| node.role().is_leader());
        if !has_leader && with_newest_log(&healed).all(|node| node.options().never_leads) {
            return Some(Exception::WinnerNeverLeads);
        }
        if majority.was_led_from_outside {
            return Some(Exception::LeaderOutsideMajority);
        }
        let log_start = healed.iter().map(|node| node.log_start().index).max()?;
        let needs_snapshot = |node: &&Node| node.log().last_position().index < log_start;
        if has_others
            && majority.half_time_commit? < self.checker.commit_index()
            && healed.iter().any(needs_snapshot)
        {
            return Some(Exception::WritesOutpaceSnapshot);
        }
        let is_stable = self
            .nodes()
            .all(|node| node.options().stable_leadership.is_some());
        (!is_stable && has_others).then_some(Exception::DisruptiveNode)
    }
}
