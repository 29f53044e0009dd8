//! `wait`: blocks a restart script until the cluster would survive the loss of any one member.

use std::time::{Duration, Instant};

use tokio::time::{sleep, timeout};

use super::output::{Failure, Outcome, print};
use super::status::{fault_tolerance, findings};
use super::target::Target;
use crate::admin::protocol::{NodeReport, REPORT_TIMEOUT, Request, State};
use crate::cluster::problem_table::Kind;
use crate::cluster::routine::ROUTINE_LIMIT;
use crate::{FaultTolerance, Finding};

/// How long the result must hold. A failure just before the command takes less to show.
const HOLD: Duration = Duration::from_secs(3);
const POLL_PAUSE: Duration = Duration::from_millis(200);
const QUARANTINED: &str = "this node is in quarantine: before you restart it, as for a rollback, run `wait` at another node";
/// The problems after which an operator will not want to install the same binary on further nodes.
const FAULTY_BINARY: [Kind; 5] = [
    Kind::StateUnreadable,
    Kind::LogFull,
    Kind::ReplayFailed,
    Kind::DowngradeFailed,
    Kind::Diverged,
];

/// The problems with which a node has halted apply.
const HALTED: [Kind; 5] = [
    Kind::CommandPanicked,
    Kind::CommandUnreadable,
    Kind::CommandNotSkipped,
    Kind::StepFailed,
    Kind::Outdated,
];

/// The arguments of `wait`.
#[derive(Debug, clap::Args)]
pub struct Wait {
    /// Fail after this time. The result must hold for three seconds, so the minimum is 4
    #[arg(long, default_value_t = 300, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(4..))]
    timeout: u32,
    #[command(flatten)]
    target: Target,
}

/// What the last poll has found wrong with the node itself.
enum Obstacle {
    NoResult(String),
    Halt(Finding),
}

impl Wait {
    pub(super) async fn run(self, service: &str) -> Outcome {
        let seconds = self.timeout;
        let mut obstacle = None;
        let poll = self.poll(service, &mut obstacle);
        let result = timeout(Duration::from_secs(seconds.into()), poll).await;
        result.map_err(|_| {
            let hint = match obstacle {
                Some(Obstacle::Halt(problem)) => {
                    return Failure::failed(format!(
                        "after {seconds} s, this node does not serve, because it has halted apply: stop no other member\n\
                         Note: {problem}"
                    ));
                }
                Some(Obstacle::NoResult(reason)) => reason,
                None => "the last result above says why".into(),
            };
            Failure::failed(format!(
                "after {seconds} s, the cluster is not known to survive a failure: stop no member, and see `status`\n\
                 Note: {hint}"
            ))
        })?
    }

    /// Prints each new result, until a good result has held.
    async fn poll(&self, service: &str, obstacle: &mut Option<Obstacle>) -> Outcome {
        let begun = Instant::now();
        let (mut last, mut since) = (None, begun);
        loop {
            let (tolerance, problems) = match self.ask(service).await {
                Ok((tolerance, problems)) => {
                    *obstacle = halt(&problems).cloned().map(Obstacle::Halt);
                    (tolerance, problems)
                }
                Err(failure) => {
                    let is_routine = failure.may_be_starting && begun.elapsed() < ROUTINE_LIMIT;
                    let text = failure.into_transient()?;
                    *obstacle = Some(Obstacle::NoResult(text.clone()));
                    let reason = match is_routine {
                        true => "this node has not started yet",
                        false => text.as_str(),
                    };
                    (FaultTolerance::unknown(reason), Vec::new())
                }
            };
            if last.as_ref() != Some(&tolerance) {
                print(format_args!("Fault tolerance: {tolerance}."));
                (last, since) = (Some(tolerance), Instant::now());
            } else if tolerance.survives_any_loss() && since.elapsed() >= HOLD {
                // This is not a failure, because the script can be the rollback.
                for problem in problems
                    .iter()
                    .filter(|it| FAULTY_BINARY.contains(&it.known_kind()))
                {
                    print(format_args!("Warning: {problem}"));
                }
                return Ok(());
            }
            sleep(POLL_PAUSE).await;
        }
    }

    async fn ask(&self, service: &str) -> Outcome<(FaultTolerance, Vec<Finding>)> {
        let mut session = self.target.connect(service).await?;
        let has_no_store = session.node.id == 0;
        let report = session.request(Request::Node, REPORT_TIMEOUT).await;
        let report: NodeReport =
            report.map_err(|it| Failure::from(it).starting_if(has_no_store))?;
        let (mut tolerance, problems) = (fault_tolerance(Some(&report)), findings(&report));
        let mut causes = tls_facts(&problems);
        causes.extend(halt(&problems).map(|problem| problem.fact.clone()));
        if (problems.iter()).any(|problem| problem.known_kind() == Kind::Quarantined) {
            causes.push(QUARANTINED.into());
        }
        if tolerance.survives_any_loss() && report.state != State::Ok {
            tolerance = FaultTolerance::unknown(match causes.is_empty() {
                true => "this node does not serve yet",
                false => "this node does not serve",
            });
        }
        if !tolerance.survives_any_loss() {
            tolerance.reasons.extend(causes);
        }
        Ok((tolerance, problems))
    }
}

fn halt(problems: &[Finding]) -> Option<&Finding> {
    problems
        .iter()
        .find(|problem| HALTED.contains(&problem.known_kind()))
}

/// Returns what is wrong with TLS files. The fault tolerance shows only the effects, and no wait ends them.
fn tls_facts(problems: &[Finding]) -> Vec<String> {
    let facts = |kind| {
        let matching = problems
            .iter()
            .filter(|finding| finding.known_kind() == kind);
        Vec::from_iter(matching.map(|finding| finding.fact.clone()))
    };
    let certain = facts(Kind::CertificateInvalid);
    match certain.is_empty() {
        true => facts(Kind::TlsMismatch),
        false => certain,
    }
}
