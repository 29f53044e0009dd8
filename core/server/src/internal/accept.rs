//! [`accept`]: connections that come in. [`Clients`] limits those of clients, so that nodes always find room.

use std::io;
use std::sync::Arc;

use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::sleep;
use tracing::{debug, warn};

use super::stream::PATIENCE;

/// Most connections at a socket that have not said yet who is there.
const GREETINGS: usize = 64;
/// Number of files that the process needs besides its clients: for the store, the other nodes, and greetings.
const OTHER_FILES: u64 = 250;

/// The place of a connection. It is free again when this is dropped.
pub type Place = OwnedSemaphorePermit;

/// The places for clients.
#[derive(Debug, Clone)]
pub struct Clients {
    free: Arc<Semaphore>,
    places: usize,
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
        Self { free, places }
    }

    /// Returns the place for a client, if there is one.
    #[must_use]
    pub fn take(&self) -> Option<Place> {
        self.free.clone().try_acquire_owned().ok()
    }

    /// Returns the number of clients.
    #[must_use]
    pub fn count(&self) -> usize {
        self.places.saturating_sub(self.free.available_permits())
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
pub async fn accept<F>(listener: TcpListener, serve: impl Fn(TcpStream, Place) -> F)
where
    F: Future<Output = io::Result<()>> + Send + 'static,
{
    let greetings = Arc::new(Semaphore::new(GREETINGS));
    loop {
        let place = greetings.clone().acquire_owned().await;
        let place = place.expect("the semaphore is never closed");
        let stream = match listener.accept().await {
            Ok((stream, _)) => stream,
            Err(error) => {
                // Too many open files, for example: some will be closed.
                warn!(%error, "a connection cannot be taken");
                sleep(PATIENCE).await;
                continue;
            }
        };
        let connection = serve(stream, place);
        tokio::spawn(async move {
            if let Err(error) = connection.await {
                debug!(%error, "a connection has ended");
            }
        });
    }
}
