//! Validates a [`Builder`], and turns it into a [`Plan`].

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use raftbare::StableLeadership;
use raftbare_service::StateMachine;
use raftbare_service::engine::Options;

use super::Builder;
use crate::Stop;
use crate::cluster::witness_links::Place;
use crate::net::handshake::check_address;
use crate::node::network::Addresses;
use crate::node::start::Plan;
use crate::protocol::MAX_FRAME;
use crate::rpc::read_sharing::Readers;
use crate::storage::open::{Open, STORE};
use crate::telemetry::watch_feed::Recorders;
use crate::util::queue_limit::QueueLimit;

impl<M: StateMachine + Send> Builder<M> {
    /// Validates the settings. The node gets its store from `open`.
    pub(crate) fn plan(self, open: Open) -> Result<Plan<M>, Stop> {
        let mut options = Options::new(RandomState::new().hash_one(()));
        options.set_max_command(self.max_command);
        // The caller times out before the engine does. So a call that got no permit by then was certainly never submitted.
        let timeout = self.timeout.saturating_add(Duration::from_secs(1));
        options.timeout_ms = u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX);
        // There are four queues: local calls, local queries, client requests and client queries.
        options.max_requests = 4 * QueueLimit::PERMITS;
        options.driver.election_ms = 400;
        // The size of the log usually triggers a snapshot before this count does.
        options.driver.replica.snapshot_after = 1_000_000;
        // The log since the snapshot is in memory, too.
        options.driver.replica.keep_bytes = 8 << 20;
        if M::EXTERNAL.is_some() {
            // A snapshot of a database costs only an fsync.
            options.driver.snapshot_bytes = Some(4 << 20);
            options.driver.replica.keep_bytes = 4 << 20;
        }
        // An fsync that takes up to a second does not cost the leader its leadership.
        let silent_timeouts = 60;
        options.driver.replica.node.stable_leadership = Some(StableLeadership { silent_timeouts });
        let max_frame = options.driver.replica.max_envelope_bytes().max(MAX_FRAME);
        let nodes = self.nodes()?;
        let witnesses = self.places(&nodes)?;
        let own = self.address.or_else(|| nodes.get(&self.id).cloned());
        if self.join.is_some() && (own.is_none() || !nodes.is_empty()) {
            let text = "`join` needs `address`, and replaces `first_nodes`";
            return Err(Stop::usage(text));
        }
        let others = nodes.iter().filter(|it| *it.0 != self.id).map(|it| it.1);
        for address in others.chain(&self.join) {
            check_address(address).map_err(Stop::usage)?;
        }
        if let Some(tls) = &self.tls {
            tls.check().map_err(Stop::usage)?;
        }
        let addresses = Addresses {
            id: self.id,
            own: own.unwrap_or_default(),
            nodes,
            routes: BTreeMap::new(),
            witnesses,
            join: self.join,
            listen: self.listen,
            max_frame: max_frame.min(u32::MAX as usize),
            tls: self.tls,
            #[cfg(feature = "web")]
            web: self.web,
        };
        Ok(Plan {
            readers: Readers::new(self.find, self.read_share),
            addresses,
            timeout: self.timeout,
            options,
            open,
            allows_bootstrap: self.allows_bootstrap,
            dialect: None,
            record: self.record,
            watching: Recorders::default(),
            folder: self.folder.join(STORE),
        })
    }

    /// Parses the configured witnesses, and checks that their node IDs and endpoints are unique.
    pub(super) fn places(
        &self,
        nodes: &BTreeMap<u64, String>,
    ) -> Result<BTreeMap<u64, Place>, Stop> {
        let mut places = BTreeMap::new();
        for (id, text) in &self.witnesses {
            let place = Place::parse(text).map_err(Stop::usage)?;
            let is_twice = places.values().any(|it| *it == place);
            if is_twice
                || *id == self.id
                || nodes.contains_key(id)
                || places.insert(*id, place).is_some()
            {
                return Err(Stop::usage(format!(
                    "witness {id} shares its number or place with another node: give it its own, and leave it out of \
                     `first_nodes`"
                )));
            }
        }
        Ok(places)
    }

    /// Returns the initial cluster, after checking that its node IDs are unique and include this node's.
    pub(super) fn nodes(&self) -> Result<BTreeMap<u64, String>, Stop> {
        let id = self.id;
        let mut nodes = BTreeMap::new();
        for (id, address) in &self.first_nodes {
            if nodes.insert(*id, address.clone()).is_some() {
                let text = format!(
                    "`first_nodes` contains node {id} twice: give each node its own number"
                );
                return Err(Stop::usage(text));
            }
        }
        if !nodes.is_empty() && !nodes.contains_key(&id) {
            let text = format!(
                "`first_nodes` does not contain node {id}, which is this one: add its address"
            );
            return Err(Stop::usage(text));
        }
        Ok(nodes)
    }
}
