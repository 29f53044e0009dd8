//! What TLS reports to the layers above: an [`Inspection`] of files, and the [`TlsFailure`] of a handshake.
//!
//! These types exist without the feature `tls`, so that their users need no conditional code.

#![cfg_attr(
    not(feature = "tls"),
    allow(dead_code, reason = "only TLS creates these values")
)]

use std::time::Duration;
use std::{fmt, io};

/// The words by which the doctor recognizes that a node is running, although it cannot be asked.
pub(crate) const HANDSHAKE_FAILS: &str = "the TLS handshake fails";

/// The result of checking a node's own files, or the chain that a peer has presented.
#[derive(Debug, Clone, Default)]
pub(crate) struct Inspection {
    /// Why a peer with the same CA would refuse the files. The text names the file, if it is this node's.
    pub(crate) defect: Option<String>,
    /// The first expiry among the certificate and its intermediates.
    pub(crate) certificate: Option<Expiry>,
    /// The expiry of the CA that has issued the chain.
    pub(crate) ca: Option<Expiry>,
}

/// The end of a certificate's validity.
#[derive(Debug, Clone)]
pub(crate) struct Expiry {
    /// The file, as a message names it.
    pub(crate) file: String,
    /// The time since 1970.
    pub(crate) end: Duration,
    /// The same time in UTC, as in RFC 3339.
    pub(crate) date: String,
    pub(crate) lifetime: Duration,
}

impl Expiry {
    const LONGEST_NOTICE: Duration = Duration::from_secs(30 * 24 * 3_600);

    /// Returns whether a renewal is overdue at this time since 1970.
    ///
    /// Automatic renewals take place before the last tenth of the lifetime, so short-lived certificates cause no warning.
    pub(crate) fn is_near(&self, now: Duration) -> bool {
        self.end.saturating_sub(now) < Self::LONGEST_NOTICE.min(self.lifetime / 10)
    }
}

/// A handshake that has failed because of the TLS files at one of its ends. It travels inside an [`io::Error`].
#[derive(Debug, Clone)]
pub(crate) struct TlsFailure {
    /// The cause and the remedy, from the view of this end.
    pub(crate) text: String,
    /// What is wrong at the other end, if that end is certainly at fault. The other end cannot choose this text.
    pub(crate) peer_defect: Option<String>,
}

impl TlsFailure {
    pub(crate) fn of(error: &io::Error) -> Option<&Self> {
        error.get_ref()?.downcast_ref()
    }
}

impl From<TlsFailure> for io::Error {
    /// Clients do not retry an error of this kind.
    fn from(failure: TlsFailure) -> Self {
        Self::new(io::ErrorKind::InvalidData, failure)
    }
}

impl fmt::Display for TlsFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl std::error::Error for TlsFailure {}
