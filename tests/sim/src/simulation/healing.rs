//! Ends all faults, and checks convergence.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::ToString;
use alloc::vec::Vec;

use raftbare::{LogIndex, Node, NodeId};

use super::Simulation;
use super::machine::Machine;
use crate::integration::Integration;
use crate::options::Options;
use crate::violation::{Verdict, Violation};

/// The property that a cluster violates if it makes no progress.
pub(super) const LIVENESS: &str = "Liveness";

impl<I: Integration> Simulation<I> {
    /// Ends all faults: repairs links, restarts servers, and loses no more messages. Clients continue.
    pub fn heal(&mut self) -> Verdict {
        self.stop_new_faults();
        self.majority = None;
        self.network.heal();
        self.ids()
            .into_iter()
            .try_for_each(|id| self.heal_server(id))
    }

    /// Lets no further fault begin. Clients continue.
    pub(super) fn stop_new_faults(&mut self) {
        self.options = Options::calm(self.options.servers, self.options.voters);
        self.perturbations = None;
        self.targeting = None;
        self.schedule_next_client();
    }

    /// Ends the faults of one server, and restarts it if it is down.
    pub(super) fn heal_server(&mut self, id: NodeId) -> Verdict {
        let machine = &mut self.machines[Self::index_of(id)];
        machine.clock_rate = Machine::NOMINAL_CLOCK_RATE;
        machine.paused_until = self.now;
        machine.slow_disk_until = self.now;
        machine.resets_until = self.now;
        machine.timer_held_until = self.now;
        machine.busy_until = self.now;
        self.server_mut(id).calm_down();
        self.restart(id)?;
        self.drain(id, usize::MAX)
    }

    /// Like [`heal`](Self::heal), but one server stays connected to only one other server, the bridge. Whether that server
    /// continues to campaign or to lead, the cluster must commit new commands.
    ///
    /// Returns whether there are suitable servers: a voter that the majority does not need, and another member.
    pub fn heal_around_one(&mut self) -> Result<bool, Violation> {
        self.heal()?;
        let voters = self.ids();
        let chosen = voters
            .iter()
            .flat_map(|&absent| voters.iter().map(move |&bridge| (absent, bridge)));
        let mut chosen = chosen.filter(|&(absent, bridge)| {
            absent != bridge && self.has_quorum_without(absent, bridge)
        });
        let Some((absent, bridge)) = chosen.next() else {
            return Ok(false);
        };
        for &other in voters.iter().filter(|&&id| id != absent && id != bridge) {
            self.network.cut(absent, other);
            self.network.cut(other, absent);
        }
        Ok(true)
    }

    /// Whether every configuration that is in force somewhere has its majorities without `absent`, and counts
    /// `absent` and `bridge` among its voters.
    fn has_quorum_without(&self, absent: NodeId, bridge: NodeId) -> bool {
        let mut configs = self.nodes().flat_map(|node| {
            let committed = node.log().get_position_and_config(node.commit_index());
            committed
                .map(|(_, config)| config)
                .into_iter()
                .chain([node.config()])
        });
        let has_majority = |voters: &BTreeSet<NodeId>| {
            let present = voters.iter().filter(|&&id| id != absent).count();
            voters.is_empty() || present > voters.len() / 2
        };
        configs.all(|config| {
            let has_both =
                |voters: &BTreeSet<NodeId>| voters.contains(&absent) && voters.contains(&bridge);
            // A server that has not joined the cluster has no configuration.
            let is_empty = config.unique_nodes().next().is_none();
            is_empty
                || (has_majority(&config.voters)
                    && has_majority(&config.new_voters)
                    && has_both(&config.voters))
        })
    }

    /// Runs a complete simulation: `steps` events with faults, then [`heal`](Self::heal). The cluster must converge within
    /// the allowed time.
    pub fn run_and_heal(&mut self, steps: u64) -> Verdict {
        self.run(steps)?;
        self.heal()?;
        self.run_until_live(Options::LIVE_WITHIN_US)
    }

    /// Runs until a new command is committed. Fails if that takes longer than `limit_us`.
    pub fn run_until_commit(&mut self, limit_us: u64) -> Verdict {
        let goal = self.commit_goal();
        self.run_until(limit_us, |this| this.checker.commit_index() >= goal)
    }

    /// Checks liveness: runs until a leader has committed a new command, and all its members have applied its whole log.
    /// Call this after [`heal`](Self::heal). Fails if that takes longer than `limit_us` plus the time that lagging servers
    /// need to catch up.
    pub fn run_until_live(&mut self, limit_us: u64) -> Verdict {
        let goal = self.commit_goal();
        let catch_up_us = self.max_lag().saturating_mul(I::CATCH_UP_US);
        self.run_until(limit_us.saturating_add(catch_up_us), |this| {
            if this.checker.commit_index() >= goal {
                // Stop the clients, so that the log stops growing and all members can reach its end.
                this.options.client_every_us = 0;
            }
            this.options.client_every_us == 0 && this.has_converged()
        })
    }

    /// Returns the number of entries by which the shortest log lags behind the longest.
    pub(super) fn max_lag(&self) -> u64 {
        let ends = || {
            self.nodes()
                .map(|node| node.log().last_position().index.get())
        };
        let longest = ends().max().unwrap_or(0);
        longest.saturating_sub(ends().min().unwrap_or(0))
    }

    /// Returns an index beyond those that can have been committed unnoticed: the `Term` entry of a new leader, and a
    /// command.
    fn commit_goal(&self) -> LogIndex {
        self.checker.commit_index() + LogIndex::new(2)
    }

    pub(super) fn run_until(
        &mut self,
        limit_us: u64,
        mut is_done: impl FnMut(&mut Self) -> bool,
    ) -> Verdict {
        let end = self.now + limit_us;
        while self.now < end && !self.events.is_empty() {
            self.step()?;
            if is_done(self) {
                return Ok(());
            }
        }
        let nodes = self
            .servers
            .iter()
            .map(|server| server.node().map(Node::to_string));
        let nodes: Vec<_> = nodes.collect();
        Err(Violation {
            property: LIVENESS,
            detail: format!("no convergence after {limit_us} us: {nodes:#?}"),
        })
    }

    /// Whether one leader's log is committed and applied on all members.
    fn has_converged(&self) -> bool {
        let Some(leader) = self
            .nodes()
            .filter(|node| node.role().is_leader())
            .max_by_key(|node| node.current_term())
        else {
            return false;
        };
        let last = leader.log().last_position();
        let members = self
            .ids()
            .into_iter()
            .filter(|&id| leader.config().contains(id));
        let mut states = members.map(|id| self.servers[Self::index_of(id)].state());
        let Some(first) = states.next() else {
            return false;
        };
        first.applied == last.index
            && states.all(|state| state == first)
            && !leader.config().is_joint_consensus()
    }
}
