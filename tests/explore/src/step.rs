//! One input of one server, and all its possible outcomes.

use raftbare::{
    ClusterConfig, LogIndex, LogPosition, Message, MessageKind, Node, NodeId, NodeOptions,
    ReadStatus,
};
use raftbare_sim::checker::{Checker, Verdict, Violation};
use raftbare_sim::flaw::Flaw;
use raftbare_sim::integration::{Effect, Integration, Read};
use raftbare_sim::server::{Payload, Server};

use crate::bounds::{Crash, command_at};
use crate::properties;
use crate::witness::Part;

mod beside;

/// The bound of a read that begins after a dismissal: the recovered server can have committed any number of entries.
pub(crate) const FENCED: LogIndex = LogIndex::new(u32::MAX as u64);

/// A server, with the read that one of its clients waits for.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Local {
    /// The server, in memory and on disk.
    pub server: Server,
    /// The newest read that is neither answered nor lost.
    pub read: Option<Read>,
    /// Whether the disk has lost stored entries.
    pub has_forgotten: bool,
    /// The server's role in a cluster with a witness.
    pub part: Option<Part>,
}

/// An input of a server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// Its timer fires.
    Timeout,
    /// The timer of a leader with a witness fires many times, so that no other server keeps up.
    Stall,
    /// A leader with a witness becomes a follower in its own term.
    StepDown,
    /// A leader clears its witnesses and sets them again, and so forgets its calls and its grant.
    ResetWitnesses,
    /// A leader calls `Witnesses::set_limit`.
    Limit(Option<LogIndex>),
    /// This server dismisses the witness.
    Dismiss(NodeId),
    /// A client proposes a command.
    Propose,
    /// An operator proposes this configuration.
    Config(ClusterConfig),
    /// It takes a snapshot of its state.
    Snapshot,
    /// A leadership transfer starts, or is aborted.
    Transfer(Option<NodeId>),
    /// A client begins a read, which must include all entries up to this index.
    Read(LogIndex),
    /// A message arrives, with this number of its entries.
    Receive(Payload, Option<usize>),
    /// Its disk makes this number of pending writes, and reports them together.
    Write(usize),
    /// Its disk repeats the reports of its last writes.
    Report,
    /// No input: the server only executes its pending actions.
    Take,
}

/// How far the server gets after an input.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum After {
    /// It executes all of its actions.
    Taken,
    /// It executes this number of actions, and the others stay pending.
    Waits(u8),
    /// It executes this number of actions, crashes then or during the next action, and restarts.
    Crashed(u8),
}

/// The messages that a server has sent, with their receivers.
pub type Sent = Vec<(NodeId, Payload)>;

/// A possible result of an input.
#[derive(Debug, Clone)]
pub struct Outcome {
    /// How far the server gets.
    pub after: After,
    /// Its state after that.
    pub local: Local,
    /// The messages that it has sent.
    pub sent: Sent,
    /// Its state before it crashed, if it did, after its last action.
    pub crashed: Option<Local>,
    /// Whether all properties hold that concern only this server.
    pub verdict: Verdict,
}

impl Local {
    /// Starts a server from its disk, or for the first time, and executes all its actions.
    #[must_use]
    pub fn start(mut server: Server, options: NodeOptions) -> Self {
        server.restart();
        let mut local = Self {
            server,
            read: None,
            has_forgotten: false,
            part: None,
        };
        if let Some(node) = &mut local.server.node {
            node.set_options(options);
        }
        while local.server.next_effect().is_some() {}
        local
    }

    /// The running node.
    ///
    /// # Panics
    ///
    /// If the node is not running. Between two steps it always is.
    #[must_use]
    pub fn node(&self) -> &Node {
        self.server.node.as_ref().expect("it runs")
    }

    /// All possible results of an input, with crashes only if `crash` allows them.
    #[must_use]
    pub fn outcomes(&self, input: &Input, crash: Crash) -> Vec<Outcome> {
        self.outcomes_within(input, crash, true)
    }

