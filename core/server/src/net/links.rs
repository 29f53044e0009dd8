//! [`Links`]: connections to the other nodes.
//!
//! A link is one TCP connection in one direction. It is made when there is something to send, and made again when it
//! breaks. Frames that cannot be sent are dropped, because Raft makes up for lost messages.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::time::sleep;
use tracing::{debug, info, warn};

pub use super::connect::{MAX_GREETING, connect};
use super::frames::Frame;
use super::outbox::Outbox;
use super::stream::Stream;
use super::tls::Tls;
use crate::util::lock::lock;

/// The first frames of a connection, in both directions.
pub trait Greeter: Debug + Send + Sync {
    /// Returns the first frame for this node.
    fn hello(&self, to: u64) -> Vec<u8>;

    /// Checks the frame that comes back. An error closes the connection.
    fn check(&self, to: u64, answer: &[u8]) -> Result<(), String>;
}

/// The properties of links that a program chooses.
#[derive(Debug, Clone)]
pub struct LinkOptions {
    /// The longest frame.
    pub max_frame: usize,
    pub tls: Option<Tls>,
}

/// The links of a node, and the addresses of the other nodes. A clone stands for the same links.
#[derive(Debug, Clone)]
pub struct Links(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    runtime: Handle,
    options: LinkOptions,
    greeter: Arc<dyn Greeter>,
    addresses: Mutex<BTreeMap<u64, String>>,
    outboxes: Mutex<BTreeMap<u64, Arc<Outbox>>>,
}

impl Links {
    pub fn new(runtime: Handle, options: LinkOptions, greeter: Arc<dyn Greeter>) -> Self {
        Self(Arc::new(Inner {
            runtime,
            options,
            greeter,
            addresses: Mutex::default(),
            outboxes: Mutex::default(),
        }))
    }

    /// Returns the runtime on which the links run.
    pub fn runtime(&self) -> &Handle {
        &self.0.runtime
    }

    /// Sets the address of a node.
    pub fn set_address(&self, id: u64, address: String) {
        lock(&self.0.addresses).insert(id, address);
    }

    /// Returns the address of a node, if it is known.
    pub fn address(&self, id: u64) -> Option<String> {
        lock(&self.0.addresses).get(&id).cloned()
    }

    /// Sends a frame, or drops it.
    pub fn send(&self, to: u64, frame: Frame) {
        let len = frame.content().len();
        if len > self.0.options.max_frame {
            return warn!(to, len, "a message is too long, and is not sent");
        }
        let new = || {
            let outbox = Arc::new(Outbox::default());
            drop(self.0.runtime.spawn(self.clone().run(to, outbox.clone())));
            outbox
        };
        let outbox = lock(&self.0.outboxes).entry(to).or_insert_with(new).clone();
        outbox.send(frame);
    }

    /// Serves one link forever.
    async fn run(self, to: u64, outbox: Arc<Outbox>) {
        // Each problem is logged once, and not at each attempt.
        let mut problems = BTreeSet::new();
        loop {
            outbox.filled().await;
            let address = self.address(to).unwrap_or_default();
            let error = match self.connect(to, &address).await {
                Ok(stream) => {
                    match problems.is_empty() {
                        true => debug!(to, address, "the link is up"),
                        false => info!(to, address, "the link is up again"),
                    }
                    problems.clear();
                    outbox.empty_into(stream).await
                }
                Err(error) => error,
            };
            if problems.insert(error.to_string()) {
                warn!(to, address, %error, "the link is down");
            }
            outbox.clear();
            sleep(Duration::from_millis(50)).await;
        }
    }

    async fn connect(&self, to: u64, address: &str) -> io::Result<Stream> {
        let Inner {
            greeter, options, ..
        } = &*self.0;
        if address.is_empty() {
            return Err(io::Error::other("the address is not known yet"));
        }
        let (stream, answer) = connect(address, &greeter.hello(to), options.tls.as_ref()).await?;
        greeter.check(to, &answer).map_err(io::Error::other)?;
        Ok(stream)
    }
}
