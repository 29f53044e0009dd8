//! [`Proxy`]: the network in front of a node, which a test can delay, throttle, stall or cut.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Runtime};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use crate::ports;

/// Proxies have their own threads, so that they keep forwarding while a test blocks. On a busy machine, a single thread would
/// get too little processor time for the proxies of all tests.
static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| {
    let mut builder = Builder::new_multi_thread();
    builder.worker_threads(8).enable_all().build().unwrap()
});

/// The state of the connections through a proxy, in both directions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Link {
    #[default]
    Open,
    /// Each direction of each connection carries this many bytes per second.
    Throttled(u64),
    /// Bytes arrive this much later, in each direction. A connection keeps this state until it ends or is cut.
    Delayed(Duration),
    /// Nothing arrives until the state changes, not even the end of a connection. A power failure looks like this.
    Stalled,
    /// Open connections are closed, and so is each new connection.
    Cut,
}

/// Finds the sender's node ID in the first bytes of a connection.
pub type SenderOf = fn(&[u8]) -> Option<u64>;

/// Reads the sender's node ID from the handshake of a service. A client has none, so its connections are never cut.
pub fn sender_of_handshake(frame: &[u8]) -> Option<u64> {
    // A handshake arrives in one piece, after its length and its checksum.
    match frame.get(8..)? {
        [2, to_and_from @ ..] => Some(postcard::from_bytes::<(u64, u64)>(to_and_from).ok()?.1),
        // A node that joins.
        [3, from @ ..] => postcard::from_bytes(from).ok(),
        _ => None,
    }
}

/// A TCP proxy on a port of its own. Dropping it closes the port and all connections.
#[derive(Debug)]
pub struct Proxy {
    address: String,
    shared: Arc<Shared>,
    _listening: JoinSet<()>,
}

#[derive(Debug)]
struct Shared {
    target: String,
    sender_of: Option<SenderOf>,
    /// The link of each sender. The entry `None` applies to senders without an entry.
    links: watch::Sender<BTreeMap<Option<u64>, Link>>,
    bytes_to_target: AtomicU64,
}

impl Proxy {
    /// Starts a proxy that forwards to the address `target`.
    pub fn new(target: &str) -> Self {
        Self::start(target, None)
    }

    /// Starts a proxy that tells senders apart, for [`set_from`](Self::set_from).
    pub fn by_sender(target: &str, sender_of: SenderOf) -> Self {
        Self::start(target, Some(sender_of))
    }

    fn start(target: &str, sender_of: Option<SenderOf>) -> Self {
        let address = ports::address();
        let listener = std::net::TcpListener::bind(&address).unwrap();
        listener.set_nonblocking(true).unwrap();
        let shared = Arc::new(Shared {
            target: target.to_owned(),
            sender_of,
            links: watch::Sender::new([(None, Link::Open)].into()),
            bytes_to_target: AtomicU64::new(0),
        });
        let mut listening = JoinSet::new();
        listening.spawn_on(shared.clone().listen(listener), RUNTIME.handle());
        Self {
            address,
            shared,
            _listening: listening,
        }
    }

    /// Returns the address at which the proxy listens.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Returns the address to which the proxy forwards.
    pub fn target(&self) -> &str {
        &self.shared.target
    }

    /// Sets the state of all connections.
    pub fn set(&self, link: Link) {
        self.shared.links.send_replace([(None, link)].into());
    }

    /// Sets the state of the connections that one node opens.
    pub fn set_from(&self, sender: u64, link: Link) {
        assert!(self.shared.sender_of.is_some(), "use `Proxy::by_sender`");
        self.shared.links.send_modify(|links| {
            links.insert(Some(sender), link);
        });
    }

    /// Returns the number of bytes that were forwarded to the target.
    pub fn bytes_to_target(&self) -> u64 {
        self.shared.bytes_to_target.load(Relaxed)
    }
}

impl Shared {
    async fn listen(self: Arc<Self>, listener: std::net::TcpListener) {
        let listener = TcpListener::from_std(listener).unwrap();
        let mut connections = JoinSet::new();
        loop {
            // An error concerns only the one connection, which its client has already reset.
            if let Ok((client, _)) = listener.accept().await {
                connections.spawn(self.clone().forward(client));
            }
            while connections.try_join_next().is_some() {}
        }
    }

    async fn forward(self: Arc<Self>, mut client: TcpStream) -> io::Result<()> {
        let mut sender = None;
        if let Some(sender_of) = self.sender_of {
            let mut first = [0; 64];
            let len = client.peek(&mut first).await?;
            sender = sender_of(&first[..len]);
        }
        let both_directions = async {
            let mut target = TcpStream::connect(&self.target).await?;
            client.set_nodelay(true)?;
            target.set_nodelay(true)?;
            let (client, target, uncounted) = (client.split(), target.split(), AtomicU64::new(0));
            tokio::select! {
                end = self.copy(sender, client.0, target.1, &self.bytes_to_target) => end,
                end = self.copy(sender, target.0, client.1, &uncounted) => end,
            }
        };
        tokio::select! {
            biased;
            _ = self.link_when(sender, |link| link == Link::Cut) => Ok(()),
            end = both_directions => end,
        }
    }

