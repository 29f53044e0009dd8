//! TCP proxies ("wires") between the nodes of a local cluster. Each direction can be partitioned separately.

use std::collections::BTreeMap;
use std::io;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch::{Receiver, Sender, channel};

/// The state of a wire.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Wire {
    Open,
    /// Existing connections are closed, and new connections are refused.
    Cut,
    /// Bytes are held back until the wire is open again.
    Stalled,
}

/// The proxies, keyed by the node IDs of source and destination.
#[doc(alias = "proxy")]
#[derive(Debug, Default)]
pub(crate) struct Wires(BTreeMap<(u64, u64), Sender<Wire>>);

impl Wires {
    /// Starts a proxy for the node IDs `ends` (source, destination), which forwards connections from `port` to `target`.
    pub(crate) async fn lay(
        &mut self,
        ends: (u64, u64),
        port: u16,
        target: String,
    ) -> io::Result<()> {
        let listener = TcpListener::bind(("127.0.0.1", port)).await?;
        let (sender, wire) = channel(Wire::Open);
        self.0.insert(ends, sender);
        tokio::spawn(async move {
            while let Ok((near, _)) = listener.accept().await {
                if *wire.borrow() != Wire::Cut {
                    tokio::spawn(forward(near, target.clone(), wire.clone()));
                }
            }
        });
        Ok(())
    }

    /// Sets the state of every wire whose source and destination satisfy `is_meant`.
    pub(crate) fn set(&self, to: Wire, is_meant: impl Fn(u64, u64) -> bool) {
        for (&(from, end), wire) in &self.0 {
            if is_meant(from, end) {
                wire.send_replace(to);
            }
        }
    }
}

async fn forward(mut near: TcpStream, target: String, wire: Receiver<Wire>) {
    let Ok(mut far) = TcpStream::connect(target).await else {
        return;
    };
    // The sender has already batched its bytes, so Nagle's algorithm would only add delay.
    let _ = (near.set_nodelay(true), far.set_nodelay(true));
    let (near_reader, near_writer) = near.split();
    let (far_reader, far_writer) = far.split();
    // When one direction ends, so does the other.
    tokio::select! {
        () = pump(near_reader, far_writer, wire.clone()) => {}
        () = pump(far_reader, near_writer, wire) => {}
    }
}

async fn pump(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    mut wire: Receiver<Wire>,
) {
    let mut bytes = vec![0; 1 << 14];
    loop {
        let mut cut = wire.clone();
        let len = tokio::select! {
            len = from.read(&mut bytes) => len.unwrap_or(0),
            _ = cut.wait_for(|wire| *wire == Wire::Cut) => 0,
        };
        let is_open = wire.wait_for(|wire| *wire != Wire::Stalled).await;
        let is_open = is_open.is_ok_and(|wire| *wire == Wire::Open);
        if len == 0
            || !is_open
            || to
                .write_all(bytes.get(..len).unwrap_or_default())
                .await
                .is_err()
        {
            return;
        }
    }
}
