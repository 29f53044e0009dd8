//! [`Noise`]: datagrams for the nodes of a tutorial, as from clients that retry without a pause.

use anyhow::Result;
use std::{
    net::{Ipv4Addr, UdpSocket},
    ops::Range,
    sync::mpsc::{RecvTimeoutError, Sender, channel},
    thread,
    time::Duration,
};

/// Sends until it is dropped.
pub(super) struct Noise {
    _running: Sender<()>,
}

impl Noise {
    /// Sends to nodes 1 to 3 each millisecond. `ports` are reserved for the tutorial, whose node IDs are offsets into them.
    pub(super) fn start(ports: &Range<u16>) -> Result<Self> {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
        let node_ports = [1, 2, 3].map(|id| ports.start + id);
        let (running, stopped) = channel();
        thread::spawn(move || {
            while stopped.recv_timeout(Duration::from_millis(1)) == Err(RecvTimeoutError::Timeout) {
                for port in node_ports {
                    // The node may be down.
                    let _ = socket.send_to(b"get", (Ipv4Addr::LOCALHOST, port));
                }
            }
        });
        Ok(Self { _running: running })
    }
}
