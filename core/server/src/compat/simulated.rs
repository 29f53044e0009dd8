//! The decisions of a server that need no I/O, so that a simulated server makes the same ones. This is not a stable API.

use std::io;
use std::path::Path;

use raftbare::NodeId;
use raftbare::replica::{Payload, Problem, Replica};
use raftbare_service::engine::{self, Membership};
use raftbare_service::witness::Record;

use crate::Stop;
use crate::cluster::witness_links::{self, Verdict};
use crate::cluster::{bootstrap, problems};
use crate::doctor::View;
use crate::net::handshake::encode;
use crate::net::handshake::verify_peer::Identity;
use crate::storage::open::failure;

/// One end of a handshake.
#[derive(Debug)]
pub struct Peer(Identity);

impl Peer {
    /// Returns the identity of a node. A node that joins expects a `cluster`.
    #[must_use]
    pub fn new(id: u64, store: u64, membership: Membership, cluster: Option<u64>) -> Self {
        let identity = Identity::new((id, String::new(), store), "", membership, None, drop);
        identity.expect_cluster(cluster);
        Self(identity)
    }

    /// Opens a link. The error has the reason for this node to stop, if the refusal is final.
    pub fn connect(&self, to: &Self) -> Result<(), Option<Stop>> {
        let welcome = to.0.check(&self.0.info()).map(|()| to.0.info());
        let response = encode(&(welcome, to.0.details()));
        let (welcome, _) = self.0.read_welcome(to.0.id(), &response).or(Err(None))?;
        let peer = welcome.map_err(|refusal| refusal.is_final().then(|| refusal.to_stop()))?;
        self.0.check(&peer).or(Err(None))
    }

    /// Returns what the doctor at this node learns from another node, whose own view is `full`.
    #[must_use]
    pub fn ask(&self, other: &Self, full: View) -> View {
        let info = other.0.info();
        let Err(refusal) = other.0.check(&self.0.info()) else {
            let (store, cluster) = (info.store, info.cluster);
            return View {
                store,
                cluster,
                ..full
            };
        };
        let mut view = View::of_handshake(&info, other.0.member_addresses());
        view.add_refusal(&refusal, &self.0.info());
        view
    }

    /// Returns the problems of a replica and of its links. `witness` is the record of a witness that answers.
    pub fn problems<P: Payload>(
        &self,
        replica: &Replica<P>,
        discovered: &[Problem],
        witness: Option<Record>,
    ) -> Vec<Problem> {
        let mut problems = problems::of(replica, false, discovered);
        let Some(record) = witness else {
            return problems;
        };
        let node = NodeId::new(record.seat.id);
        match self
            .0
            .with_membership(|it| Verdict::of(node.get(), witness, it))
        {
            Verdict::Dismissed(by) => {
                problems.retain(|it| *it != Problem::MemberSilent(node));
                let trouble = witness_links::dismissal(by, self.0.id());
                problems.push(Problem::Troubled { node, trouble });
            }
            _ => witness_links::add_ahead(replica, [record.promises()], &mut problems),
        }
        problems
    }
}

/// Returns the reason with which a server stops after its engine. A simulated store fails only when it is full.
#[must_use]
pub fn stop_of(stop: engine::Stop) -> Stop {
    match stop {
        engine::Stop::StoreFailed => failure(io::Error::from(io::ErrorKind::StorageFull)),
        stop => Stop::of_engine(stop),
    }
}

/// Returns the reason with which a server stops if its data directory is empty, and it must not bootstrap.
#[must_use]
pub fn stop_without_data(id: u64) -> Stop {
    bootstrap::forbidden(id, Path::new("data"))
}
