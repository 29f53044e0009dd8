//! Inspects and edits pending events, for interactive use.
//!
//! These methods draw only the random numbers that the same event would draw anyway. So the same steps with the same
//! interventions give the same run.

use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;

use raftbare::{LogPosition, NodeId};

use super::{Event, Scheduled, Simulation};
use crate::integration::Integration;
use crate::violation::{Verdict, Violation};

/// A pending event.
#[derive(Debug, Clone)]
pub struct Pending<'a, P> {
    /// Identifies the event while it is pending.
    pub number: u64,
    /// When it happens, in microseconds.
    pub at_us: u64,
    /// The server that the event concerns, if any.
    pub server: Option<NodeId>,
    /// The packet that arrives, if there is one.
    pub packet: Option<&'a P>,
    /// Whether the event is the expiry of the server's current timer.
    pub is_timer: bool,
    /// A description of the event.
    pub text: String,
}

impl<I: Integration> Simulation<I> {
    /// The pending events in order, without timers that were reset since.
    #[must_use]
    pub fn pending(&self) -> Vec<Pending<'_, I::Packet>> {
        let mut waiting: Vec<_> = self.events.iter().map(|Reverse(event)| event).collect();
        waiting.sort_unstable();
        let is_current = |scheduled: &&Scheduled<I::Packet>| match scheduled.event {
            Event::Timeout { server, timer } => {
                self.machines[Self::index_of(server)].timer == timer
            }
            _ => true,
        };
        let pending = waiting
            .into_iter()
            .filter(is_current)
            .map(|scheduled| Pending {
                number: scheduled.number,
                at_us: scheduled.at,
                server: scheduled.event.server(),
                packet: scheduled.event.packet(),
                is_timer: matches!(scheduled.event, Event::Timeout { .. }),
                text: scheduled.event.describe::<I>(),
            });
        pending.collect()
    }

    /// Cancels a pending event. Returns whether there is an event with this number.
    pub fn withdraw(&mut self, number: u64) -> bool {
        self.take_pending(number).is_some()
    }

    /// Delays a pending event. Returns whether there is an event with this number.
    pub fn put_off(&mut self, number: u64, by_us: u64) -> bool {
        let Some(mut scheduled) = self.take_pending(number) else {
            return false;
        };
        scheduled.at = scheduled.at.saturating_add(by_us);
        self.events.push(Reverse(scheduled));
        true
    }

    /// Duplicates a pending packet, with a delay. Returns whether there is a packet with this number.
    pub fn repeat(&mut self, number: u64, by_us: u64) -> bool {
        let found = self
            .events
            .iter()
            .find(|Reverse(scheduled)| scheduled.number == number);
        let Some(Reverse(Scheduled { at, event, .. })) = found else {
            return false;
        };
        let is_arrival = event.packet().is_some();
        if is_arrival {
            let delay = at.saturating_add(by_us).saturating_sub(self.now);
            self.schedule(delay, event.clone());
        }
        is_arrival
    }

    fn take_pending(&mut self, number: u64) -> Option<Scheduled<I::Packet>> {
        let all = core::mem::take(&mut self.events).into_vec();
        let (mut taken, rest): (Vec<_>, Vec<_>) = all
            .into_iter()
            .partition(|Reverse(scheduled)| scheduled.number == number);
        self.events = rest.into();
        taken.pop().map(|Reverse(scheduled)| scheduled)
    }

    /// Cuts the power of a server, and schedules its restart.
    pub fn crash_server(&mut self, id: NodeId) -> Verdict {
        self.crash(id);
        self.check(id)
    }

    /// Restarts a server that is down.
    pub fn restart_server(&mut self, id: NodeId) -> Verdict {
        self.restart(id)
    }

    /// Fires the timer of a server now.
    pub fn fire_timer(&mut self, id: NodeId) -> Verdict {
        let timer = self.machines[Self::index_of(id)].timer;
        self.time_out(id, timer)
    }

    /// Proposes a command at this server. Returns its position, which is invalid if the server refuses it.
    pub fn propose_at(&mut self, id: NodeId) -> (LogPosition, Verdict) {
        let command = self.next_command;
        let position = self.servers[Self::index_of(id)].propose(command);
        if !position.is_invalid() {
            self.next_command += 1;
            self.proposed.push(position);
        }
        (position, self.after_input(id))
    }

    /// Asks a server to transfer its leadership. Returns whether it starts to.
    pub fn transfer_from(&mut self, id: NodeId, to: NodeId) -> Result<bool, Violation> {
        let is_started = self.server_mut(id).transfer_leadership(Some(to));
        self.after_input(id)?;
        Ok(is_started)
    }

    /// Drops all packets from one server to another from now on.
    pub fn cut_link(&mut self, from: NodeId, to: NodeId) {
        self.network.cut(from, to);
    }

    /// Heals all partitions.
    pub fn mend_links(&mut self) {
        self.network.heal();
    }

    /// Returns whether packets from one server reach another.
    #[must_use]
    pub fn is_linked(&self, from: NodeId, to: NodeId) -> bool {
        self.network.connects(from, to)
    }
}

impl<P> Event<P> {
    /// The server that the event concerns.
    fn server(&self) -> Option<NodeId> {
        match *self {
            Self::Arrival { to: server, .. }
            | Self::Timeout { server, .. }
            | Self::Drain { server }
            | Self::DiskDone { server, .. }
            | Self::Restart { server }
            | Self::Reset { server, .. } => Some(server),
            _ => None,
        }
    }

    fn packet(&self) -> Option<&P> {
        match self {
            Self::Arrival { packet, .. } => Some(packet),
            _ => None,
        }
    }
}
