//! [`Tls`]: mutual TLS between nodes and clients whose certificates come from one certificate authority.

mod explain;
mod inspect;
mod pem;
mod role;

use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::sync::Arc;

use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use rustls::version::TLS13;
use rustls::{ClientConfig, Error, RootCertStore, ServerConfig};
use tokio::io::{AsyncWriteExt as _, copy, sink};
use tokio::net::TcpStream;
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::stream::{CONNECT_TIMEOUT, Stream};
use super::tls_report::TlsFailure;
use pem::unusable;

/// A TLS record with the fatal alert `internal_error`. Without usable files, rustls has no connection that could send it.
const INTERNAL_ERROR: [u8; 7] = [21, 3, 3, 0, 2, 2, 80];

/// The PEM files with which a node or a client authenticates itself and verifies the other end.
///
/// The files are read again for each connection, so you can renew certificates without a restart. A node also
/// checks them every second, and reports in its [`Status`](crate::Status) if they are invalid or will soon expire.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tls {
    /// The certificate of the CA that has signed the certificates of all nodes and clients. The file can contain several
    /// CAs.
    pub ca: PathBuf,
    /// The certificate of this node or client, followed by any intermediate certificates.
    ///
    /// A node's certificate must contain the host of the node's address: a name or an IP address. If it
    /// lists extended key usages, it needs both `serverAuth` and `clientAuth`. Limit a client's certificate to
    /// `clientAuth`, so that it cannot act as a node.
    pub certificate: PathBuf,
    /// The private key of this certificate, without a passphrase.
    pub key: PathBuf,
}

/// The parsed contents of the files.
struct Files {
    roots: Arc<RootCertStore>,
    /// Never empty.
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
}

impl Tls {
    /// Returns an error if the files cannot be used.
    pub(crate) fn check(&self) -> Result<(), String> {
        self.server().map(drop)
    }

    /// Returns the files of the CA, the certificate and the key.
    pub(crate) fn paths(&self) -> [&PathBuf; 3] {
        [&self.ca, &self.certificate, &self.key]
    }

    /// Performs the client side of the TLS handshake with the node at `address`.
    pub(crate) async fn connect(&self, stream: TcpStream, address: &str) -> io::Result<Stream> {
        let name = server_name(address).ok_or_else(|| {
            refused(format!(
                "the host of `{address}` is neither a name nor an IP address: correct the address"
            ))
        })?;
        let connector = TlsConnector::from(self.read(Self::client).await?);
        let stream = connector.connect(name, stream).await;
        let stream = stream.map_err(|error| match error.kind() {
            kind @ (ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset) => {
                let text = "the other end has closed the connection: check that it uses TLS, too";
                io::Error::new(kind, text)
            }
            _ => self.explain(error),
        });
        Ok(Box::new(stream?))
    }

    /// Performs the server side of the TLS handshake, and verifies the client's certificate.
    pub(crate) async fn accept(&self, stream: TcpStream) -> io::Result<Stream> {
        let acceptor = match self.read(Self::server).await {
            Ok(config) => TlsAcceptor::from(config),
            Err(error) => {
                close(stream, &INTERNAL_ERROR).await;
                return Err(error);
            }
        };
        match timeout(CONNECT_TIMEOUT, acceptor.accept(stream).into_fallible()).await? {
            Ok(stream) => Ok(Box::new(stream)),
            Err((error, stream)) => {
                close(stream, &[]).await;
                Err(self.explain(error))
            }
        }
    }

    /// Reads the files on another thread, so that a slow disk does not hold up other connections.
    async fn read<T: Send + 'static>(
        &self,
        configure: fn(&Self) -> Result<T, String>,
    ) -> io::Result<T> {
        let this = self.clone();
        let read = spawn_blocking(move || configure(&this)).await;
        let peer_defect = None;
        read.map_err(io::Error::other)?
            .map_err(|text| TlsFailure { text, peer_defect }.into())
    }

    fn client(&self) -> Result<Arc<ClientConfig>, String> {
        let files = self.files()?;
        let config = ClientConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&TLS13])
            .map_err(|error| error.to_string())?
            .with_root_certificates(files.roots)
            .with_client_auth_cert(files.chain, files.key);
        config.map(Arc::new).map_err(|error| self.mismatch(&error))
    }

    fn server(&self) -> Result<Arc<ServerConfig>, String> {
        let files = self.files()?;
        let config = ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&TLS13])
            .map_err(|error| error.to_string())?
            .with_client_cert_verifier(client_verifier(files.roots)?)
            .with_single_cert(files.chain, files.key);
        let mut config = config.map_err(|error| self.mismatch(&error))?;
        // No session resumption, so that every connection verifies the certificates.
        config.send_tls13_tickets = 0;
        Ok(Arc::new(config))
    }

    fn files(&self) -> Result<Files, String> {
        let mut roots = RootCertStore::empty();
        for authority in pem::certificates(&self.ca)? {
            let added = roots.add(authority);
            added.map_err(|_| unusable(&self.ca, "certificate"))?;
        }
        Ok(Files {
            roots: Arc::new(roots),
            chain: pem::certificates(&self.certificate)?,
            key: pem::key(&self.key)?,
        })
    }

    fn mismatch(&self, error: &Error) -> String {
        let (certificate, key) = (self.certificate.display(), self.key.display());
        match error {
            Error::InconsistentKeys(_) => format!(
                "the key {key} does not belong to the certificate {certificate}: use two files that were made together"
            ),
            Error::InvalidCertificate(_) => unusable(&self.certificate, "certificate"),
            _ => pem::unsupported_key(&self.key),
        }
    }
}

/// Sends `last`, then closes a refused connection.
async fn close(mut stream: TcpStream, last: &[u8]) {
    let _ = stream.write_all(last).await;
    // Closing a connection with unread bytes resets it, and the other end could miss the reason.
    let _ = stream.shutdown().await;
    let _ = timeout(CONNECT_TIMEOUT, copy(&mut stream, &mut sink())).await;
}

/// Returns rustls's default provider, whichever provider the application has installed for its process.
fn provider() -> Arc<CryptoProvider> {
    Arc::new(aws_lc_rs::default_provider())
}

fn client_verifier(roots: Arc<RootCertStore>) -> Result<Arc<dyn ClientCertVerifier>, String> {
    let verifier = WebPkiClientVerifier::builder_with_provider(roots, provider());
    verifier.build().map_err(|error| error.to_string())
}

/// Returns the name that the certificate of the node at `address` must contain.
fn server_name(address: &str) -> Option<ServerName<'static>> {
    let host = address.rsplit_once(':').map_or(address, |it| it.0);
    ServerName::try_from(host.trim_matches(['[', ']']).to_owned()).ok()
}

/// Returns a permanent error, which clients do not retry.
fn refused(text: String) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, text)
}
