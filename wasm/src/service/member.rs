//! [`Member`]: an engine with its store, its cluster and its requests.

use alloc::collections::VecDeque;
use alloc::string::String;
use alloc::vec::Vec;

use raftbare::replica::{Batch, NewSnapshot};
use raftbare::{NodeId, StableLeadership};
use raftbare_service::driver::GracefulShutdown;
use raftbare_service::engine::{
    Engine, Error, Membership, NodeInfo, Options, Output, RequestId, membership_in_log,
};

use super::bootstrap::Bootstrap;
use super::disk::{Disk, Payload};
use super::items::{Items, Kind, Outcome, Reason};
use super::machine::Machine;
use super::packet::{Content, Hello, Packet};
use super::single_voter::{campaign_if_alone, recover};
use super::start::{Rows, StartError, StartMode};

/// A running node.
#[derive(Debug)]
pub(super) struct Member {
    pub(super) id: u64,
    /// The store ID: a random number that tells a node that has lost its data from its former self.
    pub(super) store: u64,
    pub(super) engine: Engine<Machine, Payload>,
    pub(super) disk: Disk,
    /// The batch that JavaScript is storing.
    pub(super) batch: Option<Batch<Payload>>,
    /// The snapshot that waits for JavaScript to supply the state.
    pub(super) saving: Option<(NewSnapshot, Vec<u8>)>,
    /// Whether the identity row has yet to be written.
    pub(super) is_new_store: bool,
    /// The commit index in the store.
    pub(super) stored_commit: u64,
    /// When a newer commit index must be stored, unless a batch stores it earlier.
    pub(super) commit_flush_ms: Option<u64>,
    /// The membership in the log at the start.
    initial_membership: Membership,
    /// The last index of the log at the start.
    initial_last_index: u64,
    /// `Some` while a node with static membership has no cluster.
    pub(super) bootstrap: Option<Bootstrap>,
    /// Whether JavaScript manages the membership.
    pub(super) is_dynamic: bool,
    /// `Some` once a graceful shutdown has started.
    shutdown: Option<GracefulShutdown>,
    /// Packets that leave in the next turn, each with its receiver.
    packets: Vec<(u64, Vec<u8>)>,
    /// The requests in flight, each with the ID by which JavaScript knows it.
    requests: VecDeque<(RequestId, u64)>,
    next_request: u64,
    /// Whether a peer knows this node by another store ID. The node must then stop.
    is_refused: bool,
    /// Whether another cluster uses the same transport.
    pub(super) sees_other_cluster: bool,
    /// See [`Rows::newer`]. The engine finds this version only when a leader says what is committed.
    pub(super) newer: Option<u32>,
}

/// The maximum length of a command, in bytes.
const MAX_COMMAND: usize = 1 << 20;

/// How often a node that is shutting down checks whether it may stop.
const SHUTDOWN_POLL_MS: u64 = 20;
/// An election takes less time than this if a majority is up.
const ELECTION_MS: u64 = 1_500;

fn options(seed: u64, store: u64, is_dynamic: bool) -> Options {
    let mut options = Options::new(seed);
    options.set_max_command(MAX_COMMAND);
    options.max_requests = 4_096;
    // Dynamic members choose random IDs, so IDs need not be retired. A record of them would grow with each visitor.
    options.retires_numbers = !is_dynamic;
    options.about = (!is_dynamic).then_some(NodeInfo {
        address: String::new(),
        store,
    });
    // A page can be busy for a while, and a message to a tab in the background takes some milliseconds.
    options.driver.heartbeat_ms = 100;
    options.driver.election_ms = 500;
    let replica = &mut options.driver.replica;
    replica.snapshot_after = 1_000;
    replica.keep_bytes = 1 << 20;
    // A store that takes up to two seconds keeps its leader.
    let silent_timeouts = 20;
    replica.node.stable_leadership = Some(StableLeadership { silent_timeouts });
    options
}

