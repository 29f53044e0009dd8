//! Keeps a recovery from replacing a cluster that still has its quorum.

use super::{Recovery, cannot};
use crate::admin::observe::Observer;
use crate::doctor::{Answer, MemberView, Observation, View};
use crate::net::handshake::PeerInfo;
use crate::{Stop, StopKind};

impl Recovery {
    /// Fails if another member serves a linearizable read, or if a majority runs, as during an election. Survivors without a
    /// majority may keep running. With `has_witnesses`, the witnesses count as running.
    pub(crate) async fn check_quorum_lost(&self, has_witnesses: bool) -> Result<(), Stop> {
        let running = self.running_servers().await;
        let is_running = |member: &&MemberView| match member.is_witness {
            true => has_witnesses,
            false => running.iter().any(|server| server.is(member)),
        };
        let has_majority = |view: &View| {
            let voters = view.members.iter().filter(|member| member.is_voter);
            2 * voters.clone().filter(is_running).count() > voters.count()
        };
        // Another cluster may have taken over the addresses.
        let mut members = running.iter().filter(|view| {
            self.membership
                .get(view.id)
                .is_some_and(|member| member.store == view.store)
        });
        let Some(member) = members.find(|it| it.serves() || has_majority(it)) else {
            return Ok(());
        };
        let instead = match self.last_copy.is_some() {
            true => "",
            false => "Start this node instead, and it catches up. ",
        };
        let text = format!(
            "its cluster still has a quorum at node {}, and can have writes that this node lacks. Nothing has changed. \
             {instead}Only to give up those writes, stop all servers and repeat this",
            member.id
        );
        let id = self.replica.node().id().get();
        Err(cannot(id, Stop::failed(StopKind::Refused, text)))
    }

    /// Returns the servers with data that answer at the other members' addresses, or at those that they name.
    async fn running_servers(&self) -> Vec<View> {
        let id = self.replica.node().id().get();
        let observer = Observer {
            service: "",
            own: Some(PeerInfo {
                id,
                address: String::new(),
                store: self.store.identity(),
                cluster: self.membership.cluster(),
                first_nodes: None,
            }),
            tls: None,
        };
        let own = Observation {
            address: String::new(),
            answer: Answer::Silent("it is stopped".into()),
        };
        let members = self.membership.members().iter();
        let others = members.filter(|it| it.id != id && it.witness_address().is_none());
        let addresses = others.map(|it| it.address.clone()).collect();
        let observations = observer.observe(own, addresses).await;
        let views = observations
            .into_iter()
            .filter_map(|observation| match observation.answer {
                Answer::Server(view) => Some(view),
                _ => None,
            });
        views.filter(View::has_data).collect()
    }
}
