//! Validates the [`Settings`], and turns them into a [`NodeConfig`].

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use raftbare_service::control_plane::Timing;
use raftbare_service::engine::{Options, WitnessPolicy};

use super::settings::Settings;
use crate::Stop;
use crate::admin::socket;
use crate::admin_server::AdminConfig;
use crate::cluster::witness_links::WitnessEndpoint;
use crate::net::address::Address;
use crate::node::launch::NodeConfig;
use crate::node::network::NetworkConfig;
use crate::protocol::MAX_FRAME;
#[cfg(feature = "http")]
use crate::rpc::json_api::{JsonApi, RequestLimits};
use crate::storage::open::{Open, STORE};
use crate::telemetry::monitor::MAX_PROBES;
use crate::telemetry::watch_feed::Recorders;
use crate::util::queue_limit::QueueLimit;

impl Settings {
    /// Validates the settings. The node gets its store from `open`.
    pub(super) fn into_config(self, open: Open) -> Result<NodeConfig, Stop> {
        let allows_bootstrap = self.allows_bootstrap();
        let timing = self.timing()?;
        let options = self.engine_options(timing);
        let witness_policy = self.witness_policy();
        let max_frame = options.driver.replica.max_envelope_bytes().max(MAX_FRAME);
        let nodes = self.initial_cluster()?;
        let witnesses = self.witness_endpoints(&nodes)?;
        self.check_tls()?;
        // No peer may need this node's address, so it can be anything.
        let own = self.address.map(|it| Address::clean(&it).unwrap_or(it));
        let own = own.or_else(|| nodes.get(&self.id).cloned());
        if self.join.is_some() && (own.is_none() || !nodes.is_empty()) {
            let text = "`join` needs `address`, and replaces `first_nodes`";
            return Err(Stop::usage(text));
        }
        let join = self.join.as_deref().map(Address::clean).transpose();
        let join = join.map_err(Stop::usage)?;
        let network = NetworkConfig {
            id: self.id,
            address: own.unwrap_or_default(),
            initial_cluster: nodes,
            witnesses,
            join,
            peer_list: self.peers.unwrap_or_default(),
            listen: self.listen,
            max_frame: max_frame.min(u32::MAX as usize),
            read_share: self.read_share,
            accepted_command_order: self.accepted_command_order,
            timing,
            tls: self.tls,
            is_trusted: self.is_network_trusted,
            #[cfg(feature = "web")]
            web: self.web,
            #[cfg(feature = "http")]
            json_api: self.json_api.map(|listen| JsonApi {
                listen,
                limits: RequestLimits {
                    timeout: self.timeout,
                    max_command: self.max_command,
                },
            }),
        };
        let listed = network.initial_cluster.values().chain(&network.peer_list);
        let configured = listed.chain(&network.join).cloned().collect();
        let peers = network.peer_list.clone();
        Ok(NodeConfig {
            machine: self.machine,
            run: self.run,
            network,
            timeout: self.timeout,
            options,
            witness_policy,
            connectivity_check: self.connectivity_check,
            open,
            allows_bootstrap,
            has_quarantine: self.has_quarantine,
            holds_upgrades: self.holds_upgrades,
            record: self.record,
            recording: Recorders::default(),
            status: self.status,
            monitor: self.monitor,
            #[cfg(feature = "http")]
            http_server: self.http_server,
            admin: AdminConfig {
                socket: self.data_dir.join(socket::NAME),
                is_remote: self.is_admin_remote,
                configured,
                peers,
            },
            store_dir: self.data_dir.join(STORE),
        })
    }

    pub(super) fn check_tls(&self) -> Result<(), Stop> {
        if let Some(tls) = &self.tls {
            tls.check().map_err(Stop::usage)?;
        }
        if self.is_admin_remote && self.tls.is_none() {
            let text = "`remote_admin` needs `tls`, or everybody who reaches the port could administer the cluster";
            return Err(Stop::usage(text));
        }
        Ok(())
    }

    pub(super) fn timing(&self) -> Result<Timing, Stop> {
        let election_ms = u64::try_from(self.election_timeout.as_millis()).unwrap_or(u64::MAX);
        Timing::new(election_ms).ok_or_else(|| {
            Stop::usage(format!(
                "`election_timeout` is {election_ms} ms, but must be {} to {} ms: choose five times the longest round trip \
                 between two nodes, or leave it out",
                Timing::DEFAULT.election_ms(),
                Timing::MAX.election_ms()
            ))
        })
    }

    fn engine_options(&self, timing: Timing) -> Options {
        let mut options = Options::new(RandomState::new().hash_one(()));
        options.set_max_command(self.max_command);
        // The caller times out before the engine does. So a call that got no permit by then was certainly never submitted.
        let timeout = self.timeout.saturating_add(Duration::from_secs(1));
        options.timeout_ms = u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX);
        // There are four queues: local calls, local queries, client requests and client queries.
        options.max_requests = 4 * QueueLimit::PERMITS + MAX_PROBES;
        options.driver.replica.snapshot_after = self.snapshot_after;
        (self.machine.backend.configure)(&mut options);
        timing.configure(&mut options);
        options
    }

    fn witness_policy(&self) -> WitnessPolicy {
        let share_ms = u64::try_from(self.timeout.as_millis() * 3 / 4).unwrap_or(u64::MAX);
        let max_delay_ms = share_ms.min(WitnessPolicy::MAX_DELAY_MS);
        WitnessPolicy::new(self.throttles_writes.then_some(max_delay_ms))
    }

    /// Parses the configured witnesses, and checks that their node IDs and endpoints are unique.
    pub(super) fn witness_endpoints(
        &self,
        nodes: &BTreeMap<u64, String>,
    ) -> Result<BTreeMap<u64, WitnessEndpoint>, Stop> {
        let mut witness_endpoints = BTreeMap::new();
        for (id, text) in &self.witnesses {
            let endpoint = WitnessEndpoint::parse(text).map_err(Stop::usage)?;
            let is_twice = witness_endpoints.values().any(|it| *it == endpoint);
            if is_twice
                || *id == self.id
                || nodes.contains_key(id)
                || witness_endpoints.insert(*id, endpoint).is_some()
            {
                return Err(Stop::usage(format!(
                    "witness {id} shares its node ID or endpoint with another node: give it its own, and leave it out of \
                     `first_nodes`"
                )));
            }
        }
        Ok(witness_endpoints)
    }

    /// Returns the initial cluster, after checking that its node IDs are unique and include this node's.
    pub(super) fn initial_cluster(&self) -> Result<BTreeMap<u64, String>, Stop> {
        let id = self.id;
        let mut nodes = BTreeMap::new();
        for (id, address) in &self.first_nodes {
            let address = match Address::clean(address) {
                Ok(address) => address,
                Err(_) if *id == self.id => address.clone(),
                Err(text) => return Err(Stop::usage(text)),
            };
            if nodes.insert(*id, address).is_some() {
                let text =
                    format!("`first_nodes` contains node {id} twice: give each node its own ID");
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
