//! [`accept`]: connections that come in. [`Clients`] limits those of clients, so that nodes always find room.

use std::io;
use std::sync::Arc;

use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::time::sleep;
use tracing::warn;

use super::stream::PATIENCE;
use crate::util::tasks::{Task, task};

mod pending;

pub use pending::ConnectionPermit;
use pending::{Greetings, Serve};

/// Number of files that the process needs besides its clients: for the store, the other nodes, and greetings.
const OTHER_FILES: u64 = 250;

/// The places for clients.
#[derive(Debug, Clone)]
pub struct Clients {
    free: Arc<Semaphore>,
}

impl Clients {
    /// Makes as many places as the process can open files for, but at least 16.
    #[must_use]
    pub fn new() -> Self {
        #[cfg(unix)]
        let files = rustix::process::getrlimit(rustix::process::Resource::Nofile).current;
        #[cfg(not(unix))]
        let files: Option<u64> = None;
        let places = files.unwrap_or(10_000).saturating_sub(OTHER_FILES);
        let places = usize::try_from(places.max(16)).unwrap_or(usize::MAX);
        let places = places.min(Semaphore::MAX_PERMITS);
        let free = Arc::new(Semaphore::new(places));
        Self { free }
    }

    /// Returns the place for a client, if there is one.
    #[must_use]
    pub fn take(&self) -> Option<ConnectionPermit> {
        let permit = self.free.clone().try_acquire_owned().ok()?;
        Some(ConnectionPermit(Arc::new(permit)))
    }
}

impl Default for Clients {
    fn default() -> Self {
        Self::new()
    }
}

/// Lets this process open as many files as the system allows. Often, the limit is much lower at first.
pub fn raise_file_limit() {
    #[cfg(unix)]
    {
        use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
        let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
        let current = maximum;
        // Without that, there are places for fewer clients.
        let _ = setrlimit(Resource::Nofile, Rlimit { current, maximum });
    }
}

/// Serves each connection in a task of its own. `serve` must drop the place as soon as it knows who is there.
pub fn accept<F>(
    listener: TcpListener,
    serve: impl Fn(TcpStream, ConnectionPermit) -> F + Send + Sync + 'static,
) -> Task
where
    F: Future<Output = io::Result<()>> + Send + 'static,
{
    let serve = move |stream, place| task(serve(stream, place));
    accept_all(listener, Arc::new(serve))
}

fn accept_all(listener: TcpListener, serve: Serve) -> Task {
    task(async move {
        let mut greetings = Greetings::new();
        loop {
            match listener.accept().await {
                Ok((stream, _)) => greetings.begin(stream, serve.clone()).await,
                Err(error) if concerns_one_connection(&error) => {}
                Err(error) => {
                    // Too many open files, for example: some will be closed.
                    warn!(%error, "a connection cannot be taken");
                    sleep(PATIENCE).await;
                }
            }
        }
    })
}

/// Whether the new connection has failed, and not the listener.
fn concerns_one_connection(error: &io::Error) -> bool {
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
    use std::time::Duration;

    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::time::timeout;

    use super::*;

    /// Waits forever for a greeting of two bytes, then echoes.
    async fn echo(mut stream: TcpStream, greeting: ConnectionPermit) -> io::Result<()> {
        stream.read_u16().await?;
        drop(greeting);
        let (mut from, mut to) = stream.split();
        tokio::io::copy(&mut from, &mut to).await.map(drop)
    }

    #[tokio::test]
    async fn stalled_greetings_give_way_and_finished_ones_stay() {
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
        assert!(concerns_one_connection(&Errno::CONNABORTED.into()));
        assert!(!concerns_one_connection(&Errno::MFILE.into()));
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
