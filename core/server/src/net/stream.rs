//! [`Stream`]: a connection, with or without TLS.

use std::any::Any;
use std::fmt::Debug;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite};

/// Time to connect and to be welcomed.
pub const PATIENCE: Duration = Duration::from_secs(1);

/// A connection, with or without TLS.
pub type Stream = Box<dyn Connection>;

/// The properties of every [`Stream`].
pub trait Connection: AsyncRead + AsyncWrite + Debug + Send + Sync + Unpin + Any {}

impl<T: AsyncRead + AsyncWrite + Debug + Send + Sync + Unpin + Any> Connection for T {}
