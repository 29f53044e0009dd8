//! Publishes the [`Status`](crate::Status) after a turn.
//!
//! A write takes seven turns in a cluster of three, and changes nothing but indexes. So most turns publish only those. The
//! whole status is rebuilt when anything else is known to have changed, and otherwise once in each [`TICK_MS`].
//!
//! | Part of the status | Published |
//! |---|---|
//! | role, term, leader, indexes, members, versions, skipped commands | in the turn that changes it |
//! | a halted apply, this node's own divergence, the end of any problem | in that turn, too |
//! | other new problems, fault tolerance, leader changes | with the next tick. Even an idle node has a turn every 100 ms |

use std::time::Instant;

use raftbare::{ClusterConfig, Role};
use raftbare_service::StateMachine;
use tracing::info;

use super::Node;
use crate::Problem;
use crate::cluster::problem_table::{TOO_MANY_CLIENTS, TOO_MANY_SESSIONS};
use crate::cluster::status::Sources;
use crate::cluster::{duplicates, problems};

const TICK_MS: u64 = 20;
/// More sessions are a problem, because they take about a gigabyte. No session is refused.
const MANY_SESSIONS: usize = 2_000_000;

/// What the node remembers of the last rebuild of its status.
pub(super) struct LastRebuild {
    /// When the next rebuild is due, even if nothing is known to have changed.
    expires_ms: u64,
    /// Whether an address can have changed since.
    has_new_addresses: bool,
    /// The watchdog can overwrite the role in the status, so the log of changes needs its own copy.
    role: Role,
    term: u64,
    config: ClusterConfig,
}

impl LastRebuild {
    pub(super) fn new() -> Self {
        Self {
            expires_ms: 0,
            has_new_addresses: false,
            role: Role::Follower,
            term: 0,
            config: ClusterConfig::default(),
        }
    }

    /// Makes the next turn rebuild the status.
    pub(super) fn expire(&mut self) {
        self.expires_ms = 0;
    }

    pub(super) fn expire_addresses(&mut self) {
        self.has_new_addresses = true;
        self.expire();
    }
}

impl<M: StateMachine + Send> Node<M> {
    pub(super) fn publish(&mut self, now_ms: u64) {
        if self.address_book.update(&self.engine, &self.network.peers) {
            self.sync_witness_links();
            self.last_rebuild.expire_addresses();
        }
        // From here on, the watchdog adds no blockage. One that it has added is a problem, so the status is rebuilt without it.
        self.watchdog.on_turn();
        let is_rebuild_due = now_ms >= self.last_rebuild.expires_ms
            || self.last_rebuild.config != *self.engine.replica().node().config()
            || self.engine.stall().is_some()
            || self.control.consistency_check().diverged_at().is_some();
        if is_rebuild_due || !self.try_publish_indexes() {
            self.rebuild_status(now_ms);
        }
    }

    /// Publishes the indexes, unless more has changed. Subscribers must never see a new leader with the old problems.
    fn try_publish_indexes(&self) -> bool {
        let mut is_enough = false;
        self.status.send_if_modified(|status| {
            is_enough = status.problems.is_empty() && status.matches(&self.engine);
            is_enough && status.update_indexes(&self.engine)
        });
        is_enough
    }

    fn rebuild_status(&mut self, now_ms: u64) {
        self.bootstrap.update(self.engine.replica().node());
        let problems = self.collect_problems();
        let sources = Sources {
            control: &self.control,
            links: &self.network.links,
            witness_links: &self.witness_links,
            has_new_addresses: self.last_rebuild.has_new_addresses,
        };
        let mut new_version = None;
        // Do not log in here: a log that blocks would block all readers of the status.
        self.status.send_if_modified(|status| {
            let old_version = status.version;
            let has_changed = status.update(&self.engine, &sources, problems);
            new_version = Some(status.version).filter(|version| *version > old_version);
            has_changed
        });

        let node = self.engine.replica().node();
        let role = node.role();
        let term = node.current_term().get();
        let last = &mut self.last_rebuild;
        if (last.role, last.term) != (role, term) && (role.is_leader() || last.role.is_leader()) {
            info!(%role, term, "the role of this node has changed");
        }
        if let Some(version) = new_version {
            info!(version, "the cluster has finalized a version");
        }
        last.expires_ms = now_ms + TICK_MS;
        last.has_new_addresses = false;
        last.role = role;
        last.term = term;
        if last.config != *node.config() {
            last.config = node.config().clone();
        }
    }

    /// The order matters: a later source can replace a problem of an earlier source with a more specific one.
    fn collect_problems(&self) -> Vec<Problem> {
        let replica = self.engine.replica();
        let node = replica.node();
        let is_initial_member = self.bootstrap.initial_cluster().is_some();
        let mut problems = problems::of(replica, is_initial_member, &self.discovery_problems);
        self.bootstrap
            .add_problems(node, self.address_book.membership(), &mut problems);
        problems.extend(self.control.problems(&self.engine));
        self.witness_links.add_problems(replica, &mut problems);
        self.tls_watch.add_problems(node.id().get(), &mut problems);
        self.backend.add_problems(&self.engine, &mut problems);
        problems.extend(duplicates::problems(&self.network.peers));
        problems.extend(self.store_watch.problem(node.id()));
        if self.clients.has_refused(Instant::now()) {
            problems.push(Problem::Troubled {
                node: node.id(),
                trouble: TOO_MANY_CLIENTS,
            });
        }
        if self.engine.replicated().session_count() > MANY_SESSIONS {
            problems.push(Problem::Troubled {
                node: node.id(),
                trouble: TOO_MANY_SESSIONS,
            });
        }
        problems
    }

    /// Tells the witness links and the replica which members are witnesses.
    pub(super) fn sync_witness_links(&mut self) {
        let membership = self.address_book.membership();
        self.witness_links
            .follow(membership, self.engine.replica_mut());
    }
}
