//! [`HttpServer`]: serves a [`Monitor`] over HTTP.
//!
//! The server has its own thread, because it starts before the node's threads, and must answer while they are blocked.

use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use hyper::body::Incoming;
use hyper::header::{ALLOW, CONTENT_TYPE, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime;
use tokio::sync::oneshot;
use tokio::time::timeout;
use tracing::info;
use tracing::subscriber::{NoSubscriber, set_default};

use super::monitor::{Monitor, Unhealthy};
use crate::Stop;
use crate::net::accept::{ConnectionPermit, accept};
use crate::net::listen::{Settings, listen};
use crate::util::tasks::job;

/// The time for one request and its response.
const CONNECTION_TIMEOUT: Duration = Duration::from_secs(30);
pub(crate) const MAX_HEADER_BYTES: usize = 32 << 10;
pub(crate) const TEXT: &str = "text/plain; charset=utf-8";
pub(crate) const JSON: &str = "application/json";
const SETTINGS: Settings = Settings {
    id: "`http`",
    listen: "`http`",
    // This port shows no state, and changes nothing.
    loopback_only: None,
};

/// A handle to the server's thread. Dropping it closes the port.
#[derive(Debug)]
pub(crate) struct HttpServer {
    end: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl HttpServer {
    /// Starts the thread, and waits until it listens.
    pub(crate) async fn start(address: String, monitor: Monitor) -> Result<Self, Stop> {
        let cannot = |error| Stop::cannot_start("the HTTP server", error);
        let ((end, ended), (opened, result)) = (oneshot::channel(), oneshot::channel());
        let run = move || {
            // A log that nobody reads must not block this thread.
            let _no_log = set_default(NoSubscriber::new());
            let runtime = match runtime::Builder::new_current_thread().enable_all().build() {
                Ok(runtime) => runtime,
                Err(error) => return drop(opened.send(Err(cannot(error)))),
            };
            runtime.spawn(async move { drop(opened.send(open(&address, monitor).await)) });
            let _ = runtime.block_on(ended);
            // A DNS lookup must not delay the end.
            runtime.shutdown_background();
        };
        let thread = thread::Builder::new()
            .name("raft-http".into())
            .spawn(job(run));
        let this = Self {
            end: Some(end),
            thread: Some(thread.map_err(cannot)?),
        };
        for address in result.await.map_err(|it| cannot(io::Error::other(it)))?? {
            info!(%address, "serves probes and metrics over HTTP");
        }
        Ok(this)
    }
}

impl Drop for HttpServer {
    fn drop(&mut self) {
        drop(self.end.take());
        let _ = self.thread.take().map(JoinHandle::join);
    }
}

/// Starts accepting connections, and returns the bound addresses.
async fn open(address: &str, monitor: Monitor) -> Result<Vec<SocketAddr>, Stop> {
    let listeners = listen(address, Some(address), SETTINGS).await?;
    let bound = listeners.iter().flat_map(TcpListener::local_addr).collect();
    for listener in listeners {
        let monitor = monitor.clone();
        tokio::spawn(accept(listener, move |stream, permit| {
            serve(stream, permit, monitor.clone())
        }));
    }
    Ok(bound)
}

/// Answers one request. The connection keeps its permit, so that HTTP clients cannot use up the node's file descriptors.
async fn serve(stream: TcpStream, _permit: ConnectionPermit, monitor: Monitor) -> io::Result<()> {
    let service =
        service_fn(|request| async { Ok::<_, Infallible>(route(request, &monitor).await) });
    let connection = http1::Builder::new()
        .keep_alive(false)
        .half_close(true)
        .max_buf_size(MAX_HEADER_BYTES)
        .serve_connection(TokioIo::new(stream), service);
    timeout(CONNECTION_TIMEOUT, connection)
        .await?
        .map_err(io::Error::other)
}

async fn route(request: Request<Incoming>, monitor: &Monitor) -> Response<String> {
    if !matches!(*request.method(), Method::GET | Method::HEAD) {
        let text = "this port serves probes and metrics: use GET. For writes, reads and queries, use the port of --json-api\n";
        let mut refusal = response(StatusCode::METHOD_NOT_ALLOWED, TEXT, text.into());
        refusal
            .headers_mut()
            .insert(ALLOW, HeaderValue::from_static("GET, HEAD"));
        return refusal;
    }
    match request.uri().path() {
        "/livez" => verdict(monitor.live()),
        "/readyz" => verdict(monitor.ready().await),
        "/metrics" => response(
            StatusCode::OK,
            "text/plain; version=0.0.4",
            monitor.metrics().await,
        ),
        "/status" => {
            let json =
                serde_json::to_string_pretty(&monitor.status()).expect("a status has a JSON form");
            response(StatusCode::OK, JSON, json + "\n")
        }
        _ => response(
            StatusCode::NOT_FOUND,
            TEXT,
            "use /livez, /readyz, /metrics or /status\n".into(),
        ),
    }
}

fn verdict(result: Result<(), Unhealthy>) -> Response<String> {
    match result {
        Ok(()) => response(StatusCode::OK, TEXT, "ok\n".into()),
        Err(reason) => response(StatusCode::SERVICE_UNAVAILABLE, TEXT, format!("{reason}\n")),
    }
}

pub(crate) fn response(
    code: StatusCode,
    content_type: &'static str,
    body: String,
) -> Response<String> {
    let mut response = Response::new(body);
    *response.status_mut() = code;
    response
        .headers_mut()
        .insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}
