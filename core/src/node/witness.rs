//! Methods for [witnesses](crate::witness) and their leaders. A program without witnesses does not contain them.

use super::{Node, RoleState};
use crate::{
    ClusterConfig, Log, LogEntries, LogIndex, LogPosition, Message, MessageHeader, MessageSeqNo,
    StepDown,
};

impl Node {
    /// Replaces the log by its last position. Nothing counts as committed, because a later leader can replace the position.
    pub(crate) fn keep_only(&mut self, position: LogPosition) {
        self.log = Log::new(ClusterConfig::new(), LogEntries::new(position));
        self.commit_index = LogIndex::ZERO;
    }

    /// thesis §6.2: steps down if this node leads, because it hears no majority of servers.
    pub(crate) fn resign(&mut self) {
        self.begin_input();
        if self.role().is_leader() {
            self.actions.set_election_timeout = true;
            self.step_down(StepDown::Silence);
        }
    }

    pub(crate) fn set_never_leads(&mut self, never_leads: bool) {
        self.options.never_leads = never_leads;
    }

    /// The sequence number of the newest call.
    pub(crate) fn seqno(&self) -> MessageSeqNo {
        self.seqno
    }

    /// The header for a call that bypasses the action queue.
    pub(crate) fn header_of_next_call(&mut self) -> MessageHeader {
        let seqno = self.next_seqno();
        self.header(seqno)
    }

    /// §5.3: counts a follower's reply without repairing its log. Calls are dropped.
    pub(crate) fn handle_reply_without_repair(&mut self, reply: Message) {
        match reply {
            Message::AppendEntriesReply {
                header,
                last_position,
            } if header.term == self.current_term => {
                if self.options.refuses_lost_tail
                    && self.exclude_after_data_loss(header, last_position)
                {
                    return;
                }
                if let RoleState::Leader(leader) = &mut self.role {
                    let MessageHeader { from, seqno, .. } = header;
                    leader.handle_reply(from, seqno, last_position, self.seqno, &self.log);
                }
                self.begin_input();
            }
            _ if reply.is_call() => {}
            _ => self.handle_message(reply),
        }
    }
}
