//! [`accept`]: the accept loop. [`ClientLimit`] limits client connections, so that peers can always connect.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};
use tokio::time::sleep;
use tracing::warn;

use super::stream::CONNECT_TIMEOUT;
use crate::util::tasks::{Task, task};

mod limit;
pub(crate) mod loans;
mod pending;

pub(crate) use limit::ClientLimit;
pub(crate) use limit::file_limit;
pub use limit::raise_file_limit;
pub(crate) use pending::ConnectionPermit;
use pending::{PendingHandshakes, Serve};

/// Serves each connection in its own task. `serve` must drop the permit as soon as the handshake is complete.
pub fn accept<F>(
    listener: TcpListener,
    serve: impl Fn(TcpStream, ConnectionPermit) -> F + Send + Sync + 'static,
) -> Task
where
    F: Future<Output = io::Result<()>> + Send + 'static,
{
    let serve = move |stream, permit| task(serve(stream, permit));
    accept_until(
        listener,
        Arc::new(serve),
        Some(CONNECT_TIMEOUT),
        task(std::future::pending()),
    )
}

/// Like [`accept`], but closes the port at the `end`. Without a `first_byte_timeout`, `serve` also gets silent connections.
pub(crate) fn accept_until(
    listener: TcpListener,
    serve: Serve,
    first_byte_timeout: Option<Duration>,
    mut end: Task,
) -> Task {
    task(async move {
        let mut handshakes = PendingHandshakes::new(first_byte_timeout);
        loop {
            let accepted = tokio::select! {
                biased;
                () = &mut end => break,
                accepted = listener.accept() => accepted,
            };
            match accepted {
                Ok((stream, _)) => handshakes.spawn(stream, serve.clone()).await,
                Err(error) if is_connection_error(&error) => {}
                Err(error) => {
                    // For example, too many open files. Wait for some to be closed.
                    warn!(%error, "cannot accept a connection");
                    sleep(CONNECT_TIMEOUT).await;
                }
            }
        }
        for stream in close(listener).into_iter().flatten() {
            handshakes.spawn(stream, serve.clone()).await;
        }
    })
}

/// Closes a port, and returns its backlog. The kernel would reset these connections, whose clients may have sent requests.
fn close(listener: TcpListener) -> io::Result<Vec<TcpStream>> {
    const MAX_BACKLOG: usize = 1_024;
    // The runtime may not know of the latest connections yet. The socket stays nonblocking.
    let listener = listener.into_std()?;
    let backlog = listener.incoming().take(MAX_BACKLOG).map_while(Result::ok);
    let register = |stream: std::net::TcpStream| {
        stream.set_nonblocking(true)?;
        TcpStream::from_std(stream)
    };
    Ok(backlog.flat_map(register).collect())
}

/// Returns whether the error concerns only the new connection, and not the listener.
fn is_connection_error(error: &io::Error) -> bool {
    use io::ErrorKind::{
        ConnectionAborted, ConnectionRefused, ConnectionReset, HostUnreachable, NetworkUnreachable,
        TimedOut,
    };
    matches!(
        error.kind(),
        ConnectionAborted
            | ConnectionRefused
            | ConnectionReset
            | HostUnreachable
            | NetworkUnreachable
            | TimedOut
    )
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::time::timeout;

    use super::*;

    /// Waits without a timeout for a handshake of two bytes, then echoes.
    async fn echo(mut stream: TcpStream, permit: ConnectionPermit) -> io::Result<()> {
        stream.read_u16().await?;
        drop(permit);
        let (mut from, mut to) = stream.split();
        tokio::io::copy(&mut from, &mut to).await.map(drop)
    }

    #[tokio::test]
    async fn stalled_handshakes_are_evicted_and_finished_ones_stay() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(accept(listener, echo));
        let send = async |bytes: &[u8]| {
            let mut stream = TcpStream::connect(address).await.unwrap();
            stream.write_all(bytes).await.unwrap();
            stream
        };
        let early = send(b"hi").await;
        let mut stalled = Vec::new();
        for number in 0..100 {
            stalled.push(send(if number < 70 { b"h" } else { b"" }).await);
        }
        for mut member in [send(b"hi").await, early] {
            member.write_u8(7).await.unwrap();
            let answer = timeout(Duration::from_secs(60), member.read_u8()).await;
            assert_eq!(answer.unwrap().unwrap(), 7);
        }
    }

    #[cfg(unix)]
    #[test]
    fn a_client_that_has_hung_up_causes_no_pause() {
        use rustix::io::Errno;
        assert!(is_connection_error(&Errno::CONNABORTED.into()));
        assert!(!is_connection_error(&Errno::MFILE.into()));
    }

    #[tokio::test]
    async fn a_silent_connection_is_closed_without_being_served() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let serve = |mut stream: TcpStream, _| async move { stream.write_u8(1).await };
        tokio::spawn(accept(listener, serve));
        let mut silent = TcpStream::connect(address).await.unwrap();
        assert_eq!(silent.read(&mut [0]).await.unwrap(), 0);
    }
}
