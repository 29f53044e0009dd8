//! The admin socket: a Unix socket in the data directory, for the user of the node and for root.

use std::io;
use std::path::Path;

use tracing::warn;

use crate::net::stream::Stream;
use crate::util::tasks::{Task, task};

/// The name of the socket.
pub(crate) const NAME: &str = "admin.sock";

/// Serves the socket at `path` until the returned task is dropped. A failure is only logged: the node works without it.
///
/// This replaces any socket at `path`, so the caller must hold the lock of the data directory. Call it within a runtime.
pub(crate) fn serve(path: &Path, serve: impl Fn(Stream) -> Task + Send + 'static) -> Task {
    match platform::Listener::bind(path) {
        Ok(listener) => task(listener.run(serve)),
        Err(error) => {
            if cfg!(unix) {
                warn!(path = %path.display(), %error, "cannot create the admin socket, so `raftbare-ctl` cannot connect here");
            }
            task(std::future::pending())
        }
    }
}

#[cfg_attr(not(feature = "ctl"), allow(dead_code, reason = "only tools connect"))]
pub(crate) async fn connect(path: &Path) -> io::Result<Stream> {
    platform::connect(path).await
}

#[cfg(unix)]
mod platform {
    use std::fs::{self, File, Permissions};
    use std::os::fd::AsRawFd as _;
    use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _, PermissionsExt as _};
    use std::os::unix::net::SocketAddr;
    use std::path::PathBuf;
    use std::time::Duration;

    use tokio::net::{UnixListener, UnixStream};
    use tokio::task::{JoinSet, spawn_blocking};
    use tokio::time::{sleep, timeout};

    use super::{Path, Stream, Task, io};
    use crate::net::stream::CONNECT_TIMEOUT;
    use crate::util::tasks::job;

    const CHECK_INTERVAL: Duration = Duration::from_secs(2);

    pub(super) struct Listener {
        listener: UnixListener,
        path: PathBuf,
        inode: u64,
    }

    impl Listener {
        pub(super) fn bind(path: &Path) -> io::Result<Self> {
            if fs::symlink_metadata(path).is_ok_and(|it| it.file_type().is_socket()) {
                fs::remove_file(path)?;
            }
            let listener = UnixListener::bind(short_path(path)?.0)?;
            fs::set_permissions(path, Permissions::from_mode(0o600))?;
            Ok(Self {
                listener,
                path: std::path::absolute(path)?,
                inode: fs::metadata(path)?.ino(),
            })
        }

        /// After an `rm -r`, a backup through this socket can save the last copy of the state.
        async fn replace_if_deleted(&mut self) {
            let path = self.path.clone();
            let rebind = move || matches!(path.try_exists(), Ok(false)).then(|| Self::bind(&path));
            if let Ok(Some(Ok(new))) = spawn_blocking(job(rebind)).await {
                *self = new;
            }
        }

        pub(super) async fn run(mut self, serve: impl Fn(Stream) -> Task) {
            let user = rustix::process::geteuid().as_raw();
            let mut connections = JoinSet::new();
            loop {
                let Ok(accepted) = timeout(CHECK_INTERVAL, self.listener.accept()).await else {
                    self.replace_if_deleted().await;
                    continue;
                };
                let Ok((stream, _)) = accepted else {
                    sleep(CONNECT_TIMEOUT).await;
                    continue;
                };
                while connections.try_join_next().is_some() {}
                // The file's mode is not enough: somebody could connect before it is set.
                let peer = stream.peer_cred();
                if peer.is_ok_and(|it| [0, user].contains(&it.uid())) {
                    connections.spawn(serve(Box::new(stream)));
                }
            }
        }
    }

    impl Drop for Listener {
        fn drop(&mut self) {
            // The next process may have replaced the socket already.
            if fs::metadata(&self.path).is_ok_and(|it| it.ino() == self.inode) {
                let _ = fs::remove_file(&self.path);
            }
        }
    }

    pub(super) async fn connect(path: &Path) -> io::Result<Stream> {
        let (path, _directory) = short_path(path)?;
        Ok(Box::new(UnixStream::connect(path).await?))
    }

    /// A socket address has about 100 bytes. On Linux, a longer path is reached through its open directory, which must
    /// outlive the returned path.
    fn short_path(path: &Path) -> io::Result<(PathBuf, Option<File>)> {
        match (SocketAddr::from_pathname(path), path.parent()) {
            (Err(_), Some(parent)) if cfg!(target_os = "linux") => {
                let directory = File::open(parent)?;
                let short = PathBuf::from(format!("/proc/self/fd/{}", directory.as_raw_fd()));
                let name = path.file_name().unwrap_or_default();
                Ok((short.join(name), Some(directory)))
            }
            _ => Ok((path.to_owned(), None)),
        }
    }
}

#[cfg(not(unix))]
mod platform {
    use super::{Path, Stream, Task, io};

    pub(super) enum Listener {}

    impl Listener {
        pub(super) fn bind(_: &Path) -> io::Result<Self> {
            Err(unsupported())
        }

        pub(super) async fn run(self, _: impl Fn(Stream) -> Task) {
            match self {}
        }
    }

    pub(super) async fn connect(_: &Path) -> io::Result<Stream> {
        Err(unsupported())
    }

    fn unsupported() -> io::Error {
        let text = "the admin socket needs Unix: if the server has TLS, enable remote administration, and use --node. \
                    Otherwise, take a backup by copying the data directory of a stopped node";
        io::Error::new(io::ErrorKind::Unsupported, text)
    }
}