    /// As [`outcomes`](Self::outcomes), with pending actions only if `waits` allows them.
    pub(crate) fn outcomes_within(&self, input: &Input, crash: Crash, waits: bool) -> Vec<Outcome> {
        if let Some(voter) = self.voter() {
            return voter.outcomes(self, input, crash);
        }
        let mut run = Run::new(self, crash, waits);
        if let Err(violation) = run.handle_input(input) {
            run.end(After::Taken, Err(violation));
        } else {
            let verdict = run.execute_all();
            if *input != Input::Take || !self.node().actions().is_empty() {
                run.end(After::Taken, verdict);
            }
        }
        run.outcomes
    }
}

/// A step in progress.
struct Run<'a> {
    before: &'a Local,
    local: Local,
    sent: Sent,
    crash: Crash,
    waits: bool,
    /// The number of executed actions.
    taken: u8,
    /// The state of the server at that time, if it can crash.
    after_action: Option<Local>,
    outcomes: Vec<Outcome>,
}

impl<'a> Run<'a> {
    fn new(before: &'a Local, crash: Crash, waits: bool) -> Self {
        Self {
            before,
            local: before.clone(),
            sent: Vec::new(),
            crash,
            waits,
            taken: 0,
            after_action: None,
            outcomes: Vec::new(),
        }
    }

    fn handle_input(&mut self, input: &Input) -> Verdict {
        let is_taken = self.local.handle_witness_input(input);
        let server = &mut self.local.server;
        match input {
            _ if is_taken => {}
            Input::Timeout => server.handle_timeout(),
            Input::Propose => {
                let node = self.before.node();
                let index = node.log().last_position().index + LogIndex::new(1);
                let term = node.current_term();
                server.propose(command_at(LogPosition { term, index }));
            }
            Input::Config(config) => {
                server.propose_config(config.clone());
            }
            Input::Snapshot => server.take_snapshot(),
            Input::Transfer(to) => drop(server.transfer_leadership(*to)),
            Input::Read(bound) => {
                self.local.read = server.begin_read(*bound);
            }
            Input::Receive(payload, cut) => {
                let mut packet = Box::new(payload.clone());
                if let Some(len) = cut {
                    server.cut(&mut packet, *len);
                }
                Integration::receive(server, packet);
            }
            Input::Write(count) => server.write_and_report(*count).map_err(|what| Violation {
                property: "What is written fits",
                detail: format!("{}: {what}", server.id),
            })?,
            Input::Report => {
                let newest: Vec<_> = server.newest_reports().collect();
                newest.into_iter().for_each(|report| server.report(report));
            }
            Input::Take
            | Input::Stall
            | Input::StepDown
            | Input::ResetWitnesses
            | Input::Limit(_)
            | Input::Dismiss(_) => {}
        }
        let message = match input {
            Input::Receive(Payload::Raft(message, _), _) => Some(message),
            _ => None,
        };
        properties::one_vote_per_term(self.before.node(), self.local.node(), message)?;
        self.check()
    }

    /// Executes all actions. Between any two actions, the rest can stay pending, or the server can crash. It can also crash
    /// during a write.
    fn execute_all(&mut self) -> Verdict {
        loop {
            self.after_action = (self.crash != Crash::Never).then(|| self.local.clone());
            self.may_crash(0);
            self.may_wait();
            let Some(mut effect) = self.local.server.next_effect() else {
                if self.local.part.is_some() {
                    self.sent.extend(self.local.call_witness()?);
                    self.check()?;
                }
                // Pending writes are not on the disk yet.
                let server = &self.local.server;
                return match server.waiting_writes().len() {
                    0 => Checker::check_drained(server),
                    _ => Ok(()),
                };
            };
            if let Effect::Append(entries) = &effect
                && self.local.server.is_appending()
            {
                (1..entries.len()).for_each(|written| self.may_crash(written));
                // The second half of the write.
                effect = self.local.server.next_effect().unwrap_or(Effect::Done);
            }
            self.taken += 1;
            match effect {
                Effect::Send(to, payload) => self.send(to, *payload)?,
                Effect::Broadcast(payload) => {
                    let peers: Vec<_> = self.local.node().peers().collect();
                    for to in peers {
                        self.send(to, (*payload).clone())?;
                    }
                }
                Effect::Failed(violation) => return Err(violation),
                _ => {}
            }
            if self.before.server.flaw != Some(Flaw::CountsStaleReplies) {
                // Only that bug reads the field, so keeping it constant avoids needless states.
                self.local.server.newest_seqno = self.before.server.newest_seqno;
            }
            self.check()?;
        }
    }

