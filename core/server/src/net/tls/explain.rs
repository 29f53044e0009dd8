//! Turns the errors of rustls into messages with a cause and a remedy.

use std::io;
use std::path::Path;
use std::time::UNIX_EPOCH;

use rustls::{AlertDescription, CertificateError, Error};
use x509_cert::der::DateTime;

use super::pem::KEY_KINDS;
use super::{Tls, refused};
use crate::net::tls_report::TlsFailure;

/// What is wrong with a certificate.
pub(super) struct Defect {
    /// Completes a sentence whose subject is the certificate.
    pub(super) fact: String,
    pub(super) remedy: String,
}

impl Defect {
    /// `ca` is the file against which the certificate was verified.
    pub(super) fn of(error: &CertificateError, ca: &Path) -> Self {
        use CertificateError::*;
        let new = |fact: &str, remedy: &str| Self {
            fact: fact.to_owned(),
            remedy: remedy.to_owned(),
        };
        match error {
            Expired | ExpiredContext { .. } => new("has expired", "renew it"),
            NotValidYet | NotValidYetContext { .. } => {
                let remedy = format!(
                    "the clock at this end shows {}, so check it and the issuer's clock first",
                    today()
                );
                new("is not valid yet", &remedy)
            }
            NotValidForNameContext {
                expected,
                presented,
            } => {
                let mut fact = format!("does not contain {}", expected.to_str());
                if presented.iter().any(|name| name.contains("*.")) {
                    fact += ". A wildcard needs two labels after the star, so one such as `*.jobs` matches no name";
                }
                new(&fact, "make one with the host of its address")
            }
            InvalidPurpose | InvalidPurposeContext { .. } => new(
                "lacks an extended key usage",
                "a node needs both serverAuth and clientAuth, and a client needs clientAuth",
            ),
            UnsupportedSignatureAlgorithmContext { .. }
            | UnsupportedSignatureAlgorithmForPublicKeyContext { .. } => new(
                "is signed with an unsupported kind of key or hash",
                &format!("sign it with SHA-256 or SHA-384, and give the CA a key of {KEY_KINDS}"),
            ),
            _ if is_of_ca(error) => new(
                &format!("is self-signed or that of a CA, with CA:TRUE ({CA_AS_LEAF})"),
                &format!(
                    "use one with CA:FALSE that the authority in {} has signed",
                    ca.display()
                ),
            ),
            UnknownIssuer => new(
                &format!(
                    "is not from the authority in {}, or lacks an intermediate certificate",
                    ca.display()
                ),
                "append any intermediate certificates to its file. If it is self-signed or from another CA, make one with \
                 the cluster's CA, and check that `ca` has that CA",
            ),
            BadSignature => new(
                &format!("is not from the authority in {}", ca.display()),
                "make one with this authority, or replace that file if it does not have the cluster's CA",
            ),
            _ => new(
                "cannot be used",
                &format!(
                    "create one as in `docs/guides/operations.md` in the repository ({error})"
                ),
            ),
        }
    }
}

/// Returns the date in UTC. It has no time of day, because each distinct text of a problem is logged, and never freed.
fn today() -> String {
    match DateTime::from_unix_duration(UNIX_EPOCH.elapsed().unwrap_or_default()) {
        Ok(now) => format!("{}-{:02}-{:02}", now.year(), now.month(), now.day()),
        Err(_) => "a year after 9999".into(),
    }
}

pub(super) fn is_early(error: &CertificateError) -> bool {
    matches!(
        error,
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. }
    )
}

/// rustls has no variant for this error of its verifier.
const CA_AS_LEAF: &str = "CaUsedAsEndEntity";

pub(super) fn is_of_ca(error: &CertificateError) -> bool {
    matches!(error, CertificateError::Other(it) if format!("{it:?}").contains(CA_AS_LEAF))
}

/// `BadSignature` results from a different CA with the same name.
fn is_foreign(error: &CertificateError) -> bool {
    matches!(
        error,
        CertificateError::UnknownIssuer | CertificateError::BadSignature
    )
}

impl Tls {
    /// Replaces a rustls error by a message with the cause and the remedy. Other errors pass through.
    pub(crate) fn explain(&self, error: io::Error) -> io::Error {
        let reason = error.get_ref().and_then(|it| it.downcast_ref::<Error>());
        match reason {
            None => error,
            Some(Error::InvalidCertificate(reason)) => self.refusal_of_peer(reason).into(),
            Some(Error::AlertReceived(alert)) => self.refusal_by_peer(*alert).into(),
            Some(Error::InvalidMessage(_)) => {
                refused("the other end does not use TLS: switch it on there, too".to_owned())
            }
            Some(Error::NoCertificatesPresented) => refused(format!(
                "the other end has no certificate: give it one of the authority in {}",
                self.ca.display()
            )),
            Some(reason) => refused(format!("TLS has failed: {reason}")),
        }
    }

    fn refusal_of_peer(&self, reason: &CertificateError) -> TlsFailure {
        let Defect { fact, remedy } = Defect::of(reason, &self.ca);
        TlsFailure {
            text: format!("the certificate of the other end {fact}: {remedy}"),
            // With two authorities or two clocks, either end can have the wrong one.
            peer_defect: (!is_foreign(reason) && !is_early(reason))
                .then(|| format!("its certificate {fact}")),
        }
    }

    fn refusal_by_peer(&self, alert: AlertDescription) -> TlsFailure {
        let certificate = self.certificate.display();
        let text = match alert {
            AlertDescription::CertificateExpired => format!(
                "the other end refuses {certificate}, which has expired or is not valid yet by the clock there: check that \
                 clock, or renew the certificate"
            ),
            AlertDescription::UnknownCA => format!(
                "the other end refuses {certificate}, because it trusts another authority, or because this certificate is \
                 self-signed or lacks an intermediate certificate: use the same `ca` at both ends, and append any \
                 intermediate certificates to this file"
            ),
            AlertDescription::CertificateUnknown => format!(
                "the other end refuses {certificate}: check that it is neither self-signed nor that of a CA, and see the log there"
            ),
            AlertDescription::DecryptError => format!(
                "the other end refuses {certificate}, because it trusts another authority, or does not support the key of \
                 the CA: use the same `ca` at both ends, and see the log there"
            ),
            AlertDescription::InternalError => {
                let remedy = "check that its key and its certificate belong together";
                format!("the other end cannot use its own TLS files: {remedy}, and see its log")
            }
            alert => format!("the other end refuses {certificate} ({alert:?}): see its log"),
        };
        let peer_defect = (alert == AlertDescription::InternalError)
            .then(|| "its key does not belong to its certificate, or a file is unreadable".into());
        TlsFailure { text, peer_defect }
    }
}
