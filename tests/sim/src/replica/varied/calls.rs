//! The optional calls of a runtime, at random moments.

use alloc::format;
use alloc::vec::Vec;

use raftbare::codec::{Limits, decode_envelope};

use super::{VariedServer, draws};
use crate::replica::Command;
use crate::replica::chunk_header::ChunkHeader;
use crate::replica::clients::ONE_OUTCOME;

impl<P: Command> VariedServer<P> {
    pub(super) fn maybe_call(&mut self) {
        if !self.random.chance(self.call_rate) {
            return;
        }
        let Some(replica) = &mut self.server.replica else {
            return;
        };
        match self.random.below(8) {
            0 => {
                replica.shrink_to_fit();
                self.count("shrink_to_fit");
            }
            1 => {
                let gives_way = self.random.chance(100);
                replica.give_way(gives_way);
                self.process.has_just_given_way |= gives_way;
                self.count("give_way");
            }
            2 => self.change_retention(),
            3 | 4 => self.change_member(),
            _ => self.forget_ticket(),
        }
    }

    /// Reports the first bytes of this envelope.
    pub(super) fn report_partial_envelope(&mut self, envelope: &[u8]) {
        let from = match decode_envelope(envelope, &Limits::default()) {
            Ok((message, _)) => Some(message.from()),
            Err(_) => ChunkHeader::read(envelope).map(|header| header.from),
        };
        if let (Some(from), Some(replica)) = (from, &mut self.server.replica) {
            replica.handle_partial_envelope(from);
            self.count("handle_partial_envelope");
        }
    }

    /// Changes the limits on the log in memory, to values for which the server's checks of that memory hold at all times.
    fn change_retention(&mut self) {
        let Some(replica) = &mut self.server.replica else {
            return;
        };
        let node = replica.node();
        let kept = replica.log_bytes_after(node.log_start().index)
            - replica.log_bytes_after(node.log().snapshot_position().index);
        // A lower limit frees nothing before the next snapshot.
        let keep_bytes = draws::log_bytes(&mut self.random).max(kept);
        replica.set_keep_bytes(keep_bytes);
        self.process.has_transfer_limit |= self.random.chance(300);
        if self.process.has_transfer_limit {
            let bytes = self.random.between(0, 2 * keep_bytes as u64);
            replica.set_max_log_during_transfer(bytes as usize);
            self.count("set_max_log_during_transfer");
        }
        self.count("set_keep_bytes");
    }

    /// A client stops waiting. Any later output with its ticket is a violation.
    fn forget_ticket(&mut self) {
        let server = &mut self.server;
        // A queued output may already have ended a ticket.
        if !server.apply_queue.is_empty() {
            return;
        }
        let changes = self.process.changes.keys().copied();
        let tickets: Vec<_> = server.clients.tickets().chain(changes).collect();
        let (Some(&ticket), Some(replica)) = (self.random.pick(&tickets), &mut server.replica)
        else {
            return;
        };
        let results = [replica.forget(ticket), replica.forget(ticket)];
        if results != [true, false] {
            let detail = format!("forgetting {ticket:?} twice returns {results:?}");
            server.fail((ONE_OUTCOME, detail));
        }
        server.clients.forget(ticket);
        self.process.changes.remove(&ticket);
        self.count("forget");
    }
}
