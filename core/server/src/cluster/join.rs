//! [`join`]: a new node asks an existing member to add it to the cluster.
//!
//! Until the result is known, the member sends an empty keepalive frame every second, and the new node echoes it. So each
//! side detects a peer that has vanished without closing the connection.

use std::io;
use std::path::Path;
use std::time::{Duration, Instant};

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tracing::info;

use crate::net::frames::{read_frame, write_frame};
use crate::net::handshake::Hello;
use crate::net::links::MAX_GREETING;
use crate::net::peers::Peers;
use crate::storage::atomic_file::replace;
use crate::{Status, Stop};

const PAUSE: Duration = Duration::from_millis(100);
const PULSE: Duration = Duration::from_secs(1);
/// The peer counts as gone after this long without a frame.
pub(crate) const SILENCE: Duration = Duration::from_secs(3);

/// The name of an empty marker file in the store. It exists once a cluster has started to add the node.
const MARK: &str = "joined";

/// The result of a join request, as it is sent to the new node.
pub(crate) type Joined = Result<(), String>;

/// Returns whether a cluster has started to add the node of this store. Such a node must not bootstrap, even if its log is
/// still empty.
pub(crate) fn has_begun(store: &Path) -> bool {
    store.join(MARK).exists()
}

/// Sends keepalives, and returns when the joining node no longer echoes them.
pub(crate) async fn until_gone(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
) -> io::Result<()> {
    loop {
        // The joining node sends nothing unsolicited, so this read only returns when the connection closes.
        if let Ok(end) = timeout(PULSE, stream.read_u8()).await {
            return end.map(drop);
        }
        write_frame(stream, &[], 0).await?;
        timeout(SILENCE, read_frame(stream, 0)).await??;
    }
}

/// Waits until this node is a voter. Asks `member` first, and then all other known nodes in turn.
///
/// Gives up if no member works on the request for the duration of `patience`.
pub(crate) async fn join(
    peers: &Peers,
    status: &watch::Receiver<Status>,
    store: &Path,
    member: &str,
    patience: Duration,
) -> Result<(), Stop> {
    info!(member, "asks to join the cluster");
    let begun = Instant::now();
    let (mut heard, mut turn) = (begun, 0);
    let mut is_first_refusal = true;
    loop {
        let mut addresses = peers.others();
        addresses.retain(|it| it != member);
        addresses.insert(0, member.to_owned());
        let address = &addresses[turn % addresses.len()];
        match ask(peers, status, store, address, &mut heard).await {
            // The entry that promotes this node may not have arrived here yet.
            Ok(Ok(())) if !status.borrow().has_vote => {}
            Ok(Ok(())) => return Ok(()),
            // The leader may just have abandoned the request of an earlier incarnation of this node.
            Ok(Err(_)) if is_first_refusal && begun.elapsed() < SILENCE => is_first_refusal = false,
            Ok(Err(reason)) => return Err(Stop::usage(format!("cannot join: {reason}"))),
            Err(error) if heard.elapsed() >= patience => {
                return Err(Stop::failed(format!(
                    "cannot join the cluster at {address}: {error}. Give `join` the address of a running member"
                )));
            }
            Err(_) => turn += 1,
        }
        sleep(PAUSE).await;
    }
}

/// Sends the request to one member, and records in `heard` when the member last worked on it. A repeated request resumes the
/// membership change.
async fn ask(
    peers: &Peers,
    status: &watch::Receiver<Status>,
    store: &Path,
    address: &str,
    heard: &mut Instant,
) -> io::Result<Joined> {
    let identity = &peers.identity;
    let (mut stream, welcome, details) = peers.dial(address, &Hello::Join(identity.info())).await?;
    match welcome.and_then(|card| identity.check(&card).map(|()| card)) {
        Ok(card) => identity.expect_cluster(card.cluster),
        Err(refusal) => return Ok(Err(refusal.to_string())),
    }
    if !has_begun(store) {
        replace(&store.join(MARK), &[])?;
    }
    // Versions before 0.1.4 send nothing but the result.
    let silence = details.as_ref().map_or(SILENCE * 5, |_| SILENCE);
    for (id, address) in details.into_iter().flat_map(|it| it.nodes) {
        peers.suggest(id, address);
    }
    let note = |has_frame| {
        if has_frame || status.borrow().leader.is_some() {
            *heard = Instant::now();
        }
    };
    read_result(&mut stream, silence, note).await
}

/// Echoes keepalives until the result arrives. After each wait, calls `on_wait` with whether a frame has arrived.
pub(crate) async fn read_result(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    silence: Duration,
    mut note: impl FnMut(bool),
) -> io::Result<Joined> {
    loop {
        let frame = timeout(silence, read_frame(stream, MAX_GREETING)).await;
        note(matches!(frame, Ok(Ok(_))));
        let frame = frame.map_err(|_| io::Error::other("the member has gone silent"))??;
        if !frame.is_empty() {
            return postcard::from_bytes(&frame).map_err(io::Error::other);
        }
        write_frame(stream, &[], 0).await?;
    }
}
