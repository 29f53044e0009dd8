//! The formats of the types in [`crate::replica`].

use defmt::{Format, Formatter, write};

use crate::replica::{Problem, ReadTicket, Refusal, Snapshot, StoredError, Ticket, Trouble};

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

impl Format for Snapshot {
    fn format(&self, f: Formatter<'_>) {
        let (position, config, len) = (self.position(), self.config(), self.len());
        match self.is_marker() {
            true => write!(f, "marker {} {}", position, config),
            false => write!(f, "snapshot {} {} of {=u64} bytes", position, config, len),
        }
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

impl Format for StoredError {
    fn format(&self, f: Formatter<'_>) {
        match self {
            Self::Record(error) => write!(f, "a record is damaged: {}", error),
            Self::NotOneEntry(last) => write!(f, "a record of not one entry, up to {}", last),
            Self::Payload(at) => write!(f, "no payload at {}", at),
            Self::Gap { expected, found } => write!(f, "{} follows {}", found, expected),
            Self::TermBehind { stored, last } => write!(f, "term {} behind {}", stored, last),
            Self::AppliedAhead { applied, last } => {
                write!(f, "applied {} ahead of {}", applied, last);
            }
            Self::StateBehind { applied, needed } => {
                write!(f, "applied {} behind {}", applied, needed);
            }
            Self::NotEmpty => write!(f, "the store already belongs to a cluster"),
            Self::NotAVoter(id) => write!(f, "node {} is not an initial voter", id),
            Self::MemberNotLost(id) => write!(f, "node {} is a member, too", id),
            Self::NoMember(id) => write!(f, "node {} is not another member", id),
        }
    }
}
