//! A varied server as an [`Integration`].

use alloc::vec::Vec;

use raftbare::{ClusterConfig, CommitStatus, Event, LogIndex, LogPosition, Node, NodeId};

use super::{Process, VariedServer};
use crate::integration::{Answer, Content, DiskWork, Durable, Effect, Integration, Read};
use crate::random::Random;
use crate::replica::{Command, ReplicaServer};
use crate::state::State;

impl<P: Command> Integration for VariedServer<P> {
    type Packet = Vec<u8>;

    const CATCH_UP_US: u64 = ReplicaServer::<P>::CATCH_UP_US;

    fn handle_timeout(&mut self) {
        self.server.handle_timeout();
        self.process.has_just_given_way = false;
        self.maybe_call();
    }

    fn begin_receiving(&mut self, packet: &Vec<u8>) -> bool {
        if !self.random.chance(self.call_rate) {
            return true;
        }
        self.report_partial_envelope(packet);
        let is_rest_lost = self.random.chance(300);
        !is_rest_lost
    }

    fn receive(&mut self, packet: Vec<u8>) {
        self.server.receive(packet);
        self.process.has_just_given_way = false;
        self.maybe_call();
    }

    fn propose(&mut self, command: u64) -> LogPosition {
        let position = self.server.propose(command);
        self.maybe_call();
        position
    }

    fn next_effect(&mut self) -> Option<Effect<Vec<u8>>> {
        let effect = self.server.next_effect();
        self.end_changes();
        if let Some(replica) = &self.server.replica {
            self.stored_index = replica.state_index();
        }
        if effect.is_none() && self.server.is_idle && !self.process.has_just_given_way {
            self.check_idle();
        }
        effect
    }

    fn next_event(&mut self) -> Option<Event> {
        let replica = self.server.replica.as_mut()?;
        let events = &mut self.process.events;
        events.extend(core::iter::from_fn(|| replica.next_event()));
        // The node may be ahead of its disk, so the checker learns of a commit only when the entry is applied.
        if matches!(events.front()?, Event::ConfigCommitted(position) if position.index > replica.delivered_index())
        {
            return None;
        }
        self.count("next_event");
        self.process.events.pop_front()
    }

    fn calm_down(&mut self) {
        self.server.calm_down();
        self.call_rate = 0;
        // With `never_leads`, a cluster can stay without a leader until a restart turns the option off.
        self.server.settings.options.node.never_leads = false;
        if let Some(replica) = &mut self.server.replica {
            replica.give_way(false);
            self.process.needs_restart = replica.options().node.never_leads;
        }
    }

    fn has_ended(&self) -> bool {
        self.server.has_ended() || self.process.needs_restart
    }

    fn lose_power(&mut self, random: &mut Random) {
        self.process = Process::default();
        self.server.lose_power(random);
    }

    fn restart(&mut self) {
        self.server.restart();
        if let Some(replica) = &mut self.server.replica
            && self.random.chance(300)
        {
            replica.restore_commit_index(self.stored_index);
            self.count("restore_commit_index");
        }
    }

    fn node(&self) -> Option<&Node> {
        self.server.node()
    }

    fn create_cluster(&mut self, voters: &[NodeId]) {
        self.server.create_cluster(voters);
    }

    fn propose_config(&mut self, config: ClusterConfig) -> LogPosition {
        self.server.propose_config(config)
    }

    fn transfer_leadership(&mut self, to: Option<NodeId>) -> bool {
        self.server.transfer_leadership(to)
    }

    fn begin_read(&mut self, bound: LogIndex) -> Option<Read> {
        self.server.begin_read(bound)
    }

    fn disk_work(&mut self) -> DiskWork {
        self.server.disk_work()
    }

    fn finish_disk_work(&mut self) {
        self.server.finish_disk_work();
    }

    fn apply_next(&mut self) -> Result<bool, &'static str> {
        self.server.apply_next()
    }

    fn next_answer(&mut self) -> Option<Answer> {
        self.server.next_answer()
    }

    fn durable(&self) -> Durable<'_> {
        self.server.durable()
    }

    fn command(&self, position: LogPosition) -> Option<u64> {
        self.server.command(position)
    }

    fn state(&self) -> State {
        self.server.state()
    }

    fn content(packet: &Vec<u8>) -> Content<'_> {
        ReplicaServer::<P>::content(packet)
    }

    fn packet_len(packet: &Vec<u8>) -> usize {
        ReplicaServer::<P>::packet_len(packet)
    }

    fn commands(packet: &Vec<u8>) -> Vec<(LogPosition, u64)> {
        ReplicaServer::<P>::commands(packet)
    }

    fn take_snapshot(&mut self) {
        self.server.take_snapshot();
    }

    fn commit_index(&self) -> LogIndex {
        self.server.commit_index()
    }

    fn commit_status(&self, position: LogPosition) -> Option<CommitStatus> {
        self.server.commit_status(position)
    }
}
