//! Tells a node's certificate from a client's. The TLS handshake checks only `clientAuth`, which both have.

use std::any::Any;
use std::io;

use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::UnixTime;
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, Error};
use tokio::net::TcpStream;
use tokio_rustls::server::TlsStream;

use super::{Tls, provider};
use crate::net::stream::Stream;

impl Tls {
    /// Returns whether the other end of an incoming connection has a certificate that does not allow `serverAuth`.
    pub(crate) async fn is_client_only(&self, stream: &Stream) -> io::Result<bool> {
        let stream = (&**stream as &dyn Any).downcast_ref::<TlsStream<TcpStream>>();
        let chain = stream.and_then(|stream| stream.get_ref().1.peer_certificates());
        let Some((leaf, intermediates)) = chain.and_then(<[_]>::split_first) else {
            return Ok(true);
        };
        let roots = self.read(Self::files).await?.roots;
        let algorithms = provider().signature_verification_algorithms.all;
        let verified = ParsedCertificate::try_from(leaf).and_then(|leaf| {
            let now = UnixTime::now();
            verify_server_cert_signed_by_trust_anchor(&leaf, &roots, intermediates, now, algorithms)
        });
        match verified {
            Ok(()) => Ok(false),
            Err(Error::InvalidCertificate(
                CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. },
            )) => Ok(true),
            Err(error) => Err(self.explain(io::Error::other(error))),
        }
    }
}
