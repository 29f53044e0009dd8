//! [`listen`]: opens the port of a node.
//!
//! A node's advertised address need not belong to its machine: behind NAT and in most clouds it does not, and Debian maps
//! the machine's own host name to 127.0.1.1. In these cases the node listens on all interfaces. A port without TLS
//! has no authentication, so it opens beyond loopback only if the user has declared the network trusted.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};

use if_addrs::{Interface, get_if_addrs};
use tokio::net::{TcpListener, TcpSocket, lookup_host};
use tracing::warn;

use super::address::Address;
use super::resolve::{LOOPBACK, resolve, resolve_literal};
use crate::error::release::bind_when_free;
use crate::{Stop, StopKind};

const UNSPECIFIED: [IpAddr; 2] = [
    IpAddr::V4(Ipv4Addr::UNSPECIFIED),
    IpAddr::V6(Ipv6Addr::UNSPECIFIED),
];
/// Debian maps the machine's own host name to this address.
const DEBIAN_HOSTNAME: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 1, 1));

/// How the application names its settings, for use in log and error messages.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Settings {
    /// The name of the setting for the node ID.
    pub(crate) id: &'static str,
    /// The name of the setting that overrides the listen address.
    pub(crate) listen: &'static str,
    /// If the port must stay on loopback: the ways to lift that limit, for the error.
    pub(crate) loopback_only: Option<&'static str>,
}

/// Returns [`Settings::loopback_only`] for a port that can have TLS.
#[must_use]
pub(crate) fn unless_protected(has_tls: bool, is_trusted: bool) -> Option<&'static str> {
    let remedy = match cfg!(feature = "tls") {
        true => {
            "turn on TLS with `tls`, or set `trusted_network` if only trusted machines can reach the port"
        }
        false => {
            "turn on TLS, which needs the feature \"tls\", or set `trusted_network` if only trusted machines can reach the port"
        }
    };
    (!has_tls && !is_trusted).then_some(remedy)
}

/// Fails if a port that must stay on loopback would listen at one of these addresses. `address` is their name.
pub(crate) fn check_exposure(
    address: &str,
    bind_addresses: &[SocketAddr],
    loopback_only: Option<&str>,
) -> Result<(), Stop> {
    let mut all = bind_addresses.iter();
    let exposed = all.find(|local| !local.ip().to_canonical().is_loopback());
    let Some((exposed, remedy)) = exposed.zip(loopback_only) else {
        return Ok(());
    };
    let name = match address == exposed.to_string() {
        true => String::new(),
        false => format!(" (for {address})"),
    };
    Err(Stop::usage(format!(
        "refusing to listen at {exposed}{name} without TLS, because other machines could change the cluster and its data: {remedy}"
    )))
}

/// Opens the listeners of a node that advertises `address`. If `explicit` is given, listens there instead.
pub(crate) async fn listen(
    address: &str,
    explicit: Option<&str>,
    settings: Settings,
) -> Result<Vec<TcpListener>, Stop> {
    let Some(explicit) = explicit else {
        // No timeout: a late result can still show that the name is a loopback address.
        let resolved = look_up(address).await.unwrap_or_default();
        if !resolved.iter().any(is_local) {
            warn!(
                address,
                "no interface of this machine has this address: is {} right, and does the address lead here?",
                settings.id
            );
        }
        let local = bind_addresses(address, &resolved, is_local)?;
        return bind_when_free(|| async { open(address, &local, settings) }).await;
    };
    let explicit = parse_explicit(explicit, settings.listen)?;
    match look_up(explicit).await {
        Ok(resolved) => bind_when_free(|| async { open(explicit, &resolved, settings) }).await,
        Err(error) => Err(cannot_listen(explicit, error, settings)),
    }
}

/// Returns the `HOST:PORT` in the value of a setting that says where to listen.
pub(crate) fn parse_explicit<'a>(explicit: &'a str, setting: &str) -> Result<&'a str, Stop> {
    match Address::parse(explicit) {
        Ok(address) if !explicit.contains("://") => Ok(address.text),
        _ => Err(Stop::usage(format!(
            "{setting} needs HOST:PORT, not `{}`: use the host 127.0.0.1, for example, or 0.0.0.0 for all interfaces",
            explicit.escape_debug()
        ))),
    }
}

/// Warns if a node that advertises `address` would listen only on loopback, although one of its peers is elsewhere. Many
/// hosts files map the machine's own name to 127.0.0.1.
pub(crate) async fn warn_if_loopback_only(address: &str, peers: &[String]) {
    if let Some(peer) = shut_out_peer(address, peers).await {
        warn!(
            address,
            peer,
            "this node listens only on loopback, because its address resolves to that, so this peer cannot reach it: \
             correct the hosts file, or set `listen` (--listen) to 0.0.0.0 and the port"
        );
    }
}

