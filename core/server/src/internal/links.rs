//! [`Links`]: connections to the other nodes.
//!
//! A link is one TCP connection in one direction. It is made when there is something to send, and made again when it
//! breaks. Frames that cannot be sent are dropped, because Raft makes up for lost messages.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::io::{AsyncReadExt, split};
use tokio::runtime::Handle;
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::time::sleep;
use tracing::{debug, info, warn};

pub use super::connect::{MAX_GREETING, connect};
use super::frames::Frame;
use super::stream::Stream;
use super::tls::Tls;
use crate::lock::lock;

/// Number of frames that wait for a link. Later ones are dropped.
const QUEUE: usize = 256;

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
    queues: Mutex<BTreeMap<u64, Sender<Frame>>>,
}

impl Links {
    pub fn new(runtime: Handle, options: LinkOptions, greeter: Arc<dyn Greeter>) -> Self {
        Self(Arc::new(Inner {
            runtime,
            options,
            greeter,
            addresses: Mutex::default(),
            queues: Mutex::default(),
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
        let mut queues = lock(&self.0.queues);
        let queue = queues.entry(to).or_insert_with(|| {
            let (sender, frames) = channel(QUEUE);
            let link = self.clone().run(to, frames);
            drop(self.0.runtime.spawn(link));
            sender
        });
        // A full queue: the link is slow or broken.
        let _ = queue.try_send(frame);
    }

    /// Serves one link forever.
    async fn run(self, to: u64, mut frames: Receiver<Frame>) {
        // Each problem is logged once, and not at each attempt.
        let mut problems = BTreeSet::new();
        while let Some(first) = frames.recv().await {
            let address = self.address(to).unwrap_or_default();
            let error = match self.connect(to, &address).await {
                Ok(stream) => {
                    match problems.is_empty() {
                        true => debug!(to, address, "the link is up"),
                        false => info!(to, address, "the link is up again"),
                    }
                    problems.clear();
                    let max_frame = self.0.options.max_frame;
                    copy(stream, first, &mut frames, max_frame).await
                }
                Err(error) => error,
            };
            if problems.insert(error.to_string()) {
                warn!(to, address, %error, "the link is down");
            }
            while frames.try_recv().is_ok() {}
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

/// Sends frames until the connection breaks.
async fn copy(
    stream: Stream,
    first: Frame,
    frames: &mut Receiver<Frame>,
    max_frame: usize,
) -> io::Error {
    let (mut reader, mut writer) = split(stream);
    let write = async {
        first.write(&mut writer, max_frame).await?;
        while let Some(frame) = frames.recv().await {
            frame.write(&mut writer, max_frame).await?;
        }
        Ok(())
    };
    // The other end sends nothing. When it closes the connection, this read ends.
    let mut nothing = [0];
    let result = tokio::select! {
        result = write => result,
        result = reader.read(&mut nothing) => result.map(drop),
    };
    match result {
        // With TLS, a connection that just ends is an error.
        Err(error) if error.kind() != io::ErrorKind::UnexpectedEof => error,
        _ => io::Error::new(
            io::ErrorKind::ConnectionReset,
            "the other end has closed it",
        ),
    }
}
