//! [`Tap`]: the port to which a node sends its recording, and from which it learns of a simulated partition.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use raftbare_server::internal::recorder::WATCH_PORT;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpListener;
use tokio::process::Command;
use tokio::sync::watch as state;
use tokio::time::timeout;
use tracing::warn;

use super::feed::Feed;

#[derive(Debug)]
pub(crate) struct Tap {
    id: u64,
    port: u16,
    is_cut: state::Sender<bool>,
    feed: Arc<Feed>,
}

impl Tap {
    /// Passes the recordings of node `id` to `feed`, until the tap is dropped.
    pub(crate) async fn open(id: u64, feed: Arc<Feed>) -> io::Result<Self> {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await?;
        let (port, is_cut) = (listener.local_addr()?.port(), state::Sender::new(false));
        tokio::spawn(follow(id, listener, feed.clone(), is_cut.subscribe()));
        Ok(Self {
            id,
            port,
            is_cut,
            feed,
        })
    }

    /// Makes the node that this command starts connect to the tap.
    pub(crate) fn attach(&self, command: &mut Command) {
        command.env(WATCH_PORT, self.port.to_string());
    }

    /// Partitions the node from all others, or reconnects it.
    pub(crate) fn set_cut(&self, is_cut: bool) {
        if self.is_cut.send_replace(is_cut) != is_cut {
            self.feed.set_cut(self.id, is_cut);
        }
    }
}

/// Reads the recording of each incarnation of a node, and tells the node whether it is partitioned.
async fn follow(
    id: u64,
    listener: TcpListener,
    feed: Arc<Feed>,
    mut is_cut: state::Receiver<bool>,
) {
    let mut accepted = match timeout(Duration::from_secs(10), listener.accept()).await {
        Ok(accepted) => accepted,
        Err(_) => {
            warn!(
                id,
                "this process has not started a service of raftbare-server yet"
            );
            listener.accept().await
        }
    };
    while let Ok((mut stream, _)) = accepted {
        let (recording, mut back) = stream.split();
        is_cut.mark_changed();
        let send = async {
            while is_cut.changed().await.is_ok() {
                let byte = u8::from(*is_cut.borrow());
                // If the process is gone, its recording ends, too.
                let _ = back.write_u8(byte).await;
            }
        };
        tokio::select! {
            () = feed.clone().follow(id, recording) => {}
            () = send => return,
        }
        accepted = listener.accept().await;
    }
}
