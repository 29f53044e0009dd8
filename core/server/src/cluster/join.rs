//! [`join`]: a new node asks an existing member to add it to the cluster.
//!
//! Until the result is known, the member sends an empty keepalive frame every second, and the new node echoes it. So each
//! side detects a peer that has vanished without closing the connection.

use std::io;
use std::path::Path;
use std::time::{Duration, Instant};

use raftbare_service::engine::Refused;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use crate::net::frames::{read_frame, write_frame};
use crate::net::handshake::{Details, Hello, dial};
use crate::net::links::MAX_HANDSHAKE;
use crate::net::peers::Peers;
use crate::storage::atomic_file::replace;
use crate::{Status, Stop, StopKind};

const RETRY_PAUSE: Duration = Duration::from_millis(100);
const KEEPALIVE: Duration = Duration::from_secs(1);
/// The peer counts as gone after this long without a frame.
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(3);

/// The name of an empty marker file in the store. It exists once a cluster has started to add the node.
const MARKER_FILE: &str = "joined";

/// The result of a join request, as it is sent to the new node.
pub(crate) type JoinResult = Result<(), String>;

/// Returns whether a cluster has started to add the node of this store. Such a node must not bootstrap, even if its log is
/// still empty.
pub(crate) fn has_started(store_dir: &Path) -> bool {
    store_dir.join(MARKER_FILE).exists()
}

/// Sends keepalives, and returns when the joining node no longer echoes them.
pub(crate) async fn until_gone(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
) -> io::Result<()> {
    loop {
        // The joining node sends nothing unsolicited, so this read only returns when the connection closes.
        if let Ok(end) = timeout(KEEPALIVE, stream.read_u8()).await {
            return end.map(drop);
        }
        write_frame(stream, &[], 0).await?;
        timeout(KEEPALIVE_TIMEOUT, read_frame(stream, 0)).await??;
    }
}

/// Waits until this node is a voter. Asks `member` first, and then all other known nodes in turn.
///
/// Gives up if no member works on the request for the duration of `patience`.
pub(crate) async fn join(
    peers: &Peers,
    status: &watch::Receiver<Status>,
    store_dir: &Path,
    member: &str,
    patience: Duration,
) -> Result<(), Stop> {
    info!(member, "asking to join the cluster");
    let begun = Instant::now();
    let (mut heard, mut turn) = (begun, 0);
    let (mut is_first_refusal, mut was_reached) = (true, false);
    loop {
        let mut addresses = peers.others();
        addresses.retain(|it| it != member);
        addresses.insert(0, member.to_owned());
        let address = &addresses[turn % addresses.len()];
        let to = (address.as_str(), &peers.identity.details());
        let on_progress = || {
            heard = Instant::now();
            was_reached |= status.borrow().leader.is_some();
        };
        match request_join(peers, status, store_dir, to, on_progress).await {
            // The entry that promotes this node may not have arrived here yet.
            Ok(Ok(())) if !status.borrow().has_vote => {}
            Ok(Ok(())) => return Ok(()),
            // The leader may just have abandoned the request of an earlier incarnation of this node.
            Ok(Err(_)) if is_first_refusal && begun.elapsed() < KEEPALIVE_TIMEOUT => {
                is_first_refusal = false;
            }
            // A leader has reached this node, so its address is right. The copy of a large state survives this.
            Ok(Err(stop)) if was_reached && stop.to_string() == Refused::Silent.to_string() => {
                warn!(
                    "the leader has lost contact with this node, which asks to join again. If that repeats, check the \
                     network between them"
                );
            }
            Ok(Err(stop)) => {
                let stop = stop.map_text(|it| format!("cannot join: {it}"));
                return Err(stop.with_usage_code());
            }
            Err(error) if heard.elapsed() >= patience => {
                let advice = "Give `join` the address of a running member";
                let explain =
                    |it: &str| format!("cannot join the cluster at {address}: {it}. {advice}");
                return Err(Stop::of_peer(error).map_text(explain));
            }
            Err(_) => turn += 1,
        }
        sleep(RETRY_PAUSE).await;
    }
}

/// Sends the request to one member, with these details, and calls `on_progress` while the member works on it. A repeated
/// request resumes the membership change.
pub(crate) async fn request_join(
    peers: &Peers,
    status: &watch::Receiver<Status>,
    store_dir: &Path,
    (address, details): (&str, &Details),
    mut on_progress: impl FnMut(),
) -> io::Result<Result<(), Stop>> {
    let identity = &peers.identity;
    let (mut stream, welcome, details) = dial(
        address,
        &Hello::Join(identity.info()),
        details,
        peers.tls.as_ref(),
    )
    .await?;
    match welcome.and_then(|peer| identity.check(&peer).map(|()| peer)) {
        // Once a cluster has started to add this node, the node can forward its own request to the leader.
        Ok(peer)
            if peer.store == identity.info().store
                && !has_started(store_dir)
                && status.borrow().members.is_empty() =>
        {
            return Ok(Err(Stop::usage(format!(
                "{address} is this node's own address. Give `join` the address of a running member"
            ))));
        }
        Ok(peer) => identity.expect_cluster(peer.cluster),
        Err(refusal) => return Ok(Err(refusal.to_stop())),
    }
    if !has_started(store_dir) {
        // Classified here, so that a full disk does not count as an unreachable member.
        let marked = replace(&store_dir.join(MARKER_FILE), &[]);
        marked.map_err(|error| io::Error::other(Stop::of_file(error)))?;
    }
    for (id, address) in details.nodes {
        peers.suggest(id, address);
    }
    let on_wait = |has_frame| {
        if has_frame || status.borrow().leader.is_some() {
            on_progress();
        }
    };
    let joined = read_result(&mut stream, on_wait).await?;
    Ok(joined.map_err(failure))
}

/// Classifies the error in a [`JoinResult`]. The wire format has only its text, which for a timeout begins alike in all
/// versions.
pub(crate) fn failure(reason: String) -> Stop {
    let kind = match reason.starts_with("no answer in time") {
        true => StopKind::Unreachable,
        false => StopKind::Refused,
    };
    Stop::failed(kind, reason)
}

/// Echoes keepalives until the result arrives. After each wait, calls `on_wait` with whether a frame has arrived.
pub(crate) async fn read_result(
    stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    mut on_wait: impl FnMut(bool),
) -> io::Result<JoinResult> {
    loop {
        let frame = timeout(KEEPALIVE_TIMEOUT, read_frame(stream, MAX_HANDSHAKE)).await;
        on_wait(matches!(frame, Ok(Ok(_))));
        let frame = frame.map_err(|_| io::Error::other("the member has gone silent"))??;
        if !frame.is_empty() {
            return postcard::from_bytes(&frame).map_err(io::Error::other);
        }
        write_frame(stream, &[], 0).await?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_text_of_a_timeout_begins_as_in_all_releases() {
        let timeout = crate::Error::TimedOut.to_string();
        assert!(timeout.starts_with("no answer in time"));
        assert!(!timeout.contains(". "), "an API passes this sentence on");
        assert_eq!(failure(timeout).kind(), StopKind::Unreachable);
        assert_eq!(failure("no room".into()).kind(), StopKind::Refused);
    }
}
