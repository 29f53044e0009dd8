//! Restarts a replica from its store, together with the other voters of its cluster.

use anyhow::{Result, bail};
use raftbare::NodeId;
use raftbare::replica::{Batch, Output, Payload, Replica, ReplicaOptions, Snapshot, Stored};

/// The store and the state of a node.
pub trait Service<P> {
    /// Stores a batch, durably.
    fn save(&mut self, batch: &Batch<P>) -> Result<()>;
    /// Replaces the state by that of the stored snapshot.
    fn load(&mut self, snapshot: &Snapshot) -> Result<()>;
    /// Applies a command.
    fn apply(&mut self, index: u64, payload: &P) -> Result<()>;
}

/// The replica under test, and a replica with the same log for each other voter.
#[derive(Debug)]
pub struct Cluster<P, S> {
    first: Replica<P>,
    others: Vec<Replica<P>>,
    pub service: S,
}

/// More timeouts than an uncontested election takes.
const PATIENCE: usize = 10;

impl<P: Payload, S: Service<P>> Cluster<P, S> {
    /// Restarts the node that owns the store, and the other voters.
    pub fn restart(
        id: NodeId,
        options: &ReplicaOptions,
        stored: &Stored<P>,
        service: S,
    ) -> Result<Self> {
        let start = stored.fitting_start();
        let restart = |id| Replica::restart(id, options.clone(), stored.clone(), start);
        let first = restart(id)?;
        let config = first.node().config();
        let voters = config.voters.union(&config.new_voters);
        let others = voters.filter(|&&voter| voter != id);
        let others = others
            .map(|&voter| restart(voter))
            .collect::<Result<_, _>>()?;
        Ok(Self {
            first,
            others,
            service,
        })
    }

    /// The replica under test.
    pub fn replica(&self) -> &Replica<P> {
        &self.first
    }

    /// Lets the replica under test take part again, if it is sealed.
    pub fn unseal(&mut self) {
        self.first.unseal();
    }

    /// Elects the replica under test, which commits and applies its whole log.
    pub fn elect(&mut self) -> Result<()> {
        for _ in 0..PATIENCE {
            self.first.handle_timeout();
            self.settle()?;
            if self.first.node().role().is_leader() {
                return Ok(());
            }
        }
        bail!("the replica is not elected: {}", self.first.node())
    }

    /// Commits one more command.
    pub fn commit(&mut self, payload: P) -> Result<()> {
        let Ok(ticket) = self.first.propose(payload) else {
            bail!("the replica refuses a command: {}", self.first.node());
        };
        self.settle()?;
        match self.first.applied() >= ticket.position().index {
            true => Ok(()),
            false => bail!("the command is not committed: {}", self.first.node()),
        }
    }

    /// Stores, sends, receives and applies until no replica has anything left to do.
    fn settle(&mut self) -> Result<()> {
        loop {
            let mut mail = self.work_first()?;
            for other in &mut self.others {
                while let Some(batch) = other.next_batch() {
                    for output in other.persisted(batch) {
                        mail.extend(letter(&output));
                    }
                }
            }
            if mail.is_empty() {
                return Ok(());
            }
            for (to, envelope) in mail {
                let replicas = [&mut self.first].into_iter().chain(&mut self.others);
                for replica in replicas.filter(|it| it.node().id() == to) {
                    replica.receive(&envelope)?;
                }
            }
        }
    }

    fn work_first(&mut self) -> Result<Vec<(NodeId, Vec<u8>)>> {
        let mut mail = Vec::new();
        while let Some(batch) = self.first.next_batch() {
            self.service.save(&batch)?;
            for output in self.first.persisted(batch) {
                mail.extend(letter(&output));
                match output {
                    Output::LoadSnapshot(snapshot) => self.service.load(&snapshot)?,
                    Output::Apply {
                        position, payload, ..
                    } => self.service.apply(position.index.get(), payload)?,
                    _ => {}
                }
            }
        }
        Ok(mail)
    }
}

/// Returns the receiver and the encoded message, if the output is a message.
fn letter<P: Payload>(output: &Output<'_, P>) -> Option<(NodeId, Vec<u8>)> {
    let Output::Send(to, envelope) = output else {
        return None;
    };
    let mut bytes = Vec::new();
    envelope.encode(&mut bytes).expect("a Vec has room");
    Some((*to, bytes))
}
