//! [`Addresses`]: the ports of the nodes of a cluster on this machine.

use std::net::TcpListener;

use crate::util::failure::Failure;

/// The default port of node 1.
pub(crate) const FIRST_PORT: u16 = 7001;
/// The distances of the JSON API and of the metrics from a node's port. A second cluster rarely begins that far from the first.
const JSON_API_OFFSET: u16 = 40;
const HTTP_OFFSET: u16 = 60;

/// Where a node listens.
#[derive(Debug, Clone)]
pub(crate) struct Addresses {
    /// For peers and for clients in Rust.
    pub(crate) peer: String,
    pub(crate) json_api: String,
    /// For the status and the metrics.
    pub(crate) http: String,
}

impl Addresses {
    /// Returns the addresses of `count` nodes, from the port `first` on, or on free ports if that is 0.
    ///
    /// They are sorted, because a new cluster numbers its nodes in that order.
    pub(crate) fn of_nodes(first: u16, count: u8) -> Result<Vec<Self>, Failure> {
        let ports: Option<Vec<[u16; 3]>> = match first {
            0 => Some(free_ports(3 * usize::from(count))?.as_chunks().0.to_vec()),
            _ => (0..count.into())
                .map(|node| {
                    let port = first.checked_add(node)?;
                    let http = port.checked_add(HTTP_OFFSET)?;
                    Some([port, port + JSON_API_OFFSET, http])
                })
                .collect(),
        };
        let too_high = || format!("there are too few ports from {first} on: choose a lower --port");
        let ports = ports.ok_or_else(|| Failure::usage(too_high()))?;
        let mut nodes = Vec::from_iter(ports.into_iter().map(|ports| {
            let [peer, json_api, http] = ports.map(|port| format!("127.0.0.1:{port}"));
            Self {
                peer,
                json_api,
                http,
            }
        }));
        nodes.sort_by(|a, b| a.peer.cmp(&b.peer));
        Ok(nodes)
    }
}

/// Returns ports from 10000 to 19999 that are currently free. The test kit and outgoing connections use higher ports.
pub fn free_ports(count: usize) -> Result<Vec<u16>, Failure> {
    use std::hash::{BuildHasher, RandomState};
    let mut listeners = Vec::new();
    for _ in 0..10_000 {
        let random = RandomState::new().hash_one(());
        let port = 10_000 + u16::try_from(random % 10_000).unwrap_or_default();
        if let Ok(listener) = TcpListener::bind(("127.0.0.1", port)) {
            listeners.push((port, listener));
        }
        if listeners.len() == count {
            return Ok(listeners.iter().map(|&(port, _)| port).collect());
        }
    }
    Err(Failure::failed("no port is free"))
}
