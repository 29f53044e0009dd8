//! Checks a node's own files, or a peer's chain, with the verifiers of a handshake, and finds when certificates expire.

use std::any::Any;
use std::time::Duration;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::ServerCertVerifier as _;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::{CertificateError, Error};
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;
use x509_cert::certificate::{CertificateInner, Raw};
use x509_cert::der::{DateTime, Decode as _};

use super::explain::{Defect, is_early, is_of_ca};
use super::{Tls, client_verifier, pem, provider, server_name};
use crate::net::stream::Stream;
use crate::net::tls_report::{Expiry, Inspection};

type Certificate = CertificateInner<Raw>;

impl Tls {
    /// Checks the files of the node at `address`, which is empty if unknown. This blocks on the disk.
    pub(crate) fn inspect(&self, address: &str) -> Inspection {
        let chain = pem::certificates(&self.certificate).unwrap_or_default();
        let (chain, authorities) = (parse(&chain), self.authorities());
        let path = Path::find(&chain, &authorities);
        Inspection {
            defect: self.verify(address).err(),
            certificate: path.first_expiry(&self.certificate.display().to_string()),
            ca: path.ca.map(|it| expiry(it, &self.ca.display().to_string())),
        }
    }

    /// Checks the chain that the other end of an outgoing connection has presented. This blocks on the disk.
    pub(crate) fn inspect_peer(&self, stream: &Stream) -> Inspection {
        let stream = (&**stream as &dyn Any).downcast_ref::<TlsStream<TcpStream>>();
        let presented = stream.and_then(|it| it.get_ref().1.peer_certificates());
        let presented = presented.unwrap_or_default();
        let (chain, authorities) = (parse(presented), self.authorities());
        Inspection {
            defect: self.defect_as_client(presented),
            certificate: Path::find(&chain, &authorities).first_expiry("its certificate"),
            ca: None,
        }
    }

    /// Returns why this node would refuse a connection from a peer, whose chain it has only verified as that of a server.
    fn defect_as_client(&self, chain: &[CertificateDer<'_>]) -> Option<String> {
        let (leaf, intermediates) = chain.split_first()?;
        let verifier = client_verifier(self.files().ok()?.roots).ok()?;
        let verified = verifier.verify_client_cert(leaf, intermediates, UnixTime::now());
        let Err(Error::InvalidCertificate(error)) = verified else {
            return None;
        };
        let Defect { fact, remedy } = Defect::of(&error, &self.ca);
        Some(format!("its certificate {fact}: {remedy}"))
    }

    fn authorities(&self) -> Vec<Certificate> {
        parse(&pem::certificates(&self.ca).unwrap_or_default())
    }

    /// Fails unless a peer with the same CA would accept this node, both as a client and as a server.
    fn verify(&self, address: &str) -> Result<(), String> {
        self.check()?;
        let files = self.files()?;
        let (leaf, intermediates) = (&files.chain[0], &files.chain[1..]);
        let now = UnixTime::now();
        let as_client =
            client_verifier(files.roots.clone())?.verify_client_cert(leaf, intermediates, now);
        as_client.map_err(|error| self.describe(&error, &files.chain))?;
        let Some(name) = server_name(address) else {
            return Ok(());
        };
        let servers = WebPkiServerVerifier::builder_with_provider(files.roots, provider());
        let servers = servers.build().map_err(|error| error.to_string())?;
        let as_server = servers.verify_server_cert(leaf, intermediates, &name, &[], now);
        as_server
            .map(drop)
            .map_err(|error| self.describe(&error, &files.chain))
    }

    /// Says more than [`Defect::of`] can without the chain: that it is self-signed, or which issuer it lacks.
    fn defect_of_issuer(&self, error: &CertificateError, chain: &[Certificate]) -> Option<Defect> {
        let ca = self.ca.display();
        let is_unknown = matches!(error, CertificateError::UnknownIssuer);
        let leaf = chain.first()?.tbs_certificate();
        if leaf.issuer() == leaf.subject() && (is_unknown || is_of_ca(error)) {
            return Some(Defect {
                fact: "is self-signed".into(),
                remedy: format!(
                    "use a certificate that a separate CA has signed, with that CA in {ca}"
                ),
            });
        }
        let last = Path::find(chain, &[]).chain.last()?.tbs_certificate();
        let issuer = last.issuer();
        (is_unknown && issuer != last.subject()).then(|| Defect {
            fact: format!("is not from the authority in {ca}, or lacks an intermediate certificate"),
            remedy: format!(
                "neither file has the issuer `{issuer}`. If that is an intermediate CA, append its certificate to the first \
                 file. Otherwise, replace the file that is not from the cluster's CA"
            ),
        })
    }

    fn describe(&self, error: &Error, chain: &[CertificateDer<'_>]) -> String {
        let file = self.certificate.display();
        let Error::InvalidCertificate(error) = error else {
            return format!("{file} cannot be used: {error}");
        };
        let Defect { fact, remedy } = self
            .defect_of_issuer(error, &parse(chain))
            .unwrap_or_else(|| Defect::of(error, &self.ca));
        let limit = match error {
            CertificateError::ExpiredContext { not_after, .. } => Some(not_after),
            CertificateError::NotValidYetContext { not_before, .. } => Some(not_before),
            _ => None,
        };
        let since_1970 = limit.map(|it| Duration::from_secs(it.as_secs()));
        match since_1970.and_then(|it| DateTime::from_unix_duration(it).ok()) {
            Some(date) if is_early(error) => format!("{file} {fact} ({date}): {remedy}"),
            Some(date) => format!("{file} {fact} ({date})"),
            None => format!("{file} {fact}: {remedy}"),
        }
    }
}

/// The certificates that lead from a leaf to its CA. The files can hold others, whose dates do not matter.
#[derive(Default)]
struct Path<'a> {
    chain: Vec<&'a Certificate>,
    ca: Option<&'a Certificate>,
}

impl<'a> Path<'a> {
    /// Follows the names of the issuers. Signatures are left to the verifiers.
    fn find(chain: &'a [Certificate], authorities: &'a [Certificate]) -> Self {
        let mut path = Self::default();
        let mut next = chain.first();
        // The length ends a cycle of names.
        while let Some(certificate) = next.filter(|_| path.chain.len() < chain.len()) {
            path.chain.push(certificate);
            path.ca = issuer(certificate, authorities);
            next = issuer(certificate, &chain[1..]).filter(|_| path.ca.is_none());
        }
        path
    }

    fn first_expiry(&self, file: &str) -> Option<Expiry> {
        let expiries = self.chain.iter().map(|it| expiry(it, file));
        expiries.min_by_key(|it| it.end)
    }
}

/// A renewed issuer keeps its name, so the last to expire counts.
fn issuer<'a>(of: &Certificate, candidates: &'a [Certificate]) -> Option<&'a Certificate> {
    let name = of.tbs_certificate().issuer();
    let named = candidates
        .iter()
        .filter(|it| it.tbs_certificate().subject() == name);
    named.max_by_key(|it| it.tbs_certificate().validity().not_after.to_unix_duration())
}

fn parse(all: &[CertificateDer<'_>]) -> Vec<Certificate> {
    let parsed = all.iter().filter_map(|it| Certificate::from_der(it).ok());
    parsed.collect()
}

fn expiry(certificate: &Certificate, file: &str) -> Expiry {
    let validity = certificate.tbs_certificate().validity();
    let end = validity.not_after.to_unix_duration();
    Expiry {
        file: file.to_owned(),
        end,
        date: validity.not_after.to_date_time().to_string(),
        lifetime: end.saturating_sub(validity.not_before.to_unix_duration()),
    }
}
