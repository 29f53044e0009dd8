//! The JSON API: writes, reads and queries over HTTP. This file has its connections and their limits.
//!
//! When the node begins to [drain](super::drain), the port closes, so that load balancers and clients connect elsewhere. Each open
//! connection ends after its next response, or when its client [has had its time](patience).

use std::convert::Infallible;
use std::io;
use std::pin::pin;
use std::sync::{Arc, Mutex};

use hyper::header::{CONNECTION, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::io::AsyncReadExt as _;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, watch};
use tokio::time::timeout;
use tracing::info;

use crate::Stop;
use crate::net::accept::loans::Loan;
use crate::net::accept::{ClientLimit, ConnectionPermit, accept_until};
use crate::net::handshake::accept_stream;
use crate::net::listen::{self, Settings};
use crate::net::stream::CONNECT_TIMEOUT;
use crate::rpc::connection::Connections;
use crate::rpc::drain::DrainGuard;
use crate::telemetry::http::MAX_HEADER_BYTES;
use crate::util::lock::lock;
use crate::util::tasks::{Task, task};

mod caller;
mod failure;
mod patience;
mod request;
mod routes;
mod token;

use caller::Caller;
pub(crate) use routes::RequestLimits;

/// The settings of the API.
#[derive(Debug, Clone)]
pub(crate) struct JsonApi {
    pub(crate) listen: String,
    pub(crate) limits: RequestLimits,
}

impl JsonApi {
    pub(crate) async fn open(
        &self,
        loopback_only: Option<&'static str>,
    ) -> Result<Vec<TcpListener>, Stop> {
        let settings = Settings {
            id: "`json_api`",
            listen: "`json_api`",
            loopback_only,
        };
        let listeners = listen::listen(&self.listen, Some(&self.listen), settings).await?;
        for address in listeners.iter().flat_map(TcpListener::local_addr) {
            info!(%address, "serves the JSON API");
        }
        Ok(listeners)
    }

    /// Serves a port until the node drains.
    pub(crate) fn accept(&self, listener: TcpListener, mut node: Connections) -> Task {
        node.calls_while_draining = true;
        let first_byte_timeout = node.tls.is_some().then_some(CONNECT_TIMEOUT);
        let begun = node.drain.guard().begun();
        let limits = self.limits;
        // The accept loop, and each connection that it has not started yet, hold this guard through `serve`.
        let guard = node.drain.guard();
        let serve = move |stream, permit| {
            task(
                node.clone()
                    .serve_json_api(stream, permit, limits, guard.clone()),
            )
        };
        accept_until(
            listener,
            Arc::new(serve),
            first_byte_timeout,
            task(async { _ = begun.await }),
        )
    }
}

/// The limit against which a connection counts. Until its first request, a connection can be closed in favor of another.
enum Slot {
    Lent(Loan),
    /// No client permit was free, so the connection counts as a pending handshake.
    Pending {
        _permit: ConnectionPermit,
    },
    Client {
        _permit: ConnectionPermit,
    },
}

impl Slot {
    /// Returns whether the connection counts as a client from now on.
    fn admit(&mut self, clients: &ClientLimit) -> bool {
        let permit = match self {
            Self::Lent(loan) => loan.keep(),
            Self::Pending { .. } => clients.take_for_http(),
            Self::Client { .. } => return true,
        };
        let Some(_permit) = permit else {
            return false;
        };
        *self = Self::Client { _permit };
        true
    }
}

impl Connections {
    /// Serves an HTTP client until its connection closes.
    async fn serve_json_api(
        self,
        stream: TcpStream,
        handshake_permit: ConnectionPermit,
        limits: RequestLimits,
        _guard: DrainGuard,
    ) -> io::Result<()> {
        let from = stream.peer_addr()?.ip();
        let stream = accept_stream(stream, self.tls.as_ref()).await;
        let caller = Caller::new(stream.inspect_err(|error| self.log_refusal(from, error))?);
        let recalled = Arc::new(Notify::new());
        let pending = Slot::Pending {
            _permit: handshake_permit,
        };
        let loan = self.clients.lend(recalled.clone());
        let slot = Mutex::new(loan.map_or(pending, Slot::Lent));
        // The body and the call have their own timeouts.
        let (is_in_request, changes) = watch::channel(false);
        let service = service_fn(|request| async {
            is_in_request.send_replace(true);
            let is_admitted = lock(&slot).admit(&self.clients);
            let mut response = routes::respond(&self, &caller, request, is_admitted, limits).await;
            if self.drain.has_begun() {
                response
                    .headers_mut()
                    .insert(CONNECTION, HeaderValue::from_static("close"));
            }
            is_in_request.send_replace(false);
            Ok::<_, Infallible>(response)
        });
        let connection = http1::Builder::new()
            // socat and `nc -N` close their sending side after the request, and then wait for the response.
            .half_close(true)
            .max_buf_size(MAX_HEADER_BYTES)
            .serve_connection(TokioIo::new(&caller), service);
        let served = async {
            let mut connection = pin!(connection);
            tokio::select! {
                biased;
                result = &mut connection => return result,
                () = patience::for_last_request(&self.drain) => {}
            }
            connection.as_mut().graceful_shutdown();
            connection.await
        };
        let result = tokio::select! {
            biased;
            result = served => result.map_err(io::Error::other),
            () = recalled.notified() => return Ok(()),
            () = patience::between_requests(changes, &self.drain) => return Err(io::ErrorKind::TimedOut.into()),
        };
        tokio::select! {
            () = discard_input(&caller) => {}
            () = patience::for_transfer(&self.drain) => {}
        }
        result
    }
}

/// Reads until the client closes or pauses. Closing a connection with an unread body resets it, and the client could miss the
/// refusal.
async fn discard_input(mut stream: &Caller) {
    let mut buffer = vec![0; 8 << 10];
    while let Ok(Ok(1..)) = timeout(patience::PAUSE, stream.read(&mut buffer)).await {}
}
