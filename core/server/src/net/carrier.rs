//! [`Carrier`]: asks the operating system whether the interface towards a peer has a link.

use std::fs;
use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs, UdpSocket};

#[derive(Debug, Default)]
pub(crate) struct Carrier {
    /// The address of the interface. It is kept, because names and routes can vanish with the link.
    local: Option<IpAddr>,
}

impl Carrier {
    /// Returns `false` only if the system reports that the interface is down or gone. Can block while a name is resolved.
    pub(crate) fn is_up(&mut self, peer: &str) -> bool {
        if self.local.is_none() {
            let sources: Vec<_> = peer
                .to_socket_addrs()
                .into_iter()
                .flatten()
                .map(source_towards)
                .collect();
            if sources
                .iter()
                .all(|it| *it == Err(ErrorKind::NetworkUnreachable))
            {
                return sources.is_empty();
            }
            self.local = sources.into_iter().find_map(Result::ok);
        }
        let (Some(local), Ok(interfaces)) = (self.local, if_addrs::get_if_addrs()) else {
            return true;
        };
        let is_up = local.is_loopback()
            || interfaces
                .iter()
                .any(|it| it.ip() == local && has_carrier(it));
        // The interface may come back with another address.
        self.local.take_if(|_| !is_up);
        is_up
    }
}

/// Linux can update the operational state a second late, but sysfs has the driver's current value.
fn has_carrier(interface: &if_addrs::Interface) -> bool {
    let read = |file| {
        let text = fs::read_to_string(format!("/sys/class/net/{}/{file}", interface.name));
        text.ok()?.trim().parse::<u32>().ok()
    };
    // The mounted sysfs can be that of another network namespace.
    interface.is_oper_up() && (read("carrier") != Some(0) || read("ifindex") != interface.index)
}

/// Returns the source address of the route to a peer. Connecting a UDP socket sends nothing.
fn source_towards(peer: SocketAddr) -> Result<IpAddr, ErrorKind> {
    let any = match peer {
        SocketAddr::V4(_) => IpAddr::from(Ipv4Addr::UNSPECIFIED),
        SocketAddr::V6(_) => IpAddr::from(Ipv6Addr::UNSPECIFIED),
    };
    let source = UdpSocket::bind((any, 0))
        .and_then(|socket| socket.connect(peer).and_then(|()| socket.local_addr()));
    source.map(|it| it.ip()).map_err(|error| error.kind())
}
