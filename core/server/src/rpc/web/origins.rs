//! [`Origins`]: the allowlist of websites whose pages may connect.

use std::io;
use std::sync::Arc;

use futures_util::SinkExt as _;
use tokio::io::{AsyncWriteExt as _, copy, sink};
use tokio::net::TcpStream;
use tokio_tungstenite::accept_hdr_async;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::handshake::server::{ErrorResponse, Request};
use tokio_tungstenite::tungstenite::http::StatusCode;
use tokio_tungstenite::tungstenite::protocol::CloseFrame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tracing::warn;

use crate::net::handshake::refusal_log::RefusalLog;

/// Browsers hide the HTTP status from a page. A page that sends this query string is refused with a close frame instead,
/// whose reason it can read.
const EXPLAIN: &str = "explain";
/// The reason for a refusal. It must fit the 123 bytes of a close frame.
const REASON: &str = "the origin of this page is not allowed: add its scheme, host and port to the origins in `Builder::web`";

#[derive(Debug, Clone)]
pub(crate) struct Origins {
    allowed: Arc<[String]>,
    /// A separate log of refusals, so that no website can crowd the refusals of peers out of the log.
    refusals: RefusalLog,
}

impl FromIterator<String> for Origins {
    fn from_iter<I: IntoIterator<Item = String>>(origins: I) -> Self {
        let allowed: Arc<[_]> = origins.into_iter().map(|it| canonical(&it)).collect();
        for origin in allowed.iter().filter(|it| !is_origin(it)) {
            warn!(
                origin,
                "no page has this origin: in `web`, write SCHEME://HOST or SCHEME://HOST:PORT, without a path or `*`"
            );
        }
        let refusals = RefusalLog::default();
        Self { allowed, refusals }
    }
}

impl Origins {
    /// Performs the WebSocket handshake. Returns whether the client may send requests.
    pub(super) async fn admit(&self, stream: &mut TcpStream) -> io::Result<bool> {
        let from = stream.peer_addr()?.ip();
        let mut is_allowed = false;
        let check = |request: &Request, response| {
            // Clients other than browsers send no origin.
            let origin = request.headers().get("origin");
            match origin.filter(|header| !header.to_str().is_ok_and(|origin| self.allows(origin))) {
                Some(origin) => {
                    let reason =
                        format!("to let this page in, name its origin in `web`: {origin:?}");
                    self.refusals.log(from, &reason);
                }
                None => is_allowed = true,
            }
            if is_allowed || request.uri().query() == Some(EXPLAIN) {
                return Ok(response);
            }
            let mut refused = ErrorResponse::new(Some(REASON.to_owned()));
            *refused.status_mut() = StatusCode::FORBIDDEN;
            Err(refused)
        };
        let mut socket = accept_hdr_async(stream, check)
            .await
            .map_err(io::Error::other)?;
        if !is_allowed {
            let (code, reason) = (CloseCode::Policy, REASON.into());
            let close = Message::Close(Some(CloseFrame { code, reason }));
            socket.send(close).await.map_err(io::Error::other)?;
            // Closing a connection with unread bytes resets it, and the page could miss the reason.
            let stream = socket.get_mut();
            stream.shutdown().await?;
            copy(stream, &mut sink()).await?;
        }
        Ok(is_allowed)
    }

    fn allows(&self, origin: &str) -> bool {
        self.allowed.contains(&canonical(origin))
    }
}

/// Returns an origin as browsers write it: in lower case, without a trailing slash or a default port.
fn canonical(origin: &str) -> String {
    let origin = origin.trim().trim_end_matches('/').to_ascii_lowercase();
    let default_port = match origin.split_once("://") {
        Some(("http", _)) => ":80",
        Some(("https", _)) => ":443",
        _ => return origin,
    };
    origin
        .strip_suffix(default_port)
        .unwrap_or(&origin)
        .to_owned()
}

fn is_origin(text: &str) -> bool {
    let host = text.split_once("://").map(|it| it.1);
    // Pages loaded from files send `null` or `file:`.
    matches!(text, "null" | "file:")
        || host.is_some_and(|it| it.is_ascii() && !it.contains(['/', '*', '?', '#']))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_spelling_of_an_origin_does_not_matter() {
        for given in ["https://localhost/", "HTTPS://LocalHost:443"] {
            let origins = Origins::from_iter([given.to_owned()]);
            assert!(origins.allows("https://localhost"), "{given}");
            for other in ["http://localhost", "https://localhost:80", "null"] {
                assert!(!origins.allows(other), "{other}");
            }
        }
    }

    #[test]
    fn paths_wildcards_and_bare_hosts_are_not_origins() {
        assert!(is_origin("http://localhost:8000"));
        for text in ["localhost:8000", "http://localhost/poll", "http://*"] {
            assert!(!is_origin(text), "{text}");
        }
    }
}