impl Member {
    /// Starts a node. If its store is empty, the store gets the ID `new_store_id`.
    pub(super) fn start(
        id: u64,
        mut rows: Rows,
        (seed, new_store_id): (u64, u64),
        mode: StartMode,
        version: u32,
    ) -> Result<Self, StartError> {
        let is_dynamic = !matches!(mode, StartMode::FirstNodes(_));
        let id = rows.owner().filter(|_| is_dynamic).unwrap_or(id);
        let stored_id = rows.store_id(id)?;
        let store = stored_id.unwrap_or(new_store_id);
        let options = options(seed, store, is_dynamic);
        let (replica, state) = rows.restore(id, &options.driver.replica, version)?;
        let log = replica.node().log();
        let is_new = log.latest_config().unique_nodes().next().is_none();
        let applied = rows.stored.applied.get().max(rows.applied);
        let recovers = (mode == StartMode::Alone && !is_new).then(|| rows.stored.clone());
        let engine = Engine::restart_with(NodeId::new(id), state, options, rows.stored, 0);
        let mut engine = engine.map_err(|_| StartError::Damaged)?;
        if let Some(stored) = recovers {
            recover(engine.replica_mut(), stored).map_err(|_| StartError::Damaged)?;
        } else if is_dynamic {
            campaign_if_alone(engine.replica_mut(), mode == StartMode::Alone);
        }
        let bootstrap = match mode {
            StartMode::FirstNodes(nodes) if is_new => Some(Bootstrap::new(id, nodes)),
            _ => None,
        };
        if rows.is_upgraded {
            // The previous process exited before its snapshot, which a higher `oldestVersion` will need.
            engine.save_soon();
        }
        Ok(Self {
            id,
            store,
            engine,
            initial_membership: membership_in_log(&replica, &rows.snapshot),
            initial_last_index: log.last_position().index.get(),
            disk: Disk::new(rows.log, rows.snapshot),
            batch: None,
            saving: None,
            is_new_store: stored_id.is_none(),
            stored_commit: applied,
            commit_flush_ms: None,
            bootstrap,
            is_dynamic,
            shutdown: None,
            packets: Vec::new(),
            requests: VecDeque::new(),
            next_request: 0,
            is_refused: false,
            sees_other_cluster: false,
            newer: rows.newer,
        })
    }

    /// Handles a packet from the transport. Packets for other nodes are ignored.
    pub(super) fn receive(&mut self, bytes: &[u8], now_ms: u64) {
        let Some(packet) = Packet::decode(bytes) else {
            return;
        };
        let from = packet.from;
        if packet.to != self.id || from == self.id {
            return;
        }
        if let Content::Refused { store, cluster } = packet.content {
            if store == self.store {
                let own = self.membership().cluster();
                let is_same = own.is_none_or(|it| it == cluster);
                self.is_refused |= is_same;
                self.sees_other_cluster |= !is_same;
            }
            return;
        }
        let membership = self.membership();
        if let Some(cluster) = membership.cluster()
            && membership
                .get(from)
                .is_some_and(|it| it.store != packet.store)
        {
            // The sender has lost its data, and with it its votes, or belongs to another cluster.
            let store = packet.store;
            return self.send(from, Content::Refused { store, cluster });
        }
        match packet.content {
            Content::Frame(frame) => self.engine.receive(NodeId::new(from), frame, now_ms),
            Content::Hello(hello) => {
                if let Some(bootstrap) = &mut self.bootstrap {
                    bootstrap.on_hello(from, &hello, now_ms);
                }
                if hello.is_request {
                    self.send_hello(from, false);
                }
            }
            Content::Refused { .. } => {}
        }
    }

    /// Returns the newest known membership. Until the initial log is applied, that log is ahead of the state.
    fn membership(&self) -> &Membership {
        match self.engine.applied() < self.initial_last_index {
            true => &self.initial_membership,
            false => self.engine.replicated().membership(),
        }
    }

    pub(super) fn send(&mut self, to: u64, content: Content<'_>) {
        let packet = Packet {
            to,
            from: self.id,
            store: self.store,
            content,
        };
        self.packets.push((to, packet.encode()));
    }

    fn send_hello(&mut self, to: u64, is_request: bool) {
        let bootstrap = self.bootstrap.as_ref();
        let hello = Hello {
            is_request,
            is_new: bootstrap.is_some(),
            first_nodes: bootstrap.map_or_else(Vec::new, |it| it.first_nodes().to_vec()),
        };
        self.send(to, Content::Hello(hello));
    }

    /// Probes the other initial nodes, or bootstraps the cluster once they are all ready.
    fn try_bootstrap(&mut self, now_ms: u64) {
        let node = self.engine.replica().node();
        let is_member = node.config().unique_nodes().next().is_some();
        let Some(bootstrap) = self.bootstrap.as_mut().filter(|_| !is_member) else {
            self.bootstrap = None;
            return;
        };
        if bootstrap.is_ready(now_ms) {
            let voters: Vec<_> = bootstrap
                .first_nodes()
                .iter()
                .copied()
                .map(NodeId::new)
                .collect();
            self.engine.bootstrap(&voters);
            self.bootstrap = None;
        } else if bootstrap.must_probe(now_ms) {
            let others: Vec<_> = bootstrap.others().collect();
            others.into_iter().for_each(|id| self.send_hello(id, true));
        }
    }

