//! [`listen`]: opens the port of a node.
//!
//! Other machines reach a node by the address that they know. This need not be an address of its machine: behind NAT and
//! in most clouds it is not, and Debian maps the name of the machine itself to 127.0.1.1. In these cases the node listens
//! on all interfaces. A cluster on loopback addresses stays out of reach for others, because it has no passwords.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};

use if_addrs::{Interface, get_if_addrs};
use tokio::net::{TcpListener, TcpSocket, lookup_host};
use tracing::{info, warn};

use super::resolve::{LOOPBACK, without_look_up};
use crate::Stop;

const ALL: [IpAddr; 2] = [
    IpAddr::V4(Ipv4Addr::UNSPECIFIED),
    IpAddr::V6(Ipv6Addr::UNSPECIFIED),
];
/// Debian maps the name of the machine itself to this address.
const OWN_NAME: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 1, 1));

/// The names of a program's settings, for its messages.
#[derive(Debug, Clone, Copy)]
pub struct Settings {
    /// The setting for the number of the node.
    pub id: &'static str,
    /// The setting for another address to listen at.
    pub listen: &'static str,
    /// Whether only programs with a certificate can connect.
    pub has_tls: bool,
}

/// Opens the sockets of the node that others reach at `address`, or those at `chosen`, if it is given.
pub async fn listen(
    address: &str,
    chosen: Option<&str>,
    settings: Settings,
) -> Result<Vec<TcpListener>, Stop> {
    let Some(chosen) = chosen else {
        // No timeout: a late answer can still say that the name is a loopback address.
        let resolved = look_up(address).await.unwrap_or_default();
        if !resolved.iter().any(is_here) {
            warn!(
                address,
                "no interface of this machine has this address: is {} right, and does the address lead here?",
                settings.id
            );
        }
        return open(address, &places(address, &resolved, is_here)?, settings);
    };
    match look_up(chosen).await {
        Ok(resolved) => open(chosen, &resolved, settings),
        Err(error) => Err(cannot_listen(chosen, &error, settings)),
    }
}

async fn look_up(address: &str) -> io::Result<Vec<SocketAddr>> {
    match without_look_up(address) {
        Some(found) => Ok(found),
        None => lookup_host(address).await.map(Iterator::collect),
    }
}

/// Returns the sockets of a node that others reach at `address`, if this machine resolves it to `resolved`.
///
/// | `address` | listens at |
/// |---|---|
/// | an IP address of this machine | this address |
/// | `localhost`, or another name for a loopback address | loopback, with both IP versions |
/// | any other name or IP address | all interfaces |
fn places(
    address: &str,
    resolved: &[SocketAddr],
    is_here: impl Fn(&SocketAddr) -> bool,
) -> Result<Vec<SocketAddr>, Stop> {
    let port = address
        .rsplit_once(':')
        .and_then(|(_, port)| port.parse().ok());
    let port = port.ok_or_else(|| Stop::usage(format!("`{address}` is not HOST:PORT")))?;
    let at = |ips: [IpAddr; 2]| ips.map(|ip| SocketAddr::new(ip, port)).to_vec();
    if address.parse::<SocketAddr>().is_ok() {
        return Ok(match resolved.iter().all(is_here) {
            true => resolved.to_vec(),
            false => at(ALL),
        });
    }
    let is_private = |at: &SocketAddr| at.ip().is_loopback() && at.ip() != OWN_NAME;
    if resolved.is_empty() || !resolved.iter().all(is_private) {
        return Ok(at(ALL));
    }
    Ok(
        match resolved.iter().any(|at| LOOPBACK.contains(&at.ip())) {
            true => at(LOOPBACK),
            false => resolved.to_vec(),
        },
    )
}

/// Whether an interface of this machine has this address.
fn is_here(address: &SocketAddr) -> bool {
    let mut any_port = *address;
    any_port.set_port(0);
    // With `ip_nonlocal_bind`, Linux binds any address. In a sandbox, the list of interfaces can be out of reach.
    let interfaces = get_if_addrs().ok();
    UdpSocket::bind(any_port).is_ok()
        && interfaces.is_none_or(|it| is_among(address.ip(), it.iter().map(Interface::ip)))
}

/// Whether a machine whose interfaces have these addresses receives packets for `ip`.
fn is_among(ip: IpAddr, interfaces: impl IntoIterator<Item = IpAddr>) -> bool {
    let ip = ip.to_canonical();
    ip.is_loopback() || ip.is_unspecified() || interfaces.into_iter().any(|it| it == ip)
}

