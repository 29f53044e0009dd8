//! The pending console request. There is at most one, so that responses keep the order of the requests.

use embassy_time::Instant;
use raftbare::NodeId;
use raftbare::replica::{ReadTicket, Ticket};

use crate::app::Key;

/// The event that a request is waiting for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Awaited {
    /// A command is applied.
    Command(Ticket),
    /// A node becomes a voter, or the leader gives up on it.
    Add(Ticket, NodeId),
    /// A configuration is committed, and then the final one that follows it.
    Remove(Ticket),
    /// The leader confirms a linearizable read.
    Read(ReadTicket, Key),
    /// The read is confirmed, and can be served as soon as the state is current.
    CurrentState(Key),
    /// The snapshot is stored.
    Snapshot,
}

/// What the pending request waits for, and when it began.
#[derive(Debug, Default)]
pub(super) struct PendingRequest(Option<(Awaited, Instant)>);

impl PendingRequest {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Precondition: no request is pending.
    pub(super) fn begin(&mut self, awaited: Awaited) {
        self.0 = Some((awaited, Instant::now()));
    }

    /// Takes the pending request if it matches. Also returns how many milliseconds it has waited.
    pub(super) fn take(&mut self, matches: impl Fn(&Awaited) -> bool) -> Option<(Awaited, u64)> {
        let (awaited, since) = self.0.take_if(|(awaited, _)| matches(awaited))?;
        Some((awaited, since.elapsed().as_millis()))
    }

    /// Takes the pending request if it has this ticket.
    pub(super) fn take_ticket(&mut self, ticket: Ticket) -> Option<(Awaited, u64)> {
        self.take(|awaited| match awaited {
            Awaited::Command(proposal) | Awaited::Add(proposal, _) | Awaited::Remove(proposal) => {
                *proposal == ticket
            }
            _ => false,
        })
    }

    /// Records that the leader has confirmed this read.
    pub(super) fn confirm_read(&mut self, ticket: ReadTicket) {
        if let Some((awaited, _)) = &mut self.0
            && let Awaited::Read(read, key) = awaited
            && *read == ticket
        {
            *awaited = Awaited::CurrentState(core::mem::take(key));
        }
    }

    /// Takes the pending request if it has waited for `ms` milliseconds. An `add` is exempt: the leader times it out.
    pub(super) fn take_timed_out(&mut self, ms: u64) -> Option<(Awaited, u64)> {
        let (_, since) = self.0.as_ref()?;
        let is_late = since.elapsed().as_millis() >= ms;
        self.take(|awaited| is_late && !matches!(awaited, Awaited::Add(..)))
    }

    pub(super) fn clear(&mut self) {
        self.0 = None;
    }
}
