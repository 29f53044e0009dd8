//! The JSON API: writes, reads and queries over HTTP. This file has its connections and their limits.

use std::convert::Infallible;
use std::io;
use std::sync::Mutex;
use std::time::Duration;

use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::io::{copy, sink};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::time::timeout;
use tracing::info;

use crate::Stop;
use crate::net::accept::{ClientLimit, ConnectionPermit};
use crate::net::handshake::accept_stream;
use crate::net::listen::{self, Settings};
use crate::net::stream::CONNECT_TIMEOUT;
use crate::rpc::connection::{Connections, IDLE};
use crate::telemetry::http::MAX_HEADER_BYTES;
use crate::util::lock::lock;

mod failure;
mod request;
mod routes;
mod token;

/// The settings of the API.
#[derive(Debug, Clone)]
pub(crate) struct JsonApi {
    pub(crate) listen: String,
    /// How long a request waits for the cluster.
    pub(crate) timeout: Duration,
}

impl JsonApi {
    pub(crate) async fn open(&self, has_tls: bool) -> Result<Vec<TcpListener>, Stop> {
        let settings = Settings {
            id: "`json_api`",
            listen: "`json_api`",
            has_tls,
        };
        let listeners = listen::listen(&self.listen, Some(&self.listen), settings).await?;
        for address in listeners.iter().flat_map(TcpListener::local_addr) {
            info!(%address, "serves the JSON API");
        }
        Ok(listeners)
    }
}

/// The limit against which a connection counts. The header of its first request takes the place of a handshake.
struct Slot {
    permit: ConnectionPermit,
    is_client: bool,
}

impl Slot {
    /// Returns whether the connection counts as a client from now on.
    fn admit(&mut self, clients: &ClientLimit) -> bool {
        if !self.is_client
            && let Some(permit) = clients.take()
        {
            self.permit = permit;
            self.is_client = true;
        }
        self.is_client
    }
}

impl Connections {
    /// Serves an HTTP client until its connection closes.
    pub(crate) async fn serve_json_api(
        self,
        stream: TcpStream,
        handshake_permit: ConnectionPermit,
        request_timeout: Duration,
    ) -> io::Result<()> {
        let from = stream.peer_addr()?.ip();
        let stream = accept_stream(stream, self.tls.as_ref()).await;
        let mut stream = stream.inspect_err(|error| self.log_refusal(from, error))?;
        let slot = Mutex::new(Slot {
            permit: handshake_permit,
            is_client: false,
        });
        // The time in which the client must read the last response, and send the next header. hyper limits only the latter.
        let (patience, changes) = watch::channel(CONNECT_TIMEOUT);
        let service = service_fn(|request| async {
            // The body and the call have their own timeouts.
            patience.send_replace(Duration::MAX);
            let is_admitted = lock(&slot).admit(&self.clients);
            let response = routes::respond(&self, request, is_admitted, request_timeout).await;
            patience.send_replace(IDLE);
            Ok::<_, Infallible>(response)
        });
        let connection = http1::Builder::new()
            .half_close(true)
            .max_buf_size(MAX_HEADER_BYTES)
            .serve_connection(TokioIo::new(&mut stream), service);
        let result = tokio::select! {
            biased;
            result = connection => result.map_err(io::Error::other),
            () = expiry(changes) => return Err(io::ErrorKind::TimedOut.into()),
        };
        // Closing a connection with an unread body resets it, and the client could miss the refusal.
        let _ = timeout(CONNECT_TIMEOUT, copy(&mut stream, &mut sink())).await;
        result
    }
}

/// Waits until a duration has passed without being replaced.
async fn expiry(mut patience: watch::Receiver<Duration>) {
    loop {
        let limit = *patience.borrow_and_update();
        let Ok(Ok(())) = timeout(limit, patience.changed()).await else {
            return;
        };
    }
}
