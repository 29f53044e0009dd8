//! The formats of a [`Replica`], its requests and its outputs.

use defmt::{Format, Formatter, write};

use crate::replica::{
    ChunkToSend, Envelope, Output, Outputs, Payload, Problem, ReadTicket, Refusal, Refused,
    Replica, Ticket, Trouble,
};

impl<P: Payload> Format for Replica<P> {
    fn format(&self, f: Formatter<'_>) {
        write!(f, "{} applied {}", self.node(), self.state_index());
        if self.is_stopped() {
            write!(f, ", stopped");
        }
    }
}

impl<P: Payload> Format for Output<'_, P> {
    fn format(&self, f: Formatter<'_>) {
        match self {
            Self::SetTimer(role) => write!(f, "SetTimer {}", role),
            Self::Send(to, envelope) => write!(f, "Send {} {}", to, envelope),
            Self::SendChunk(to, chunk) => write!(f, "SendChunk {} {}", to, chunk),
            Self::LoadSnapshot(snapshot) => write!(f, "LoadSnapshot {}", snapshot),
            Self::Apply {
                position,
                payload,
                ticket,
            } => {
                let len = payload.as_ref().len();
                write!(f, "Apply {} of {=usize} bytes, {}", position, len, ticket);
            }
            Self::ConfigCommitted {
                position,
                config,
                outcome,
            } => write!(f, "ConfigCommitted {} {}, {}", position, config, outcome),
            Self::Rejected(ticket) => write!(f, "Rejected {}", ticket),
            Self::Unknown(ticket) => write!(f, "Unknown {}", ticket),
            Self::ReadReady(ticket) => write!(f, "ReadReady {}", ticket),
            Self::ReadLost(ticket) => write!(f, "ReadLost {}", ticket),
        }
    }
}

/// Does not list the outputs, because iterating consumes them.
impl<P> Format for Outputs<'_, P> {
    fn format(&self, f: Formatter<'_>) {
        match self.node {
            Some(node) => write!(f, "outputs of node {}", node.id()),
            None => write!(f, "no outputs"),
        }
    }
}

impl<P: Payload> Format for Envelope<'_, P> {
    fn format(&self, f: Formatter<'_>) {
        match self.message() {
            Some(message) => write!(f, "{}", message),
            None => write!(f, "reply to a chunk, or notice"),
        }
    }
}

impl Format for ChunkToSend {
    fn format(&self, f: Formatter<'_>) {
        write!(f, "{=usize} bytes at {=u64}", self.len(), self.offset());
        write!(f, " of {}", self.snapshot());
    }
}

impl Format for Ticket {
    fn format(&self, f: Formatter<'_>) {
        write!(f, "proposal {}", self.position());
    }
}

impl Format for ReadTicket {
    fn format(&self, f: Formatter<'_>) {
        write!(f, "read {=u64}", self.number());
    }
}

impl<P: AsRef<[u8]>> Format for Refused<P> {
    fn format(&self, f: Formatter<'_>) {
        let len = self.payload.as_ref().len();
        write!(f, "{=usize} bytes refused: {}", len, self.reason);
    }
}

impl Format for Refusal {
    fn format(&self, f: Formatter<'_>) {
        match self {
            Self::NotLeader(Some(leader)) => write!(f, "not the leader: try at node {}", leader),
            Self::NotLeader(None) => write!(f, "not the leader, and no leader is known"),
            Self::TooLong(max) => write!(f, "longer than {} bytes", max),
            Self::TooManyUncommitted => write!(f, "too many commands are not committed"),
            Self::LogFull => write!(f, "the log is full"),
            Self::TooManyWaiting => write!(f, "too many requests are waiting"),
            Self::Transferring(target) => write!(f, "handing over to node {}", target),
            Self::Target(target) => write!(f, "node {} cannot take over", target),
            Self::Config => write!(f, "the configuration cannot follow the present one"),
            Self::Stopped => write!(f, "the store has failed"),
            Self::NoMajority => write!(f, "too few voters answer for this change"),
            Self::ChangeInProgress => write!(f, "another change of the members is in progress"),
        }
    }
}

impl Format for Problem {
    fn format(&self, f: Formatter<'_>) {
        match self {
            Self::StoreStalled => write!(f, "the store does not finish a batch"),
            Self::NoLeader => write!(f, "no leader is known"),
            Self::BeingRemoved => write!(f, "this node is being removed"),
            Self::MemberLostData(id) => write!(f, "node {} has lost data", id),
            Self::MemberSilent(id) => write!(f, "node {} does not answer", id),
            Self::MemberTakesNothing(id) => write!(f, "node {} rejects log entries", id),
            Self::MemberRejectsSnapshot(id) => write!(f, "node {} rejects the snapshot", id),
            Self::MemberOutpaced(id) => write!(f, "node {} exceeds catch_up_bytes", id),
            Self::MemberNeedsCopy(id) => write!(f, "node {} needs a copy of the state", id),
            Self::SnapshotDamaged => write!(f, "the leader's snapshot has a wrong checksum"),
            Self::LostData => write!(f, "this node has lost data and is excluded"),
            Self::LeaderLacksCommits => write!(f, "the leader lacks committed entries"),
            Self::Unreachable { node } => write!(f, "cannot connect to node {}", node),
            Self::RefusedBy { node } => write!(f, "node {} refuses this node", node),
            Self::NotFounded => write!(f, "not all first nodes are up"),
            Self::NotJoined => write!(f, "this node is not a member yet"),
            Self::NotUpgraded { node, version } => {
                write!(f, "version {} waits for node {}", version, node);
            }
            Self::Outdated { version } => write!(f, "this node needs version {}", version),
            Self::CommandUnreadable { index } => write!(f, "cannot read command {}", index),
            Self::CommandPanicked { index } => write!(f, "command {} has panicked", index),
            Self::CommandNotSkipped { index } => write!(f, "command {} was not skipped", index),
            Self::MemberStalled { node } => write!(f, "node {} applies no commands", node),
            Self::StatesDiffer { node, at, .. } => write!(f, "node {} differs at {}", node, at),
            Self::WitnessInUse { witness } => write!(f, "witness {} stands in", witness),
            Self::WitnessAhead { node } => write!(f, "only node {} has all writes", node),
            Self::WitnessForeign { witness } => write!(f, "witness {} is another one", witness),
            Self::WitnessWaits { node } => write!(f, "the witness waits for node {}", node),
            Self::FetchingDatabase { node } => write!(f, "copies the database of node {}", node),
            Self::Troubled { node, trouble } => write!(f, "node {} {}", node, trouble),
            Self::LinkLost { from, to } => write!(f, "node {} does not hear node {}", to, from),
        }
    }
}

impl Format for Trouble {
    fn format(&self, f: Formatter<'_>) {
        write!(f, "{=str}", self.0);
    }
}
