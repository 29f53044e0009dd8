//! Replaces `tls.rs` when the feature `tls` is off. This [`Tls`] is uninhabited, so an `Option<Tls>` is always `None`.

use std::io;
use std::path::PathBuf;

use tokio::net::TcpStream;

use super::stream::Stream;
use super::tls_report::Inspection;

/// TLS settings, which cannot be constructed without the feature `tls`.
#[derive(Debug, Clone)]
pub(crate) enum Tls {}

impl Tls {
    pub(crate) fn check(&self) -> Result<(), String> {
        match *self {}
    }

    pub(crate) fn paths(&self) -> [&PathBuf; 3] {
        match *self {}
    }

    pub(crate) fn inspect(&self, _: &str) -> Inspection {
        match *self {}
    }

    pub(crate) fn inspect_peer(&self, _: &Stream) -> Inspection {
        match *self {}
    }

    pub(crate) async fn connect(&self, _: TcpStream, _: &str) -> io::Result<Stream> {
        match *self {}
    }

    pub(crate) async fn accept(&self, _: TcpStream) -> io::Result<Stream> {
        match *self {}
    }

    pub(crate) async fn is_client_only(&self, _: &Stream) -> io::Result<bool> {
        match *self {}
    }

    pub(crate) fn explain(&self, _: io::Error) -> io::Error {
        match *self {}
    }
}
