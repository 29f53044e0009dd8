//! [`Stream`]: a connection, with or without TLS.

use std::any::Any;
use std::fmt::Debug;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite};

/// The timeout for each step of opening a connection, such as the TCP connect or the handshake.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// A connection, with or without TLS.
pub(crate) type Stream = Box<dyn Connection>;

/// The traits that every [`Stream`] implements.
pub(crate) trait Connection:
    AsyncRead + AsyncWrite + Debug + Send + Sync + Unpin + Any
{
}

impl<T: AsyncRead + AsyncWrite + Debug + Send + Sync + Unpin + Any> Connection for T {}