    async fn copy(
        &self,
        sender: Option<u64>,
        mut from: ReadHalf<'_>,
        mut to: WriteHalf<'_>,
        count: &AtomicU64,
    ) -> io::Result<()> {
        let mut buffer = vec![0; 16 * 1024];
        let mut unsent = 0..0;
        loop {
            if unsent.is_empty() {
                unsent = 0..from.read(&mut buffer).await.unwrap_or(0);
            }
            let link = self.link_when(sender, |link| link != Link::Stalled).await;
            if unsent.is_empty() || link == Link::Cut {
                return Ok(());
            }
            if let Link::Delayed(delay) = link {
                let first = buffer[unsent].to_vec();
                return copy_delayed(first, from, to, delay).await;
            }
            let (mut len, mut busy_until) = (unsent.len() as u64, None);
            if let Link::Throttled(rate) = link {
                // Pieces of 20 ms keep the flow even.
                len = len.min(rate.div_ceil(50));
                busy_until = Some(Instant::now() + Duration::from_micros(len * 1_000_000 / rate));
            }
            count.fetch_add(len, Relaxed);
            let piece = unsent.start..unsent.start + len as usize;
            unsent.start = piece.end;
            to.write_all(&buffer[piece]).await?;
            if let Some(end) = busy_until {
                sleep_until(end).await;
            }
        }
    }

    /// Waits until the link of a sender meets a condition, and returns that link.
    async fn link_when(&self, sender: Option<u64>, holds: impl Fn(Link) -> bool) -> Link {
        let link = |links: &BTreeMap<_, Link>| *links.get(&sender).unwrap_or(&links[&None]);
        let mut links = self.links.subscribe();
        link(&links.wait_for(|links| holds(link(links))).await.unwrap())
    }
}

/// Forwards `first` and the rest of a connection. It keeps reading while earlier bytes wait, so the delays do not add up.
async fn copy_delayed(
    first: Vec<u8>,
    mut from: ReadHalf<'_>,
    mut to: WriteHalf<'_>,
    delay: Duration,
) -> io::Result<()> {
    // An empty piece is the end of the connection.
    let mut in_flight = VecDeque::from([(Instant::now() + delay, first)]);
    let mut buffer = vec![0; 16 * 1024];
    let mut is_open = true;
    loop {
        let due = in_flight.front().map(|(due, _)| *due);
        tokio::select! {
            len = from.read(&mut buffer), if is_open => {
                let piece = buffer[..len.unwrap_or(0)].to_vec();
                is_open = !piece.is_empty();
                in_flight.push_back((Instant::now() + delay, piece));
            }
            () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {
                match in_flight.pop_front() {
                    Some((_, piece)) if !piece.is_empty() => to.write_all(&piece).await?,
                    _ => return Ok(()),
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{Read as _, Write as _};
    use std::net::{TcpListener, TcpStream};

    /// A proxy for which the first byte names the sender, and its target.
    fn proxy() -> (Proxy, TcpListener) {
        let target = ports::address();
        let proxy = Proxy::by_sender(&target, |first| first.first().map(|&id| id.into()));
        (proxy, TcpListener::bind(target).unwrap())
    }

    /// Returns both ends of a new connection.
    fn connect(proxy: &Proxy, target: &TcpListener, sender: u8) -> (TcpStream, TcpStream) {
        let mut client = TcpStream::connect(proxy.address()).unwrap();
        client.write_all(&[sender]).unwrap();
        let (mut server, _) = target.accept().unwrap();
        server.set_read_timeout(Some(crate::wait::TIMEOUT)).unwrap();
        server.read_exact(&mut [0]).unwrap();
        (client, server)
    }

    #[test]
    fn a_cut_closes_only_the_connections_of_its_sender() {
        let (proxy, target) = proxy();
        let [mut cut, mut open] = [1, 2].map(|sender| connect(&proxy, &target, sender));
        proxy.set_from(1, Link::Cut);
        assert_eq!(cut.1.read(&mut [0]).unwrap(), 0);
        open.0.write_all(b"x").unwrap();
        assert_eq!(open.1.read(&mut [0]).unwrap(), 1);
    }

    /// Elapsed time is the subject. A slow machine only makes it longer.
    #[test]
    fn stalled_and_throttled_bytes_arrive_late() {
        let (proxy, target) = proxy();
        let (mut client, mut server) = connect(&proxy, &target, 1);
        proxy.set(Link::Stalled);
        client.write_all(&[7; 3_000]).unwrap();
        drop(client);
        std::thread::sleep(Duration::from_millis(100));
        assert_eq!(proxy.bytes_to_target(), 1);

        let (start, mut bytes) = (Instant::now(), Vec::new());
        proxy.set(Link::Throttled(10_000));
        server.read_to_end(&mut bytes).unwrap();
        assert_eq!(bytes, [7; 3_000]);
        assert!(start.elapsed() >= Duration::from_millis(300));
    }
}
