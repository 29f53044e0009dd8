//! [`Udp`]: the transport over Ethernet or Wi-Fi.

use core::cell::{Cell, RefCell};

use embassy_futures::poll_once;
use embassy_net::udp::{PacketMetadata, UdpSocket};
use embassy_net::{IpAddress, Ipv4Address, Stack};
use embassy_time::{Duration, Instant};

use super::frame::{Frame, Kind, MAX_BODY, MAX_PAYLOAD};
use super::network::Network;

/// A [`Network`] of UDP datagrams, for boards with Ethernet or Wi-Fi. It needs the feature `udp`.
///
/// All nodes must be in the same subnet, at fixed addresses. Everybody in that subnet can forge datagrams: give the
/// boards a network of their own.
///
/// ```
/// use embassy_net::{Ipv4Address, Stack};
/// use embedded_storage_async::nor_flash::NorFlash;
/// use raftbare_embedded::link::{Udp, UdpBuffers};
/// use raftbare_embedded::service::{Config, Service};
/// use raftbare_embedded::store::Store;
/// use raftbare_embedded::{Board, StateMachine};
///
/// /// The same on all boards.
/// const NODES: [(u8, Ipv4Address); 3] = [
///     (1, Ipv4Address::new(192, 168, 1, 11)),
///     (2, Ipv4Address::new(192, 168, 1, 12)),
///     (3, Ipv4Address::new(192, 168, 1, 13)),
/// ];
///
/// /// The runner of the `stack` needs a task of its own. The stack has the address of this node.
/// async fn node(
///     service: &Service<impl StateMachine>,
///     id: u8,
///     seed: u64,
///     stack: Stack<'_>,
///     store: Store<impl NorFlash>,
///     board: impl Board,
/// ) {
///     let mut buffers = UdpBuffers::new();
///     let network = Udp::new(stack, &mut buffers, id, 7100, NODES);
///     let config = Config::new(id, seed).first_nodes(&[1, 2, 3]);
///     service.run_on(config, &network, store, board).await
/// }
/// ```
// A socket that waits for ARP sends nothing to other nodes, and the stack sends one ARP request a second. So each peer
// has its own socket, and a peer that may be off gets broadcasts, which need no ARP.
#[expect(
    missing_debug_implementations,
    reason = "a socket does not implement it"
)]
pub struct Udp<'a, const NODES: usize> {
    own: u8,
    port: u16,
    /// Receives, and sends broadcasts.
    socket: UdpSocket<'a>,
    peers: heapless::Vec<Peer<'a>, NODES>,
}

/// Another node.
struct Peer<'a> {
    id: u8,
    address: IpAddress,
    last_heard: Cell<Option<Instant>>,
    /// The socket that sends to this peer. It is closed, and so empty, while the peer is silent.
    socket: RefCell<UdpSocket<'a>>,
}

/// A peer that was not heard for this long may be off.
const SILENCE: Duration = Duration::from_secs(1);

/// Memory for the datagrams of a [`Udp`] with this number of nodes.
#[derive(Debug)]
pub struct UdpBuffers<const NODES: usize> {
    received: Queue<8, { 4 * MAX_BODY }>,
    broadcast: Queue<4, { 2 * MAX_BODY }>,
    sent: [Queue<4, { 2 * MAX_BODY }>; NODES],
}

/// Memory for a number of datagrams, which share the bytes.
#[derive(Debug)]
struct Queue<const DATAGRAMS: usize, const BYTES: usize> {
    metadata: [PacketMetadata; DATAGRAMS],
    bytes: [u8; BYTES],
}

impl<const DATAGRAMS: usize, const BYTES: usize> Queue<DATAGRAMS, BYTES> {
    const NEW: Self = Self {
        metadata: [PacketMetadata::EMPTY; DATAGRAMS],
        bytes: [0; BYTES],
    };
}

impl<const NODES: usize> UdpBuffers<NODES> {
    /// Makes empty buffers.
    #[must_use]
    pub const fn new() -> Self {
        Self {
            received: Queue::NEW,
            broadcast: Queue::NEW,
            sent: [const { Queue::NEW }; NODES],
        }
    }
}

