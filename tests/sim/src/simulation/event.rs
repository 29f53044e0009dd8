//! Future events with their times.

use alloc::format;
use alloc::string::String;
use core::cmp::Ordering;

use raftbare::NodeId;

use crate::integration::{Content, Integration};

/// A future event. `P` is the type of packets.
#[derive(Debug, Clone)]
pub(super) enum Event<P> {
    /// A message or snapshot arrives.
    Arrival { to: NodeId, packet: P },
    /// The timer with this number fires.
    Timeout { server: NodeId, timer: u64 },
    /// The server executes its remaining actions.
    Drain { server: NodeId },
    /// A disk has done its work, unless the power has failed since it began.
    DiskDone { server: NodeId, crashes: u64 },
    /// A crashed server restarts.
    Restart { server: NodeId },
    /// A server in a reset loop fails again, unless the power has failed since it restarted.
    Reset { server: NodeId, crashes: u64 },
    /// A client sends a request.
    Client,
    /// A random fault occurs.
    Fault,
    /// A fault hits this server or its leader right after a trigger.
    TargetedFault { server: NodeId },
    /// The runtime of a server does something legal but unusual.
    Perturbation,
    /// The transfer of a snapshot begins, long after the action that asked for it.
    Transfer { from: NodeId, to: NodeId },
}

impl<P> Event<P> {
    /// Describes the event. Trace hashes include these texts.
    pub(super) fn describe<I: Integration<Packet = P>>(&self) -> String {
        match self {
            Self::Arrival { to, packet } => match I::content(packet) {
                Content::Message(message) => format!("{to} receives {message}"),
                Content::Snapshot(position) => format!("{to} receives the snapshot at {position}"),
                Content::Part(position) => {
                    format!("{to} receives a part of the snapshot at {position}, or an answer")
                }
            },
            Self::Timeout { server, .. } => format!("{server}: a timer fires"),
            Self::Drain { server } => format!("{server} gets round to its actions"),
            Self::DiskDone { server, .. } => format!("{server}: the disk has done its work"),
            Self::Restart { server } => format!("{server} restarts"),
            Self::Reset { server, .. } => format!("{server} fails again"),
            Self::Client => "a client".into(),
            Self::Fault => "a fault".into(),
            Self::TargetedFault { server } => format!("a fault aimed at {server}"),
            Self::Perturbation => "a liberty".into(),
            Self::Transfer { from, to } => format!("{from} sends its newest snapshot to {to}"),
        }
    }
}

/// An event with its time (microseconds) and a number that makes the order total.
#[derive(Debug, Clone)]
pub(super) struct Scheduled<P> {
    pub(super) at: u64,
    pub(super) number: u64,
    pub(super) event: Event<P>,
}

impl<P> Ord for Scheduled<P> {
    fn cmp(&self, other: &Self) -> Ordering {
        (self.at, self.number).cmp(&(other.at, other.number))
    }
}

impl<P> PartialOrd for Scheduled<P> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<P> PartialEq for Scheduled<P> {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl<P> Eq for Scheduled<P> {}
