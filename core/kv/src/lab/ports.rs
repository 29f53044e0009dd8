//! [`Addresses`]: the ports of the nodes of a cluster on this machine.

use std::hash::{BuildHasher as _, RandomState};
use std::net::{TcpListener, UdpSocket};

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
///
/// A node opens its ports later, and closes them when it is killed. So this process keeps the UDP port with the same number,
/// which tells another cluster that the TCP port is taken.
pub fn free_ports(count: usize) -> Result<Vec<u16>, Failure> {
    let reserve = |port: u16| {
        let reservation = UdpSocket::bind(("127.0.0.1", port)).ok()?;
        TcpListener::bind(("127.0.0.1", port)).ok()?;
        std::mem::forget(reservation);
        Some(port)
    };
    let random = RandomState::new();
    let candidates = (0..10_000).map(|attempt| 10_000 + (random.hash_one(attempt) % 10_000) as u16);
    let ports = Vec::from_iter(candidates.filter_map(reserve).take(count));
    match ports.len() == count {
        true => Ok(ports),
        false => Err(Failure::failed("no port is free")),
    }
}
