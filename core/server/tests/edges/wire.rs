//! [`Wire`]: the network in front of a node. It can be narrow, or silent as after a power failure.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::sleep;

use crate::common;

pub(crate) struct Wire {
    /// The address for others.
    pub(crate) front: String,
    /// The address at which the node listens.
    pub(crate) back: String,
    rate: Arc<AtomicU64>,
}

impl Wire {
    pub(crate) const WIDE: u64 = u64::MAX;
    pub(crate) const SILENT: u64 = 0;

    pub(crate) async fn new() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let this = Self {
            front: listener.local_addr().unwrap().to_string(),
            back: common::nodes(1).remove(&1).unwrap(),
            rate: Arc::new(Self::WIDE.into()),
        };
        let (back, rate) = (this.back.clone(), this.rate.clone());
        tokio::spawn(async move {
            while let Ok((front, _)) = listener.accept().await {
                tokio::spawn(carry(front, back.clone(), rate.clone()));
            }
        });
        this
    }

    /// Sets the bytes per second of each connection.
    pub(crate) fn set_rate(&self, rate: u64) {
        self.rate.store(rate, Relaxed);
    }
}

async fn carry(mut front: TcpStream, back: String, rate: Arc<AtomicU64>) -> io::Result<()> {
    let mut back = TcpStream::connect(back).await?;
    front.set_nodelay(true)?;
    back.set_nodelay(true)?;
    let (front, back) = (front.split(), back.split());
    tokio::select! {
        end = copy(front.0, back.1, &rate) => end,
        end = copy(back.0, front.1, &rate) => end,
    }
}

async fn copy(mut from: ReadHalf<'_>, mut to: WriteHalf<'_>, rate: &AtomicU64) -> io::Result<()> {
    let mut bytes = vec![0; 8_192];
    loop {
        let len = from.read(&mut bytes).await.unwrap_or(0);
        loop {
            match rate.load(Relaxed) {
                Wire::SILENT => sleep(Duration::from_millis(10)).await,
                Wire::WIDE => break,
                rate => break sleep(Duration::from_micros(len as u64 * 1_000_000 / rate)).await,
            }
        }
        if len == 0 {
            return Ok(());
        }
        to.write_all(&bytes[..len]).await?;
    }
}