    fn send(&mut self, to: NodeId, payload: Payload) -> Verdict {
        if !self.local.sends(to, &payload) {
            return Ok(());
        }
        if let Payload::Raft(message, _) = &payload {
            let server = &self.local.server;
            properties::persist_before_send(self.before.node(), server, to, message)?;
        }
        self.sent.push((to, payload));
        Ok(())
    }

    /// Applies the committed entries, and checks the properties that concern only this server.
    fn check(&mut self) -> Verdict {
        let Local { server, read, .. } = &mut self.local;
        while server.apply_next().map_err(|what| Violation {
            property: "Committed entries can be applied",
            detail: format!("{}: {what}", server.id),
        })? {}
        properties::never_back(&self.before.server, server)?;
        properties::stored_term_never_back(&self.before.server.disk, &server.disk)?;
        if let Some(waiting) = read {
            let status = server.read_status(waiting);
            if waiting.bound == FENCED && matches!(status, ReadStatus::Ready(_)) {
                let detail = format!("{} serves a read from after the dismissal", server.id);
                return properties::violation("The old leader is fenced", detail);
            }
            Checker::check_read(server.id, waiting.bound, status)?;
            if status != ReadStatus::Pending {
                *read = None;
            }
        }
        properties::refused_stays_refused(self.before.node(), self.local.node())?;
        properties::leader_append_only(self.before.node(), self.local.node())
    }

    /// The remaining actions stay pending. If nothing has happened yet, that is not a step.
    fn may_wait(&mut self) {
        if self.waits && self.local != *self.before && !self.local.node().actions().is_empty() {
            self.end(After::Waits(self.taken), Ok(()));
        }
    }

    /// The server crashes here, with `written` entries of the current write on its disk, and restarts. An asynchronous disk
    /// can have completed any number of the pending writes, and a part of the next write.
    fn may_crash(&mut self, written: usize) {
        if self.crash == Crash::Never {
            return;
        }
        let server = &self.local.server;
        let mut crashed = Vec::new();
        if server.has_async_storage() {
            for (count, within) in server.crash_points() {
                let mut server = server.clone();
                server.crash_within_writes(count, within);
                crashed.push(server);
            }
        } else {
            let mut server = server.clone();
            server.crash_within_write(written);
            crashed.push(server);
        }
        for server in crashed {
            self.restart(server.clone(), false);
            if self.crash == Crash::LosesEntries {
                let rest = (0..server.disk.entries.len()).map(|len| server.forgetting(len));
                rest.for_each(|server| self.restart(server, true));
            }
        }
    }

    /// Restarts a server that has crashed.
    fn restart(&mut self, server: Server, forgets: bool) {
        let mut local = Local::start(server, *self.local.node().options());
        local.has_forgotten = self.before.has_forgotten || forgets;
        local.part = self.local.part.as_ref().map(Part::restarted);
        let is_known = self.outcomes.iter().any(|known| {
            known.local == local && known.sent == self.sent && known.crashed == self.after_action
        });
        if !is_known {
            let crashed = self.after_action.clone();
            self.push(After::Crashed(self.taken), local, crashed, Ok(()));
        }
    }

    fn end(&mut self, after: After, verdict: Verdict) {
        self.push(after, self.local.clone(), None, verdict);
    }

    fn push(&mut self, after: After, local: Local, crashed: Option<Local>, verdict: Verdict) {
        self.outcomes.push(Outcome {
            after,
            local,
            sent: self.sent.clone(),
            crashed,
            verdict,
        });
    }
}

/// Returns whether this message can no longer change the server: a reply, or a request to start an election, of a term
/// that is over according to the stored data.
#[must_use]
pub fn is_dead(server: &Server, payload: &Payload) -> bool {
    match payload {
        Payload::Raft(
            message @ (Message::RequestVoteReply { .. } | Message::AppendEntriesReply { .. }),
            _,
        ) => !message.kind().is_pre_vote() && message.term() < server.disk.current_term,
        Payload::Raft(message, _) if message.kind() == MessageKind::CampaignNow => {
            message.term() < server.disk.current_term
        }
        _ => false,
    }
}
