//! `finalize-upgrade`: finalizes an upgrade that `hold_upgrades` has kept open for a rollback.

use std::io::{Write as _, stderr};
use std::time::{Duration, Instant};

use indicatif::{FormattedDuration, ProgressBar};
use tokio::time::sleep;

use super::changes::PATIENCE;
use super::output::{Failure, Outcome, print, spinner};
use super::status::{findings, leader};
use super::target::Target;
use crate::admin::protocol::{MemberReport, Request};
use crate::cluster::problem_table::Kind;

const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// The arguments of `finalize-upgrade`.
#[derive(Debug, clap::Args)]
pub struct FinalizeUpgrade {
    #[command(flatten)]
    target: Target,
}

impl FinalizeUpgrade {
    pub(super) async fn run(self, service: &str) -> Outcome {
        let mut session = self.target.connect(service).await?;
        let progress = spinner("waiting until all members have applied the log");
        // A migration can take any time, so the call waits for as long as the node reports its status.
        let version: u32 = tokio::select! {
            version = session.request(Request::FinalizeUpgrade, Duration::MAX) => version?,
            failure = self.show_progress(service, &progress) => return Err(failure),
        };
        drop(progress);
        print(format_args!("Version {version} is finalized."));
        Ok(())
    }

    /// Prints each phase once, also without a terminal. Returns only if the node no longer answers.
    async fn show_progress(&self, service: &str, progress: &ProgressBar) -> Failure {
        let (mut shown, mut answered_at) = (None, Instant::now());
        loop {
            sleep(PROGRESS_INTERVAL).await;
            let members = match self.members(service).await {
                Ok(members) => members,
                Err(failure) if answered_at.elapsed() >= PATIENCE => return failure,
                Err(_) => continue,
            };
            answered_at = Instant::now();
            if let Some(phase) = phase(&members)
                && shown.replace(phase) != Some(phase)
            {
                let _ = progress.suspend(|| writeln!(stderr(), "{phase}"));
            }
            if shown.is_some() {
                progress.set_message(FormattedDuration(progress.elapsed()).to_string());
            }
        }
    }

    async fn members(&self, service: &str) -> Outcome<Vec<MemberReport>> {
        let mut session = self.target.connect(service).await?;
        Ok(session.request(Request::Cluster, PATIENCE).await?)
    }
}

/// Describes the long work for which the call waits, if any.
fn phase(members: &[MemberReport]) -> Option<&'static str> {
    let has = |member: &MemberReport, kind| {
        let findings = findings(&member.node);
        findings.iter().any(|finding| finding.known_kind() == kind)
    };
    if leader(members).is_some_and(|it| has(it, Kind::Rehearsing)) {
        Some("The leader rehearses the new steps on a copy of its database, and keeps serving.")
    } else if members.iter().any(|it| has(it, Kind::LongWork)) {
        Some(
            "Nodes are busy with the upgrade or with slow commands, and serve no requests meanwhile.",
        )
    } else {
        None
    }
}