impl<const NODES: usize> Default for UdpBuffers<NODES> {
    fn default() -> Self {
        Self::new()
    }
}

impl<'a, const NODES: usize> Udp<'a, NODES> {
    /// Creates the network of the node `own`, with the address of each node. All nodes use the same UDP port.
    ///
    /// List this node, and all nodes that you may add later. The `StackResources` of the stack need one socket for each
    /// node in the list, besides your own sockets.
    pub fn new(
        stack: Stack<'a>,
        buffers: &'a mut UdpBuffers<NODES>,
        own: u8,
        port: u16,
        nodes: [(u8, Ipv4Address); NODES],
    ) -> Self {
        let UdpBuffers {
            received,
            broadcast,
            sent,
        } = buffers;
        let mut socket = UdpSocket::new(
            stack,
            &mut received.metadata,
            &mut received.bytes,
            &mut broadcast.metadata,
            &mut broadcast.bytes,
        );
        // A new socket can be bound to any port but 0, which no node can use.
        let _ = socket.bind(port);
        let others = nodes
            .into_iter()
            .zip(sent)
            .filter(|((id, _), _)| *id != own);
        let peers = others.map(|((id, address), queue)| Peer {
            id,
            address: address.into(),
            last_heard: Cell::new(None),
            socket: RefCell::new(UdpSocket::new(
                stack,
                &mut [],
                &mut [],
                &mut queue.metadata,
                &mut queue.bytes,
            )),
        });
        Self {
            own,
            port,
            socket,
            peers: peers.collect(),
        }
    }

    /// Decodes a datagram. Returns `None` if it is damaged, not from a peer, or not for this node.
    fn read(
        &self,
        datagram: &[u8],
        sender: IpAddress,
    ) -> Option<(u8, heapless::Vec<u8, MAX_PAYLOAD>)> {
        let frame = Frame::read(datagram)?;
        let is_sender = |peer: &&Peer<'_>| peer.id == frame.from && peer.address == sender;
        let peer = self.peers.iter().find(is_sender)?;
        peer.last_heard.set(Some(Instant::now()));
        (frame.to == self.own).then_some((frame.from, frame.payload))
    }
}

impl Peer<'_> {
    fn is_silent(&self) -> bool {
        self.last_heard
            .get()
            .is_none_or(|at| at.elapsed() > SILENCE)
    }

    /// Sends a unicast datagram. Returns whether the socket has accepted it.
    fn send(&self, datagram: &[u8], port: u16) -> bool {
        let mut socket = self.socket.borrow_mut();
        // Any port will do.
        let is_open = socket.is_open() || socket.bind(0).is_ok();
        is_open && poll_once(socket.send_to(datagram, (self.address, port))).is_ready()
    }

    /// Drops the datagrams that are queued for a silent peer. Their ARP requests would starve those for other peers.
    fn close(&self) {
        let mut socket = self.socket.borrow_mut();
        if socket.is_open() {
            socket.close();
        }
    }
}

impl<const NODES: usize> Network for Udp<'_, NODES> {
    fn send(&self, to: u8, kind: Kind, payload: heapless::Vec<u8, MAX_PAYLOAD>) {
        let silent = self.peers.iter().filter(|peer| peer.is_silent());
        silent.for_each(Peer::close);
        let Some(peer) = self.peers.iter().find(|peer| peer.id == to) else {
            return;
        };
        let frame = Frame {
            to,
            from: self.own,
            hops_left: 0,
            kind,
            number: 0,
            payload,
        };
        let datagram = frame.body();
        if peer.is_silent() || !peer.send(&datagram, self.port) {
            // Best effort.
            let _ = poll_once(
                self.socket
                    .send_to(&datagram, (Ipv4Address::BROADCAST, self.port)),
            );
        }
    }

    async fn receive(&self) -> (u8, heapless::Vec<u8, MAX_PAYLOAD>) {
        let mut bytes = [0; MAX_BODY];
        loop {
            // An oversized datagram is not from a node.
            let Ok((len, from)) = self.socket.recv_from(&mut bytes).await else {
                continue;
            };
            let datagram = bytes.get(..len).unwrap_or_default();
            if let Some(message) = self.read(datagram, from.endpoint.addr) {
                return message;
            }
        }
    }
}