async fn shut_out_peer<'a>(address: &str, peers: &'a [String]) -> Option<&'a str> {
    let is_loopback = |all: Vec<SocketAddr>| all.iter().all(|resolved| resolved.ip().is_loopback());
    let resolved = resolve(address).await.unwrap_or_default();
    if bind_addresses(address, &resolved, is_local).is_ok_and(is_loopback) {
        for peer in peers {
            if !resolve(peer).await.is_ok_and(is_loopback) {
                return Some(peer);
            }
        }
    }
    None
}

pub(crate) async fn look_up(address: &str) -> io::Result<Vec<SocketAddr>> {
    match resolve_literal(address) {
        Some(found) => Ok(found),
        None => lookup_host(address).await.map(Iterator::collect),
    }
}

/// Returns the addresses to bind for the advertised `address`, which this machine resolves to `resolved`.
///
/// | `address` | listens at |
/// |---|---|
/// | an IP address of this machine | this address |
/// | `localhost`, or another name for a loopback address | loopback, with both IP versions |
/// | any other name or IP address | all interfaces |
fn bind_addresses(
    address: &str,
    resolved: &[SocketAddr],
    is_local: impl Fn(&SocketAddr) -> bool,
) -> Result<Vec<SocketAddr>, Stop> {
    let port = Address::parse(address).map_err(Stop::usage)?.port;
    let at = |ips: [IpAddr; 2]| ips.map(|ip| SocketAddr::new(ip, port)).to_vec();
    if address.parse::<SocketAddr>().is_ok() {
        return Ok(match resolved.iter().all(is_local) {
            true => resolved.to_vec(),
            false => at(UNSPECIFIED),
        });
    }
    let is_private = |at: &SocketAddr| at.ip().is_loopback() && at.ip() != DEBIAN_HOSTNAME;
    if resolved.is_empty() || !resolved.iter().all(is_private) {
        return Ok(at(UNSPECIFIED));
    }
    Ok(
        match resolved.iter().any(|at| LOOPBACK.contains(&at.ip())) {
            true => at(LOOPBACK),
            false => resolved.to_vec(),
        },
    )
}

/// Returns whether an interface of this machine has this address.
pub(super) fn is_local(address: &SocketAddr) -> bool {
    let mut any_port = *address;
    any_port.set_port(0);
    // With `ip_nonlocal_bind`, Linux binds any address. In a sandbox, the list of interfaces can be unavailable.
    let interfaces = get_if_addrs().ok();
    UdpSocket::bind(any_port).is_ok()
        && interfaces.is_none_or(|it| is_among(address.ip(), it.iter().map(Interface::ip)))
}

/// Whether a machine whose interfaces have these addresses receives packets for `ip`.
fn is_among(ip: IpAddr, interfaces: impl IntoIterator<Item = IpAddr>) -> bool {
    let ip = ip.to_canonical();
    ip.is_loopback() || ip.is_unspecified() || interfaces.into_iter().any(|it| it == ip)
}

/// Binds as many of the addresses as possible, because the machine may lack IPv4 or IPv6.
fn open(
    address: &str,
    bind_addresses: &[SocketAddr],
    settings: Settings,
) -> Result<Vec<TcpListener>, Stop> {
    check_exposure(address, bind_addresses, settings.loopback_only)?;
    // A hosts file can name an address twice.
    let bind_addresses: BTreeSet<_> = bind_addresses.iter().collect();
    let mut listeners = Vec::new();
    let mut last_error = None;
    for &local in &bind_addresses {
        match bind(*local, bind_addresses.len() == 1) {
            Ok(listener) => listeners.push(listener),
            Err(error) if error.kind() == ErrorKind::AddrInUse => {
                return Err(cannot_listen(&local.to_string(), error, settings));
            }
            Err(error) => last_error = Some(error),
        }
    }
    if let Some(error) = last_error.filter(|_| listeners.is_empty()) {
        return Err(cannot_listen(address, error, settings));
    }
    Ok(listeners)
}

