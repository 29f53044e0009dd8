//! Collects the status of this node and of the other members.

use std::sync::Arc;

use tokio::task::JoinSet;
use tokio::time::timeout;

use super::AdminConfig;
use crate::admin::observe::Observer;
use crate::admin::protocol::{
    self, MemberReport, NodeReport, REPORT_TIMEOUT, Request, Session, State,
};
use crate::cluster::problem_table::Kind;
use crate::cluster::status::problem_kind::kind_of;
use crate::cluster::{problems, reachability};
use crate::doctor::{Answer, Observation, TlsFiles, View};
use crate::net::peers::Peers;
use crate::service::handle::NodeHandle;
use crate::util::lock::lock;
use crate::util::tasks::task;
use crate::{Finding, Member};

/// How a node refuses the requests of members until it has the cluster's state.
pub(super) const KNOWS_NO_MEMBERS: &str =
    "it does not have the cluster's state yet. Its own log and status show the progress";

pub(super) async fn of_node(handle: &NodeHandle) -> NodeReport {
    let state = match timeout(handle.monitor.read_timeout(), handle.read_barrier()).await {
        // A restart script must not take the old process for the new one.
        _ if handle.monitor.is_draining() => State::NotServing,
        // An excluded node refuses its clients.
        Ok(Ok(())) if problems::exclusion(&handle.status()).is_none() => State::Ok,
        _ => State::NotServing,
    };
    NodeReport {
        state,
        error: None,
        status: serde_json::to_value(handle.status()).ok(),
    }
}

pub(super) async fn view(handle: &NodeHandle, config: &AdminConfig) -> View {
    let serves = of_node(handle).await.state == State::Ok;
    let (status, identity) = (handle.status(), &handle.peers.identity);
    let (own, socket) = (identity.info(), std::path::absolute(&config.socket));
    View {
        store: own.store,
        cluster: own.cluster,
        peers: config.peers.clone(),
        socket: socket.ok().and_then(|it| it.to_str().map(String::from)),
        tls_files: handle.peers.tls().and_then(TlsFiles::of),
        ..identity.with_membership(|it| View::of_status(&status, it, serves))
    }
}

/// Asks the members, the configured servers, and the last server of another cluster that has claimed this node.
pub(super) async fn observe(handle: &NodeHandle, config: &AdminConfig) -> Vec<Observation> {
    let (peers, info) = (&handle.peers, handle.peers.identity.info());
    let view = view(handle, config).await;
    let own = Observation {
        address: info.address.clone(),
        answer: Answer::Server(view),
    };
    let is_claimed = handle
        .status()
        .problems
        .iter()
        .any(|it| kind_of(*it) == Kind::ListedElsewhere);
    let claimant = lock(&peers.claimant).clone().filter(|_| is_claimed);
    let addresses = config.configured.iter().cloned().chain(claimant).collect();
    let observer = Observer {
        service: handle.machine.service_name,
        own: Some(info),
        tls: peers.tls.clone(),
    };
    observer.observe(own, addresses).await
}

/// Asks all members at once. A node that is not in its own membership is listed too.
pub(super) async fn of_cluster(handle: &NodeHandle) -> Vec<MemberReport> {
    let (status, own) = (handle.status(), handle.peers.identity.info());
    let mut others = JoinSet::new();
    for member in status.members.iter().filter(|it| it.id != own.id).cloned() {
        let witness = member.is_witness.then(|| {
            let problem = reachability::witness_problem(&status, member.id);
            problem.map_or(NodeReport::OK, |problem| {
                unreachable(Finding::of(problem).fact)
            })
        });
        let peers = handle.peers.clone();
        others.spawn(task(async move {
            let node = match witness {
                Some(report) => report,
                None => of_server(&peers, member.id).await,
            };
            listed(member, node)
        }));
    }
    let node = of_node(handle).await;
    let mut reports = others.join_all().await;
    reports.push(
        match status.members.into_iter().find(|it| it.id == own.id) {
            Some(member) => listed(member, node),
            None => MemberReport::unlisted(own.id, own.address, node),
        },
    );
    reports.sort_by_key(|it| it.id);
    reports
}

async fn of_server(peers: &Arc<Peers>, id: u64) -> NodeReport {
    match connect(peers, id).await {
        Ok(mut session) => {
            let report = session.request(Request::Node, REPORT_TIMEOUT).await;
            report.unwrap_or_else(failed)
        }
        Err(reason) => failed(reason),
    }
}

fn failed(reason: String) -> NodeReport {
    match reason.ends_with(KNOWS_NO_MEMBERS) {
        true => NodeReport {
            state: State::NotServing,
            ..unreachable(reason)
        },
        false => unreachable(reason),
    }
}

fn unreachable(reason: String) -> NodeReport {
    NodeReport {
        state: State::Unreachable,
        error: Some(reason),
        status: None,
    }
}

fn listed(member: Member, node: NodeReport) -> MemberReport {
    MemberReport {
        id: member.id,
        address: member.address,
        is_voter: member.is_voter,
        is_witness: member.is_witness,
        node,
    }
}

/// Opens an admin connection to another server.
pub(super) async fn connect(peers: &Peers, id: u64) -> Result<Session, String> {
    let address = reachability::check_server(peers, id).await?;
    let stream = protocol::connect(&address, Some(peers.identity.info()), peers.tls()).await;
    Session::begin(stream.map_err(|error| error.to_string())?).await
}
