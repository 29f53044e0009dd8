//! The rules of `raftbare-ctl doctor`: a pure function from what the nodes have said to causes and ordered steps.
//!
//! This is not a stable API. It is public so that simulated clusters run the same rules as the command.
//!
//! The doctor sees what the connected node reaches: the members, the addresses in its peer list, `first_nodes` or `join`, and a
//! node of another cluster that expects a member there. Of another cluster's nodes, it learns only the identity and the membership.
//!
//! It offers to remove a member only if another voter has just served a linearizable read, and a working quorum remains. It
//! judges health as `status` does, but also counts what no single node reports, such as a listed peer that is not a member.

// May import `cluster` and the modules before it in `lib.rs`.

mod census;
mod diagnosis;
mod duplicate;
mod health;
mod missing;
mod observation;
mod reported;
mod split;
#[cfg(test)]
mod tests;
mod tls;
mod two_leaders;

use census::{Census, Server};
pub use diagnosis::{Cause, Condition, Diagnosis, Step};
pub use health::Health;
#[cfg(feature = "ctl")]
pub(crate) use health::NodeHealth;
pub use observation::{Answer, FailedHandshake, MemberView, Observation, TlsFiles, View};

/// Diagnoses a cluster. The first observation is that of the node which has asked the others.
///
/// Every diagnosis keeps these rules:
///
/// - Unless the cluster is healthy, there is a step.
/// - A step that can lose writes is never unconditional.
/// - A member is taken out only if the rest keeps a quorum and a sound copy of the data.
/// - While TLS handshakes between members fail, no step restarts a node or can lose writes, unless the cluster is split.
#[must_use]
pub fn diagnose(observations: &[Observation]) -> Diagnosis {
    let servers = Server::all(observations);
    let mut diagnosis = Diagnosis::default();
    let has_hidden_members = tls::handshakes(observations, &servers, &mut diagnosis);
    // No other step is safe until it is clear which cluster continues, and that the asking node belongs to that cluster.
    let is_split = split::two_clusters(observations, &servers, &mut diagnosis)
        || split::removed(&servers, &mut diagnosis);
    if !is_split {
        match Census::take(observations, &servers) {
            Some(census) if two_leaders::in_one_term(&census, &mut diagnosis) => {}
            Some(census) if has_hidden_members => tls::urgent(&census, &mut diagnosis),
            Some(census) => diagnose_members(observations, &census, &mut diagnosis),
            None if has_hidden_members => {}
            None => missing::cluster(observations, &servers, &mut diagnosis),
        }
    }
    diagnosis.health = match Health::of(servers.iter().map(|server| server.health())) {
        // The doctor knows more than the servers that answer: who is missing, and what they say about each other.
        Health::Healthy if !diagnosis.causes.is_empty() => Health::Degraded,
        health => health,
    };
    if diagnosis.health != Health::Healthy && diagnosis.steps.is_empty() {
        diagnosis.step(Step::wait());
    }
    debug_assert!(
        diagnosis.steps.iter().all(Step::guards_data_loss),
        "{diagnosis:?}"
    );
    diagnosis
}

/// Applies the rules for a single cluster whose membership is known.
fn diagnose_members(observations: &[Observation], census: &Census<'_>, diagnosis: &mut Diagnosis) {
    if duplicate::nodes(census, diagnosis) {
        return;
    }
    // Missing members come first, because the reported symptoms are listed only if nothing else explains them.
    missing::members(census, diagnosis);
    missing::peers(census, diagnosis);
    reported::problems(census, diagnosis);
    missing::second_server(observations, census, diagnosis);
    diagnosis.sort();
    // Without a quorum, `recover` or `restore` becomes an alternative to the last step that could bring a member back.
    // So the steps must be sorted first.
    missing::quorum(census, diagnosis);
    if !census.serves() && !census.reference.removed.is_empty() {
        missing::former_members(diagnosis);
    }
}