    /// Advances the node, and writes the items that JavaScript must execute.
    pub(super) fn turn(&mut self, now_ms: u64, items: &mut Vec<u8>) {
        if self.is_refused {
            return stop(items, Reason::OtherStore, 0);
        }
        self.try_bootstrap(now_ms);
        let replica = self.engine.replica_mut();
        let shutdown = self.shutdown.as_mut();
        let may_stop = shutdown.is_some_and(|it| it.hand_over(replica, now_ms));
        let (from, store) = (self.id, self.store);
        let (packets, mut responses) = (&mut self.packets, Vec::new());
        let outputs = self.engine.outputs(now_ms, |output| match output {
            Output::Send(to, packet) => {
                let mut frame = Vec::new();
                let _ = packet.encode(&mut frame); // Writing to a `Vec` cannot fail.
                let packet = Packet {
                    to: to.get(),
                    from,
                    store,
                    content: Content::Frame(&frame),
                };
                packets.push((packet.to, packet.encode()));
            }
            Output::Answer(id, response) => responses.push((id, response)),
        });
        for (id, response) in responses {
            let index = self.put_response(id, &response, items);
            if index > self.engine.applied() {
                // The leader has responded. A read brings the commit index sooner than the next heartbeat.
                let _ = self.engine.read(now_ms);
            }
        }
        items.append(&mut self.engine.machine().take_items());
        if outputs.is_err() {
            return stop(items, Reason::Unreadable, 0);
        }
        if let Some((reason, version)) = self.must_stop() {
            return stop(items, reason, version);
        }
        self.put_version(items);
        self.run_jobs(items);
        self.flush_commit_index(now_ms, items);
        for (to, packet) in self.packets.drain(..) {
            items.kind(Kind::Send);
            items.number(to);
            items.bytes(&packet);
        }
        items.kind(Kind::Applied);
        items.number(self.engine.applied());
        if may_stop && self.requests.is_empty() {
            items.kind(Kind::MayStop);
        }
        items.kind(Kind::End);
    }

    /// Writes the outcome of a request. Returns the index that must be applied before the request resolves.
    fn put_response(
        &mut self,
        id: RequestId,
        response: &Result<Vec<u8>, Error>,
        items: &mut Vec<u8>,
    ) -> u64 {
        let Some(position) = self.requests.iter().position(|it| it.0 == id) else {
            return 0;
        };
        let number = self.requests.remove(position).map_or(0, |it| it.1);
        let (outcome, index) = match response {
            Ok(bytes) => {
                let index = bytes.as_slice().try_into().map(u64::from_le_bytes);
                // A read has an empty response, and the state is already up to date.
                (Outcome::Done, index.unwrap_or(self.engine.applied()))
            }
            Err(error) => (outcome(error), 0),
        };
        items.kind(Kind::Answer);
        items.number(number);
        items.number(outcome as u64);
        items.number(index);
        index
    }

    /// Starts a request. Returns the ID by which JavaScript knows it.
    pub(super) fn request(
        &mut self,
        start_request: impl FnOnce(&mut Engine<Machine, Payload>) -> Result<RequestId, Error>,
    ) -> Result<u64, Error> {
        let id = match self.fault() {
            Some(_) => Err(Error::Outdated),
            None => start_request(&mut self.engine),
        };
        self.next_request = self.next_request.saturating_add(1);
        self.requests.push_back((id?, self.next_request));
        Ok(self.next_request)
    }

    /// Starts a graceful shutdown, which transfers the leadership.
    pub(super) fn leave(&mut self, now_ms: u64) {
        self.shutdown
            .get_or_insert_with(|| GracefulShutdown::new(now_ms, ELECTION_MS));
    }

    /// Returns the time of the next turn, unless input arrives earlier.
    pub(super) fn deadline(&self, now_ms: u64) -> u64 {
        let bootstrap = self.bootstrap.as_ref().map(Bootstrap::deadline);
        let shutdown = self.shutdown.as_ref();
        let shutdown = shutdown.map(|_| now_ms.saturating_add(SHUTDOWN_POLL_MS));
        let others = [bootstrap, shutdown, self.commit_flush_ms]
            .into_iter()
            .flatten();
        others.fold(self.engine.deadline(now_ms), u64::min)
    }
}

/// Returns the outcome that JavaScript sees for an error.
pub(super) fn outcome(error: &Error) -> Outcome {
    match error {
        Error::TooLong(_) => Outcome::TooLong,
        Error::Busy => Outcome::Busy,
        Error::NeedsVersion(_) => Outcome::NeedsVersion,
        Error::Outdated => Outcome::Outdated,
        Error::UnknownSession => Outcome::UnknownSession,
        _ => Outcome::TimedOut,
    }
}

fn stop(items: &mut Vec<u8>, reason: Reason, version: u32) {
    items.kind(Kind::Stop);
    items.number(reason as u64);
    items.number(version.into());
    items.kind(Kind::End);
}