/// Listens at all of these places that the machine has: it may lack one of the IP versions.
fn open(
    address: &str,
    places: &[SocketAddr],
    settings: Settings,
) -> Result<Vec<TcpListener>, Stop> {
    // A hosts file can name an address twice.
    let places: BTreeSet<_> = places.iter().collect();
    let mut listeners = Vec::new();
    let mut last_error = None;
    for &place in &places {
        match bind(*place, places.len() == 1) {
            Ok(listener) => listeners.push(listener),
            Err(error) if error.kind() == ErrorKind::AddrInUse => {
                return Err(cannot_listen(&place.to_string(), &error, settings));
            }
            Err(error) => last_error = Some(error),
        }
    }
    if let Some(error) = last_error.filter(|_| listeners.is_empty()) {
        return Err(cannot_listen(address, &error, settings));
    }
    if !settings.has_tls && places.iter().any(|place| !place.ip().is_loopback()) {
        info!("other machines can reach this node, and it has no password: protect its port");
    }
    Ok(listeners)
}

/// `is_alone`: if the place is `[::]`, it stands for both IP versions.
fn bind(place: SocketAddr, is_alone: bool) -> io::Result<TcpListener> {
    let socket = match place {
        SocketAddr::V4(_) => TcpSocket::new_v4()?,
        SocketAddr::V6(_) => TcpSocket::new_v6()?,
    };
    if place.is_ipv6() {
        socket2::SockRef::from(&socket).set_only_v6(!is_alone)?;
    }
    // On Unix, this allows a restart while old connections are still closing; on Windows, it would allow to steal ports.
    #[cfg(unix)]
    socket.set_reuseaddr(true)?;
    socket.bind(place)?;
    // Thousands of clients can come at once when the leader changes.
    socket.listen(4_096)
}

fn cannot_listen(address: &str, error: &io::Error, settings: Settings) -> Stop {
    let is_everywhere = address
        .parse::<SocketAddr>()
        .is_ok_and(|at| at.ip().is_unspecified());
    let hint = match error.kind() {
        ErrorKind::AddrInUse if is_everywhere => &format!(
            ": another program uses this port. Stop it, take another port, or choose one address with {}",
            settings.listen
        ),
        ErrorKind::AddrInUse => ": another program uses this port; stop it or take another",
        ErrorKind::AddrNotAvailable => ": this machine has no such address",
        ErrorKind::PermissionDenied => ": ports below 1024 are for the administrator",
        _ => "",
    };
    Stop::failed(format!("cannot listen at {address}{hint} ({error})"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The places of a machine that has the addresses 10.0.0.1 and 127.0.0.0/8.
    fn places_of(address: &str, resolved: &[&str]) -> Vec<String> {
        let resolved: Vec<SocketAddr> = resolved.iter().map(|it| it.parse().unwrap()).collect();
        let is_here =
            |at: &SocketAddr| at.ip().is_loopback() || at.ip() == IpAddr::from([10, 0, 0, 1]);
        let places = places(address, &resolved, is_here).unwrap();
        places.iter().map(SocketAddr::to_string).collect()
    }

    #[test]
    fn an_ip_address_of_this_machine_is_taken_as_it_is() {
        for address in [
            "127.0.0.1:7001",
            "[::1]:7001",
            "127.0.1.1:7001",
            "10.0.0.1:7001",
        ] {
            assert_eq!(places_of(address, &[address]), [address]);
        }
    }

    #[test]
    fn localhost_is_both_loopback_addresses_and_no_other() {
        let both = ["127.0.0.1:7001", "[::1]:7001"];
        for resolved in [&both[..], &both[..1], &both[1..]] {
            assert_eq!(places_of("localhost:7001", resolved), both);
        }
        let second = ["127.0.0.2:7001"];
        assert_eq!(places_of("second.test:7001", &second), second);
    }

    #[test]
    fn other_machines_reach_a_node_by_its_name_or_a_forwarded_address() {
        let all = ["0.0.0.0:7001", "[::]:7001"];
        assert_eq!(places_of("alpha:7001", &["127.0.1.1:7001"]), all);
        assert_eq!(places_of("alpha:7001", &["10.0.0.1:7001"]), all);
        let mixed = ["127.0.0.1:7001", "10.0.0.1:7001"];
        assert_eq!(places_of("alpha:7001", &mixed), all);
        assert_eq!(places_of("not-resolved.test:7001", &[]), all);
        assert_eq!(places_of("192.0.2.1:7001", &["192.0.2.1:7001"]), all);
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
                id: "the number",
                listen: "`listen`",
                has_tls: false,
            };
            let address = format!("localhost:{port}");
            let listeners = listen(&address, None, settings).await.unwrap();
            assert!(!listeners.is_empty());
            for ip in LOOPBACK
                .into_iter()
                .filter(|&ip| is_here(&SocketAddr::new(ip, 0)))
            {
                let stream = std::net::TcpStream::connect((ip, port));
                assert!(stream.is_ok(), "{ip}: {stream:?}");
            }
        });
    }

    #[test]
    fn only_loopback_and_the_addresses_of_interfaces_are_here() {
        let is_here = |ip: &str| is_among(ip.parse().unwrap(), [IpAddr::from([10, 0, 0, 1])]);
        assert!(
            ["10.0.0.1", "::ffff:10.0.0.1", "127.0.1.1"]
                .into_iter()
                .all(is_here)
        );
        assert!(!is_here("10.0.0.2"));
    }
}
