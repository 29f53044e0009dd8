//! Requests of clients: commands and reads.

use alloc::vec::Vec;

use raftbare::{Node, NodeId};

use super::{Event, Simulation};
use crate::checker::Verdict;
use crate::integration::Integration;

/// The number of reads that are tracked at a server. The limit bounds the cost of a check, which polls all of them.
const MAX_PENDING_READS: usize = 8;
/// The number of newest proposals from which each check samples one.
const MAX_PROPOSED: usize = 64;

impl<I: Integration> Simulation<I> {
    pub(super) fn schedule_next_client(&mut self) {
        if self.options.client_every_us > 0 {
            let delay = self.random.between(1, 2 * self.options.client_every_us);
            self.schedule(delay, Event::Client);
        }
    }

    /// A client proposes commands or begins a read, at a server that considers itself the leader.
    pub(super) fn send_client_request(&mut self) -> Verdict {
        self.schedule_next_client();
        let unpaused = self
            .servers
            .iter()
            .zip(&self.machines)
            .filter(|(_, machine)| machine.paused_until <= self.now);
        let leaders: Vec<NodeId> = unpaused
            .filter_map(|(server, _)| server.node())
            .filter(|node| node.role().is_leader())
            .map(Node::id)
            .collect();
        let Some(&id) = self.random.pick(&leaders) else {
            return Ok(());
        };
        let bound = self.checker.commit_index();
        let is_read = self.random.chance(300);
        let burst = self.random.between(1, self.options.burst);
        let server = &mut self.servers[Self::index_of(id)];
        if is_read {
            let reads = &mut self.machines[Self::index_of(id)].reads;
            if let Some(read) = server.begin_read(bound)
                && reads.len() < MAX_PENDING_READS
            {
                reads.push(read);
            }
        } else {
            for _ in 0..burst {
                let position = server.propose(self.next_command);
                if position.is_invalid() {
                    break;
                }
                self.checker.note_proposed(position, self.next_command);
                self.next_command += 1;
                self.proposed.push(position);
            }
            let too_many = self.proposed.len().saturating_sub(MAX_PROPOSED);
            self.proposed.drain(..too_many);
        }
        self.after_input(id)
    }
}