/// With `is_dual_stack`, a listener on `[::]` also accepts IPv4.
fn bind(local: SocketAddr, is_dual_stack: bool) -> io::Result<TcpListener> {
    let socket = match local {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    if local.is_ipv6() {
        socket2::SockRef::from(&socket).set_only_v6(!is_dual_stack)?;
    }
    // On Unix, this allows a restart while old connections are still closing. On Windows, it would allow port hijacking.
    #[cfg(unix)]
    socket.set_reuseaddr(true)?;
    socket.bind(local)?;
    // Thousands of clients can come at once when the leader changes.
    socket.listen(4_096)
}

fn cannot_listen(address: &str, error: io::Error, settings: Settings) -> Stop {
    let is_everywhere = address
        .parse::<SocketAddr>()
        .is_ok_and(|at| at.ip().is_unspecified());
    let port = address
        .rsplit(':')
        .next()
        .and_then(|port| port.parse::<u16>().ok());
    let hint = match error.kind() {
        ErrorKind::AddrInUse if is_everywhere => &format!(
            ": another program uses this port. Stop it, take another port, or choose one address with {}",
            settings.listen
        ),
        ErrorKind::AddrInUse => ": another program uses this port; stop it or take another",
        ErrorKind::AddrNotAvailable => ": this machine has no such address",
        ErrorKind::PermissionDenied if port.is_some_and(|port| port < 1024) => {
            ": ports below 1024 are for the administrator"
        }
        // On Windows, Hyper-V reserves ranges of ports.
        ErrorKind::PermissionDenied => {
            ": the system has reserved or forbidden this port; take another"
        }
        _ => "",
    };
    let text = format!("cannot listen at {address}{hint} ({error})");
    Stop::failed(StopKind::Listen, text).with_source(error)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the bind addresses on a machine that has 10.0.0.1 and 127.0.0.0/8.
    fn bind_addresses_of(address: &str, resolved: &[&str]) -> Vec<String> {
        let resolved: Vec<SocketAddr> = resolved.iter().map(|it| it.parse().unwrap()).collect();
        let is_local =
            |at: &SocketAddr| at.ip().is_loopback() || at.ip() == IpAddr::from([10, 0, 0, 1]);
        let bind_addresses = bind_addresses(address, &resolved, is_local).unwrap();
        bind_addresses.iter().map(SocketAddr::to_string).collect()
    }

    #[test]
    fn an_ip_address_of_this_machine_is_taken_as_it_is() {
        for address in [
            "127.0.0.1:7001",
            "[::1]:7001",
            "127.0.1.1:7001",
            "10.0.0.1:7001",
        ] {
            assert_eq!(bind_addresses_of(address, &[address]), [address]);
        }
    }

    #[test]
    fn localhost_is_both_loopback_addresses_and_no_other() {
        let both = ["127.0.0.1:7001", "[::1]:7001"];
        for resolved in [&both[..], &both[..1], &both[1..]] {
            assert_eq!(bind_addresses_of("localhost:7001", resolved), both);
        }
        let second = ["127.0.0.2:7001"];
        assert_eq!(bind_addresses_of("second.test:7001", &second), second);
    }

    #[test]
    fn other_machines_reach_a_node_by_its_name_or_a_forwarded_address() {
        let all = ["0.0.0.0:7001", "[::]:7001"];
        assert_eq!(bind_addresses_of("alpha:7001", &["127.0.1.1:7001"]), all);
        assert_eq!(bind_addresses_of("alpha:7001", &["10.0.0.1:7001"]), all);
        let mixed = ["127.0.0.1:7001", "10.0.0.1:7001"];
        assert_eq!(bind_addresses_of("alpha:7001", &mixed), all);
        assert_eq!(bind_addresses_of("not-resolved.test:7001", &[]), all);
        assert_eq!(
            bind_addresses_of("192.0.2.1:7001", &["192.0.2.1:7001"]),
            all
        );
    }

    #[test]
    fn a_node_at_localhost_answers_at_both_addresses() {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .unwrap();
        runtime.block_on(async {
            let port = raftbare_kit::ports::port();
            let settings = Settings {
                id: "the node ID",
                listen: "`listen`",
                loopback_only: unless_protected(false, false),
            };
            let address = format!("localhost:{port}");
            let listeners = listen(&address, None, settings).await.unwrap();
            assert!(!listeners.is_empty());
            for ip in LOOPBACK
                .into_iter()
                .filter(|&ip| is_local(&SocketAddr::new(ip, 0)))
            {
                let stream = std::net::TcpStream::connect((ip, port));
                assert!(stream.is_ok(), "{ip}: {stream:?}");
            }
        });
    }

    #[tokio::test]
    async fn a_node_on_loopback_notices_a_peer_elsewhere() {
        let peers = ["localhost:1", "127.0.0.1:2", "192.0.2.1:1"].map(String::from);
        assert_eq!(shut_out_peer(&peers[0], &peers).await, Some("192.0.2.1:1"));
        assert_eq!(shut_out_peer(&peers[0], &peers[..2]).await, None);
        assert_eq!(shut_out_peer(&peers[2], &peers).await, None);
    }

    #[test]
    fn only_loopback_and_interface_addresses_are_local() {
        let is_local = |ip: &str| is_among(ip.parse().unwrap(), [IpAddr::from([10, 0, 0, 1])]);
        assert!(
            ["10.0.0.1", "::ffff:10.0.0.1", "127.0.1.1"]
                .into_iter()
                .all(is_local)
        );
        assert!(!is_local("10.0.0.2"));
    }
}
