//! The rules of `raftbare-ctl doctor`: a pure function from what the nodes have said to causes and ordered steps.
//!
//! This is not a stable API. It is public so that simulated clusters run the same rules as the command.

// May import `cluster` and the modules before it in `lib.rs`.

mod census;
mod diagnosis;
mod health;
mod missing;
mod observation;
mod reported;
mod split;
#[cfg(test)]
mod tests;

use crate::Action;
use census::{Census, Server};
pub use diagnosis::{Cause, Condition, Diagnosis, Step};
pub use health::Health;
#[cfg(feature = "ctl")]
pub(crate) use health::NodeHealth;
pub use observation::{Answer, MemberView, Observation, View};

/// Diagnoses a cluster. The first observation is that of the node which has asked the others.
#[must_use]
pub fn diagnose(observations: &[Observation]) -> Diagnosis {
    let servers = Server::all(observations);
    let mut diagnosis = Diagnosis::default();
    // No other step is safe until it is clear which cluster continues.
    if !split::two_clusters(observations, &servers, &mut diagnosis)
        && !split::removed(&servers, &mut diagnosis)
    {
        match Census::take(observations, &servers) {
            Some(census) => {
                missing::members(&census, &mut diagnosis);
                missing::peers(&census, &mut diagnosis);
                reported::problems(&census, &mut diagnosis);
                missing::second_server(observations, &census, &mut diagnosis);
                diagnosis.sort();
                missing::quorum(&census, &mut diagnosis);
                if !census.serves() && !census.reference.removed.is_empty() {
                    missing::former_members(&mut diagnosis);
                }
            }
            None => missing::cluster(observations, &servers, &mut diagnosis),
        }
    }
    diagnosis.health = match Health::of(servers.iter().map(|it| it.health())) {
        // The doctor knows more than the servers that answer: who is missing, and what they say about each other.
        Health::Healthy if !diagnosis.causes.is_empty() => Health::Degraded,
        health => health,
    };
    if diagnosis.health != Health::Healthy && diagnosis.steps.is_empty() {
        diagnosis.step(Step::new(Action::Wait.here(), ""));
    }
    diagnosis
}
