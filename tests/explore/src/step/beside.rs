//! The steps of a server that concern its [witness](crate::witness). Without one, they do nothing.

use raftbare::{LogPosition, Message, NodeId};
use raftbare_sim::checker::Violation;
use raftbare_sim::server::Payload;

use super::{Input, Local};
use crate::witness::{Part, Voter, WITNESS};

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

    /// Handles a timeout or a message of the witness. Returns `false` if the node must still get the input.
    pub(super) fn give_beside_node(&mut self, input: &Input) -> bool {
        let (Some(Part::Server(leading)), Some(node)) = (&mut self.part, &mut self.server.node)
        else {
            return false;
        };
        match input {
            Input::Timeout => {
                leading.handle_timeout(node);
                true
            }
            Input::Receive(Payload::Raft(message, _), _) => leading.takes(node, message),
            _ => false,
        }
    }

    /// Returns whether this message of the node is sent.
    pub(super) fn sends(&mut self, to: NodeId, payload: &Payload) -> bool {
        match &mut self.part {
            Some(Part::Server(leading)) => leading.sends(to, payload),
            _ => true,
        }
    }

    /// Returns the call to the witness that follows the node's actions.
    pub(super) fn call_witness(&mut self) -> Result<Option<(NodeId, Payload)>, Violation> {
        let (Some(Part::Server(leading)), Some(node)) = (&mut self.part, &mut self.server.node)
        else {
            return Ok(None);
        };
        let call = leading.next_call(node, &self.server.disk)?;
        Ok(call.map(|call| (WITNESS, Payload::Raft(call, Vec::new()))))
    }
}
