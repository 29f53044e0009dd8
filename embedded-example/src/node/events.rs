//! [`EventHandler`]: handles the events of the driver. It sends messages to peers, and responses to the console.

use core::fmt;

use raftbare::replica::{ChangeOutcome, Ticket};
use raftbare::{ClusterConfig, LogPosition, NodeId};
use raftbare_service::driver::Event;

use super::pending::{Awaited, PendingRequest};
use crate::app::{Command, Outcome, Payload, Settings};
use crate::console::{Console, Request, Usage};
use crate::gate::Gate;
use crate::link::{Kind, Link, payload};

/// The parts of the event loop that stay accessible while the driver is borrowed.
pub(super) struct EventHandler<'a, const PORTS: usize> {
    pub(super) link: &'a Link<PORTS>,
    pub(super) gate: Gate<'a, Link<PORTS>>,
    pub(super) console: &'a Console,
    pub(super) pending: PendingRequest,
}

impl<const PORTS: usize> EventHandler<'_, PORTS> {
    pub(super) fn on_event(&mut self, event: Event<'_, Settings, Payload>) {
        match event {
            Event::Send(to, envelope) => {
                let bytes = payload(|output| envelope.encode(output));
                self.gate.send(to, Kind::Raft, &bytes);
            }
            Event::Applied {
                position,
                ticket,
                outcome: (command, outcome),
                ..
            } => self.on_applied(position, &command, outcome, ticket),
            Event::ConfigCommitted {
                position,
                config,
                outcome,
            } => self.on_config_committed(position, &config, outcome),
            Event::Rejected(ticket) => {
                let text = format_args!("another leader has taken over: try again there");
                self.fail(ticket, text);
            }
            Event::Unknown(ticket) => {
                let text = format_args!("outcome unknown: check with `get`");
                self.fail(ticket, text);
            }
            Event::ReadReady(ticket) => self.pending.confirm_read(ticket),
            Event::ReadLost(ticket) => {
                let matches = |awaited: &Awaited| matches!(awaited, Awaited::Read(read, _) if *read == ticket);
                if self.pending.take(matches).is_some() {
                    self.error(format_args!("no longer the leader: try again"));
                }
            }
        }
    }

    /// Returns whether a request may begin now. Local requests are served even while another request is pending.
    pub(super) fn may_begin(&self, request: &Result<Request, Usage>) -> bool {
        self.pending.is_empty()
            || matches!(
                request,
                Ok(Request::Help | Request::Status | Request::Peers | Request::Echo(_))
            )
    }

    /// Responds with success.
    pub(super) fn ok(&self, text: fmt::Arguments<'_>) {
        self.console.answer(format_args!("ok {text}"));
    }

    /// Responds with an error, which says what to do.
    pub(super) fn error(&self, text: fmt::Arguments<'_>) {
        self.console.answer(format_args!("error {text}"));
    }

    /// Completes a confirmed read. Precondition: `settings` is current.
    pub(super) fn complete_read(&mut self, settings: &Settings) {
        let read = self
            .pending
            .take(|awaited| matches!(awaited, Awaited::CurrentState(_)));
        let Some((Awaited::CurrentState(key), ms)) = read else {
            return;
        };
        match settings.get(&key) {
            Some(value) => self.ok(format_args!("{key} = {value} in {ms} ms")),
            None => self.ok(format_args!("{key} is not set in {ms} ms")),
        }
    }

    /// Completes a pending `snapshot` request.
    pub(super) fn complete_snapshot(&mut self, is_stored: bool) {
        match self.pending.take(|awaited| *awaited == Awaited::Snapshot) {
            None => {}
            Some((_, ms)) if is_stored => self.ok(format_args!("it is stored in {ms} ms")),
            Some(_) => self.error(format_args!("it is not stored: try again")),
        }
    }

    /// Fails the pending request if it has waited for `ms` milliseconds.
    pub(super) fn fail_if_timed_out(&mut self, ms: u64) {
        match self.pending.take_timed_out(ms) {
            None => {}
            Some((Awaited::Read(..) | Awaited::CurrentState(_), ms)) => self.error(format_args!(
                "no majority has answered within {ms} ms: see `peers`"
            )),
            Some((_, ms)) => self.error(format_args!(
                "no majority has answered within {ms} ms: outcome unknown, check with `get`"
            )),
        }
    }

    fn on_applied(
        &mut self,
        position: LogPosition,
        command: &[u8],
        outcome: Outcome,
        ticket: Option<Ticket>,
    ) {
        match Command::decode(command) {
            Some(command) => self.console.say(format_args!("* {position} {command}")),
            None => self.console.say(format_args!("* {position} unknown")),
        }
        let awaited = ticket.and_then(|ticket| self.pending.take_ticket(ticket));
        if let Some((_, ms)) = awaited {
            self.ok(format_args!("{outcome} at {position} in {ms} ms"));
        }
    }

    fn on_config_committed(
        &mut self,
        position: LogPosition,
        config: &ClusterConfig,
        outcome: Option<ChangeOutcome>,
    ) {
        self.console.say(format_args!("* {position} {config}"));
        if config.is_joint_consensus() {
            return;
        }
        let is_abandoned = matches!(outcome, Some(ChangeOutcome::Abandoned(_)));
        let awaited = self.pending.take(|awaited| match awaited {
            Awaited::Add(proposal, _) => outcome.map(ChangeOutcome::ticket) == Some(*proposal),
            Awaited::Remove(proposal) => proposal.position().index < position.index,
            _ => false,
        });
        match awaited {
            Some((Awaited::Add(_, id), ms)) if is_abandoned => {
                self.error(format_args!(
                    "node {id} has not answered within {ms} ms: check its power and its wires, and `format` it there if \
                     it is new"
                ));
            }
            Some(_) => self.ok(format_args!("the voters are {}", Ids(config))),
            None => {}
        }
    }

    fn fail(&mut self, ticket: Ticket, text: fmt::Arguments<'_>) {
        if self.pending.take_ticket(ticket).is_some() {
            self.error(text);
        }
    }
}

/// Displays the voters of a configuration, separated by spaces.
pub(super) struct Ids<'a>(pub(super) &'a ClusterConfig);

impl fmt::Display for Ids<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut ids = self.0.voters.iter().copied().map(NodeId::get);
        if let Some(first) = ids.next() {
            write!(f, "{first}")?;
        }
        ids.try_for_each(|id| write!(f, " {id}"))
    }
}
