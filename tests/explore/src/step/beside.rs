//! The steps of a server that concern its [witness](crate::witness). Without one, they do nothing.

use raftbare::{LogPosition, Message, Node, NodeId, StableLeadership};
use raftbare_sim::checker::Violation;
use raftbare_sim::server::Payload;

use super::{Input, Local, Sent};
use crate::witness::{Part, Voter};

/// The number of timeouts in a stall. It exceeds every patience of a leader, also that with a silent majority.
const STALL: usize = 10;

impl Local {
    /// The witness, if this member is one.
    #[must_use]
    pub fn voter(&self) -> Option<&Voter> {
        match &self.part {
            Some(Part::Witness(voter)) => Some(voter),
            _ => None,
        }
    }

    /// The newest position in this server's log while it led and the other server was late.
    pub(crate) fn excused(&self) -> LogPosition {
        match &self.part {
            Some(Part::Server(leading)) => leading.excused,
            _ => LogPosition::ZERO,
        }
    }

    /// Returns whether this reply of the stored term has come too late: a server is a candidate and a leader at most once
    /// in a term. Dropping such replies keeps the searches with a witness small.
    pub(crate) fn is_past(&self, payload: &Payload) -> bool {
        let (Some(_), Payload::Raft(message, _)) = (&self.part, payload) else {
            return false;
        };
        let role = self.node().role();
        let is_late = match message {
            Message::RequestVoteReply { .. } => !role.is_candidate(),
            Message::AppendEntriesReply { .. } => role.is_follower(),
            _ => false,
        };
        is_late && !message.kind().is_pre_vote() && message.term() == self.server.disk.current_term
    }

    /// Handles an input that concerns the witness. Returns `false` if the node must still get the input.
    pub(super) fn handle_witness_input(&mut self, input: &Input) -> bool {
        let (Some(Part::Server(leading)), Some(node)) = (&mut self.part, &mut self.server.node)
        else {
            return false;
        };
        match input {
            Input::Timeout => leading.handle_timeout(node),
            Input::Stall => (0..STALL).for_each(|_| {
                if node.role().is_leader() {
                    leading.handle_timeout(node);
                }
            }),
            Input::StepDown => step_down(node),
            Input::Limit(limit) => leading.set_limit(*limit),
            Input::ResetWitnesses => leading.reset(),
            Input::Receive(Payload::Raft(message, _), _) => return leading.takes(node, message),
            _ => return false,
        }
        true
    }

    /// Returns whether this message of the node is sent.
    pub(super) fn sends(&mut self, to: NodeId, payload: &Payload) -> bool {
        match &mut self.part {
            Some(Part::Server(leading)) => leading.sends(to, payload),
            _ => true,
        }
    }

    /// Returns the calls to the witnesses that follow the node's actions.
    pub(super) fn call_witness(&mut self) -> Result<Sent, Violation> {
        let (Some(Part::Server(leading)), Some(node)) = (&mut self.part, &mut self.server.node)
        else {
            return Ok(Sent::new());
        };
        leading.next_calls(node, &self.server.disk)
    }
}

/// Makes a leader a follower in its own term, by a quorum check whose heartbeats are all lost.
fn step_down(node: &mut Node) {
    let before = *node.options();
    let mut options = before;
    options.stable_leadership = Some(StableLeadership { silent_timeouts: 2 });
    node.set_options(options);
    for _ in 0..STALL {
        if node.role().is_leader() {
            node.handle_election_timeout();
            node.actions_mut().broadcast_message = None;
        }
    }
    node.set_options(before);
}
