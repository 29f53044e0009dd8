//! [`Links`]: the outgoing connections to peers.
//!
//! A link is a one-way TCP connection. It connects on the first frame, and reconnects after a failure. Frames that cannot be
//! sent are dropped, because Raft tolerates lost messages.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::time::sleep;
use tracing::{debug, info, warn};

pub(crate) use super::connect::{MAX_HANDSHAKE, connect};
use super::frames::Frame;
use super::outbox::Outbox;
use super::stream::Stream;
use super::tls::Tls;
use crate::util::lock::lock;

/// The connecting side of a link's handshake.
pub(crate) trait Handshaker: Debug + Send + Sync {
    /// Returns the handshake frame for node `to`.
    fn hello(&self, to: u64) -> Vec<u8>;

    /// Validates the peer's response. An error closes the connection.
    fn check(&self, to: u64, response: &[u8]) -> Result<(), String>;
}

/// The configuration of all links of a node.
#[derive(Debug, Clone)]
pub(crate) struct LinkOptions {
    /// The maximum length of a frame's content. Longer frames are dropped.
    pub max_frame: usize,
    /// The TLS settings, or `None` for plain TCP.
    pub tls: Option<Tls>,
}

/// The links of a node, and the addresses of its peers. Clones share both.
#[derive(Debug, Clone)]
pub(crate) struct Links(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    runtime: Handle,
    options: LinkOptions,
    handshaker: Arc<dyn Handshaker>,
    addresses: Mutex<BTreeMap<u64, String>>,
    /// The send queue of each peer. Each entry has one task in [`Links::run`], and is never removed.
    outboxes: Mutex<BTreeMap<u64, Arc<Outbox>>>,
}

impl Links {
    /// Creates links whose tasks run on `runtime`. No peer is known yet.
    pub(crate) fn new(
        runtime: Handle,
        options: LinkOptions,
        handshaker: Arc<dyn Handshaker>,
    ) -> Self {
        Self(Arc::new(Inner {
            runtime,
            options,
            handshaker,
            addresses: Mutex::default(),
            outboxes: Mutex::default(),
        }))
    }

    /// Returns the runtime on which the links run.
    pub(crate) fn runtime(&self) -> &Handle {
        &self.0.runtime
    }

    /// Sets the address of a node.
    pub(crate) fn set_address(&self, id: u64, address: String) {
        lock(&self.0.addresses).insert(id, address);
    }

    /// Returns the address of a node, if it is known.
    pub(crate) fn address(&self, id: u64) -> Option<String> {
        lock(&self.0.addresses).get(&id).cloned()
    }

    /// Sends a frame without blocking. Drops the frame if the link is down or its queue is full.
    pub(crate) fn send(&self, to: u64, frame: Frame) {
        let len = frame.content().len();
        if len > self.0.options.max_frame {
            return warn!(to, len, "dropping a message that is too long");
        }
        let new = || {
            let outbox = Arc::new(Outbox::default());
            drop(self.0.runtime.spawn(self.clone().run(to, outbox.clone())));
            outbox
        };
        let outbox = lock(&self.0.outboxes).entry(to).or_insert_with(new).clone();
        outbox.send(frame);
    }

    /// Drives the link to node `to` until the runtime shuts down.
    async fn run(self, to: u64, outbox: Arc<Outbox>) {
        // Each distinct error is logged once per outage, not at every attempt.
        let mut logged_errors = BTreeSet::new();
        loop {
            outbox.wait_for_frame().await;
            let address = self.address(to).unwrap_or_default();
            let error = match self.connect(to, &address).await {
                Ok(Ok(stream)) => {
                    match logged_errors.is_empty() {
                        true => debug!(to, address, "the link is up"),
                        false => info!(to, address, "the link is up again"),
                    }
                    logged_errors.clear();
                    outbox.drain_into(stream).await
                }
                Ok(Err(refusal)) => {
                    debug!(to, address, refusal, "the link is refused");
                    io::Error::other("the handshake was refused")
                }
                Err(error) => error,
            };
            // Restarts and membership changes break links, too. Peer discovery warns of a failure that lasts, with its reason.
            if logged_errors.insert(error.to_string()) {
                match error.kind() {
                    io::ErrorKind::InvalidData => warn!(to, address, %error, "the link is down"),
                    _ => info!(to, address, %error, "the link is down"),
                }
            }
            outbox.clear();
            sleep(Duration::from_millis(50)).await;
        }
    }

    /// The inner error is the reason why one end refuses the other.
    async fn connect(&self, to: u64, address: &str) -> io::Result<Result<Stream, String>> {
        let Inner {
            handshaker,
            options,
            ..
        } = &*self.0;
        if address.is_empty() {
            return Err(io::Error::other("the address is not known yet"));
        }
        let (stream, response) =
            connect(address, &handshaker.hello(to), options.tls.as_ref()).await?;
        Ok(handshaker.check(to, &response).map(|()| stream))
    }
}
