//! Watches the TLS files of this node and the certificates of its witnesses, and turns the results into problems.
//!
//! Open connections outlive a certificate, so nothing else would notice its end before the next restart. These checks only
//! report: a node whose files fail them keeps running.
//!
//! `status::detailed_trouble` keeps each distinct text of a problem for the life of the process. So no text here may change
//! while the files stay the same: a countdown would leak memory.
//!
//! The problem `certificate_expiring` appears in the last tenth of the lifetime of a certificate or its CA, at most 30 days
//! before the end. With `certificate_invalid`, a node keeps running, but its peers and clients refuse it, and it hands the
//! leadership to a server with valid files. The dates of the CA itself are not enforced.

#![cfg_attr(
    not(feature = "tls"),
    allow(
        unused_variables,
        reason = "without TLS, no code after a clone of `Tls` can run"
    )
)]

use std::convert::Infallible;
use std::time::{Duration, UNIX_EPOCH};

use raftbare::NodeId;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tracing::{info, warn};

use crate::cluster::problem_table::{CERTIFICATE_EXPIRING, CERTIFICATE_INVALID, TLS_MISMATCH};
use crate::cluster::status::detailed_trouble;
use crate::net::handshake::{Details, Hello, dial};
use crate::net::tls::Tls;
use crate::net::tls_report::{Expiry, Inspection, TlsFailure};
use crate::util::tasks::job;
use crate::{Finding, Problem, Trouble};

const INTERVAL: Duration = Duration::from_secs(1);
/// The interval for a witness whose last handshake has succeeded.
const WITNESS_INTERVAL: Duration = Duration::from_secs(10);

/// The state of a node's own files.
#[derive(Debug, Clone, Default)]
pub(crate) struct OwnFiles {
    pub(crate) inspection: Inspection,
    troubles: Vec<Trouble>,
}

impl OwnFiles {
    /// Checks the files of the node at `address` now.
    pub(crate) async fn check(tls: &Tls, address: &str) -> Self {
        let (tls, address) = (tls.clone(), address.to_owned());
        let inspection = spawn_blocking(job(move || tls.inspect(&address))).await;
        let inspection = inspection.unwrap_or_default();
        let troubles = troubles(&inspection);
        Self {
            inspection,
            troubles,
        }
    }

    pub(crate) fn problems(&self, id: u64) -> impl Iterator<Item = Problem> {
        let node = NodeId::new(id);
        let troubles = self.troubles.iter();
        troubles.map(move |&trouble| Problem::Troubled { node, trouble })
    }
}

/// Checks the files of the node at `address` at once, and then every second.
pub(crate) async fn watch_own(
    tls: &Tls,
    address: &str,
    mut publish: impl FnMut(OwnFiles),
) -> Infallible {
    let mut grace = Grace::default();
    loop {
        let files = OwnFiles::check(tls, address).await;
        if grace.lets_through(files.inspection.defect.is_some()) {
            publish(files);
        }
        sleep(INTERVAL).await;
    }
}

/// Logs the problems of the files, for a process that has no status whose problems are logged.
pub(crate) async fn log_own(tls: Option<Tls>, address: String) -> Infallible {
    let Some(tls) = tls else {
        match std::future::pending::<Infallible>().await {}
    };
    let mut logged = Vec::new();
    let log = |files: OwnFiles| {
        let problems = Vec::from_iter(files.problems(0));
        for problem in problems.iter().filter(|problem| !logged.contains(*problem)) {
            warn!("{}", Finding::of(*problem));
        }
        if problems.is_empty() && !logged.is_empty() {
            info!("the TLS files are in order again");
        }
        logged = problems;
    };
    watch_own(&tls, &address, log).await
}

/// Repeats the handshake with a witness, which has no status in which it could report its own certificate.
pub(crate) async fn watch_witness(
    tls: &Tls,
    id: u64,
    address: &str,
    problem: watch::Sender<Option<Problem>>,
) -> Infallible {
    let mut grace = Grace::default();
    let details = Details::default();
    loop {
        let dialed = dial(address, &Hello::Witness, &details, Some(tls)).await;
        let has_failed = dialed.is_err();
        let found = match dialed {
            Ok((stream, ..)) => {
                let (tls, node) = (tls.clone(), NodeId::new(id));
                let inspection = spawn_blocking(job(move || tls.inspect_peer(&stream))).await;
                let trouble = troubles(&inspection.unwrap_or_default()).pop();
                trouble.map(|trouble| Problem::Troubled { node, trouble })
            }
            Err(error) => TlsFailure::of(&error).map(|it| of_failure(id, it)),
        };
        if grace.lets_through(has_failed) {
            problem.send_replace(found);
        }
        sleep(if has_failed {
            INTERVAL
        } else {
            WITNESS_INTERVAL
        })
        .await;
    }
}

/// Returns the problem for a failed handshake with node `id`.
pub(crate) fn of_failure(id: u64, failure: &TlsFailure) -> Problem {
    let trouble = match &failure.peer_defect {
        Some(defect) => detailed_trouble::new(CERTIFICATE_INVALID, &[("defect", defect)]),
        None => detailed_trouble::new(TLS_MISMATCH, &[("reason", failure)]),
    };
    let node = NodeId::new(id);
    Problem::Troubled { node, trouble }
}

fn troubles(inspection: &Inspection) -> Vec<Trouble> {
    match &inspection.defect {
        Some(defect) => vec![detailed_trouble::new(
            CERTIFICATE_INVALID,
            &[("defect", defect)],
        )],
        None => {
            let expiries = inspection.certificate.iter().chain(&inspection.ca);
            expiries.filter_map(warning).collect()
        }
    }
}

fn warning(expiry: &Expiry) -> Option<Trouble> {
    let Expiry { file, date, .. } = expiry;
    let is_near = expiry.is_near(UNIX_EPOCH.elapsed().unwrap_or_default());
    is_near.then(|| detailed_trouble::new(CERTIFICATE_EXPIRING, &[("file", file), ("date", date)]))
}

/// Holds back failures that do not last, because a renewal replaces the key and the certificate one after the other.
#[derive(Default)]
struct Grace {
    /// How many more failures in a row are held back. A failure of the first check is not.
    left: u32,
}

impl Grace {
    const FAILURES: u32 = 3;

    /// Takes the result of a check, and returns whether to publish that result.
    fn lets_through(&mut self, is_failure: bool) -> bool {
        let is_held = is_failure && self.left > 0;
        self.left = match is_failure {
            true => self.left.saturating_sub(1),
            false => Self::FAILURES,
        };
        !is_held
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_failure_at_the_start_or_one_that_lasts_is_published() {
        let mut grace = Grace::default();
        let publish = |result: char| match grace.lets_through(result == 'x') {
            true => result,
            false => '_',
        };
        let published = String::from_iter("xoxxxoxxxxxo".chars().map(publish));
        assert_eq!(published, "xo___o___xxo");
    }
}
