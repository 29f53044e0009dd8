//! Browser clients: the requests and responses of [`protocol`](crate::protocol), as JSON over WebSocket.

use std::io;

use futures_util::{SinkExt as _, StreamExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{JoinSet, spawn_blocking, yield_now};
use tokio::time::timeout;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};
use tracing::info;

use crate::net::accept::ConnectionPermit;
use crate::net::listen::{check_exposure, look_up};
use crate::net::stream::CONNECT_TIMEOUT;
use crate::protocol::Response;
use crate::protocol::format::Format;
use crate::rpc::connection::{Connections, IDLE};
use crate::util::tasks::{job, task};
use crate::{Stop, StopKind};

mod origins;
mod whole_frames;

use origins::Origins;
use whole_frames::WholeFrames;

/// The most requests in flight on one connection. Further requests wait.
const MAX_IN_FLIGHT: usize = 64;
/// The most bytes of a response in one message, if the client accepts parts.
const PART: usize = 16 << 10;

/// The address on which a node listens for browsers, and the websites that may connect.
#[derive(Debug, Clone)]
pub(crate) struct Web {
    pub(crate) listen: String,
    pub(crate) origins: Origins,
}

/// Returns the ways to open this port beyond loopback, unless the network is trusted. The port never has TLS.
pub(crate) fn loopback_only(is_trusted: bool) -> Option<&'static str> {
    (!is_trusted).then_some(
        "let `web` listen on loopback, behind a proxy with TLS, or set `trusted_network` if only trusted machines can reach the port",
    )
}

pub(crate) async fn listen(web: &Web, is_trusted: bool) -> Result<TcpListener, Stop> {
    let at = &web.listen;
    let cannot = |error: io::Error| {
        let text = format!(
            "cannot listen at `{at}` for browsers: {error}. Name an address of this machine and a free port in `web`"
        );
        Stop::usage(text)
            .with_kind(StopKind::Listen)
            .with_source(error)
    };
    let resolved = look_up(at).await.map_err(cannot)?;
    check_exposure(at, &resolved, loopback_only(is_trusted))?;
    let listener = TcpListener::bind(&*resolved).await.map_err(cannot)?;
    info!(address = at, "listens for browsers");
    Ok(listener)
}

impl Connections {
    /// Serves a browser client until its connection closes.
    pub(crate) async fn serve_web(
        self,
        mut stream: TcpStream,
        handshake_permit: ConnectionPermit,
        origins: Origins,
    ) -> io::Result<()> {
        stream.set_nodelay(true)?;
        if !timeout(CONNECT_TIMEOUT, origins.admit(&mut stream)).await?? {
            return Ok(());
        }
        drop(handshake_permit);
        let Some(_permit) = self.clients.take() else {
            return Ok(());
        };
        let max = Some(self.max_frame);
        let config = WebSocketConfig::default()
            .max_message_size(max)
            .max_frame_size(max);
        let (reader, writer) = stream.split();
        let stream = tokio::io::join(WholeFrames::new(reader, self.max_frame), writer);
        let mut socket = WebSocketStream::from_raw_socket(stream, Role::Server, Some(config)).await;
        // Dropping the set aborts the requests in flight when the connection closes.
        let mut in_flight = JoinSet::<Vec<String>>::new();
        loop {
            let is_free = in_flight.len() < MAX_IN_FLIGHT;
            tokio::select! {
                Some(answer) = in_flight.join_next() => {
                    for part in answer.map_err(io::Error::other)? {
                        let sent = timeout(IDLE, socket.send(Message::text(part))).await?;
                        sent.map_err(io::Error::other)?;
                        yield_now().await;
                    }
                }
                message = timeout(IDLE, socket.next()), if is_free => match message? {
                    Some(Ok(Message::Text(text))) => {
                        let this = self.clone();
                        in_flight.spawn(task(async move { this.handle_json(&text).await }));
                        // Let the task start before the next read can close the connection, so that a client's last message
                        // takes effect.
                        yield_now().await;
                    }
                    Some(Ok(Message::Close(_))) => {
                        // The library only queues its Close frame. The client may be gone already.
                        let _ = timeout(CONNECT_TIMEOUT, socket.flush()).await;
                        return Ok(());
                    }
                    None => return Ok(()),
                    // Pings are answered by the library.
                    Some(Ok(_)) => {}
                    Some(Err(error)) => return Err(io::Error::other(error)),
                },
            }
        }
    }

    /// Handles a request, and returns the messages of its response.
    async fn handle_json(&self, text: &str) -> Vec<String> {
        let (id, in_parts, response) = match (self.machine.read_json_request)(text) {
            Ok(it) => (
                it.id,
                it.parts,
                self.handle_request(it.ask, Format::Json).await,
            ),
            Err((id, reason)) => (id, false, Response::Invalid(reason)),
        };
        let is_long = response.content().len() > PART;
        let to_json = self.machine.write_json_response;
        let write = move || {
            let (kind, value) = to_json(response);
            let answer = format!(r#"{{"id":{id},"reply":{{"{kind}":{value}}}}}"#);
            match in_parts {
                true => parts(&answer),
                false => vec![answer],
            }
        };
        match is_long {
            // Encode a long response elsewhere, because this thread also sends the heartbeats.
            true => spawn_blocking(job(write)).await.unwrap_or_default(),
            false => write(),
        }
    }
}

/// Splits a long response into messages that begin with `+`, and a final message that begins with `=`.
///
/// A page sees only whole messages. Without parts, it cannot tell a slow link from a silent node.
fn parts(mut rest: &str) -> Vec<String> {
    let mut parts = Vec::new();
    while rest.len() > PART {
        let split = (0..=PART).rev().find_map(|at| rest.split_at_checked(at));
        let (part, after) = split.expect("0 is a boundary");
        parts.push(format!("+{part}"));
        rest = after;
    }
    let mark = if parts.is_empty() { "" } else { "=" };
    parts.push(format!("{mark}{rest}"));
    parts
}
