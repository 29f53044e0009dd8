//! [`Site`]: the HTTP routes for the page, the event stream and the buttons.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use raftbare_server::internal::accept::accept;
use serde::Deserialize;
use tokio::io::AsyncWriteExt as _;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc::Sender;
use tokio::time::timeout;

use super::Feed;
use super::http::{Request, respond};

/// The effect of a button on a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Verb {
    /// Kill the process, without a graceful shutdown.
    Kill,
    /// Shut the node down gracefully.
    Stop,
    Start,
    /// Partition the node from all others, in both directions.
    Cut,
    /// Heal the partition.
    Mend,
}

/// A button that was pressed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
pub(crate) struct Act {
    pub act: Verb,
    pub node: u64,
}

/// The page, and its access to the nodes.
#[derive(Debug)]
pub(super) struct Site {
    pub(super) html: String,
    pub(super) port: u16,
    pub(super) token: String,
    pub(super) feed: Arc<Feed>,
    pub(super) acts: Sender<Act>,
}

/// The status line and the plain-text body of a response.
type TextResponse = (&'static str, &'static str);

/// A browser opens connections before it needs them.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

impl Site {
    pub(super) async fn serve(self, listener: TcpListener) {
        let site = Arc::new(self);
        accept(listener, move |stream, _| {
            site.clone().handle_connection(stream)
        })
        .await;
    }

    async fn handle_connection(self: Arc<Self>, mut stream: TcpStream) -> io::Result<()> {
        stream.set_nodelay(true)?;
        let request = timeout(IDLE_TIMEOUT, Request::read(&mut stream)).await??;
        let (status, text) = match (&*request.method, &*request.path) {
            _ if !self.is_same_origin(&request) => {
                ("403 Forbidden", "only the page of this server can do that")
            }
            ("GET", "/") => return respond(&mut stream, "200 OK", "text/html", &self.html).await,
            (_, "/events" | "/acts") if !self.has_token(&request) => (
                "401 Unauthorized",
                "open the address that the server has printed",
            ),
            ("GET", "/events") => return self.send_events(stream).await,
            ("POST", "/acts") => self.act(&request.body).await,
            _ => ("404 Not Found", "there is no such page"),
        };
        respond(&mut stream, status, "text/plain", text).await
    }

    /// Returns `false` for a foreign `Host` or `Origin`, which defeats DNS rebinding and cross-site requests.
    fn is_same_origin(&self, request: &Request) -> bool {
        let names = ["127.0.0.1", "localhost"].map(|name| format!("{name}:{}", self.port));
        let is_same_origin = |host: Option<&str>| names.iter().any(|name| host == Some(name));
        let origin = request.header("origin");
        is_same_origin(request.header("host"))
            && origin.is_none_or(|it| is_same_origin(it.strip_prefix("http://")))
    }

    fn has_token(&self, request: &Request) -> bool {
        request.header("authorization") == Some(&format!("Bearer {}", self.token))
    }

    /// Streams the recent lines, then each new line. A page that reads too slowly is disconnected, and reconnects.
    async fn send_events(&self, mut stream: TcpStream) -> io::Result<()> {
        let (before, mut live) = self.feed.watch();
        respond(&mut stream, "200 OK", "application/jsonl", &before).await?;
        let mut text = String::new();
        while let Ok(line) = live.recv().await {
            text.extend([&line, "\n"]);
            if live.is_empty() {
                stream
                    .write_all(std::mem::take(&mut text).as_bytes())
                    .await?;
            }
        }
        Ok(())
    }

    async fn act(&self, body: &[u8]) -> TextResponse {
        let Ok(act) = serde_json::from_slice(body) else {
            return ("400 Bad Request", "there is no such button");
        };
        match self.acts.send(act).await {
            Ok(()) => ("204 No Content", ""),
            Err(_) => ("410 Gone", "the cluster stops"),
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncReadExt as _;
    use tokio::sync::mpsc::channel;

    use super::*;

    /// Sends a request with these headers, and returns the first line of the answer.
    async fn ask(port: u16, request: &str, headers: &[String]) -> String {
        let body = r#"{"act":"kill","node":2}"#;
        let mut text = format!("{request} HTTP/1.1\r\nConnection: close\r\n");
        for header in headers {
            text += &format!("{header}\r\n");
        }
        text += &format!("Content-Length: {}\r\n\r\n{body}", body.len());
        let mut stream = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
        stream.write_all(text.as_bytes()).await.unwrap();
        let mut answer = vec![0; 12];
        stream.read_exact(&mut answer).await.unwrap();
        String::from_utf8(answer).unwrap()
    }

    #[tokio::test]
    async fn only_the_page_with_the_token_reaches_the_nodes() {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let (acts, mut pressed) = channel(1);
        let site = Site {
            html: String::new(),
            port,
            token: "secret".to_owned(),
            feed: Arc::default(),
            acts,
        };
        tokio::spawn(site.serve(listener));
        let host = format!("Host: 127.0.0.1:{port}");
        let token = "Authorization: Bearer secret".to_owned();
        let (other, origin) = ("Host: example.org".to_owned(), "Origin: http://example.org");
        let with = |more: &[&str]| {
            let more = more.iter().map(|&it| it.to_owned());
            [host.clone()].into_iter().chain(more).collect::<Vec<_>>()
        };
        assert_eq!(ask(port, "GET /", &with(&[])).await, "HTTP/1.1 200");
        // DNS rebinding: a foreign name that resolves to this machine.
        let refused = [other, token.clone()];
        assert_eq!(ask(port, "GET /", &refused).await, "HTTP/1.1 403");
        assert_eq!(ask(port, "GET /events", &refused).await, "HTTP/1.1 403");
        for request in ["GET /events", "POST /acts"] {
            assert_eq!(ask(port, request, &with(&[])).await, "HTTP/1.1 401");
            let wrong = with(&["Authorization: Bearer wrong"]);
            assert_eq!(ask(port, request, &wrong).await, "HTTP/1.1 401");
            let foreign = with(&[&token, origin]);
            assert_eq!(ask(port, request, &foreign).await, "HTTP/1.1 403");
        }
        assert!(pressed.try_recv().is_err(), "a button was pressed");
        assert_eq!(
            ask(port, "GET /events", &with(&[&token])).await,
            "HTTP/1.1 200"
        );
        assert_eq!(
            ask(port, "POST /acts", &with(&[&token])).await,
            "HTTP/1.1 204"
        );
        let (act, node) = (Verb::Kill, 2);
        assert_eq!(pressed.recv().await, Some(Act { act, node }));
    }
}
