//! A replica's server as an [`Integration`].

use alloc::borrow::Cow;
use alloc::format;
use alloc::vec::Vec;

use raftbare::codec::{Limits, decode_envelope};
use raftbare::replica::Replica;
use raftbare::{
    ClusterConfig, CommitStatus, LogEntry, LogIndex, LogPosition, Message, Node, NodeId,
};

use super::chunk_header::ChunkHeader;
use super::flaw::ReplicaFlaw;
use super::{Command, ReplicaDisk, ReplicaServer};
use crate::integration::{Answer, Content, DiskWork, Durable, Effect, Integration, Read};
use crate::random::Random;
use crate::state::State;

impl<P: Command> Integration for ReplicaServer<P> {
    type Packet = Vec<u8>;

    // A round trip for two or three entries, if the limits are low and the disk is slow.
    const CATCH_UP_US: u64 = 25_000;

    fn node(&self) -> Option<&Node> {
        self.replica.as_ref().map(Replica::node)
    }

    fn create_cluster(&mut self, voters: &[NodeId]) {
        if let Some(replica) = &mut self.replica {
            replica.create_cluster(voters);
        }
    }

    fn handle_timeout(&mut self) {
        if let Some(replica) = &mut self.replica {
            replica.handle_timeout();
            self.monitor.transfers.record_timeout();
        }
    }

    fn receive(&mut self, mut packet: Vec<u8>) {
        let Some(replica) = &mut self.replica else {
            return;
        };
        if self.random.chance(self.settings.damage) {
            ChunkHeader::corrupt(&mut packet);
        }
        if let Ok((message, _)) = decode_envelope(&packet, &Limits::default()) {
            let is_repeated_rejection = self.monitor.record_arrival(&message);
            self.counters.withheld += u64::from(is_repeated_rejection);
        } else if let Some(header) = ChunkHeader::read(&packet)
            && let Some((checksum, stored)) = header.reply
            && header.term == replica.node().current_term()
        {
            let snapshot = (header.position, checksum);
            self.monitor
                .transfers
                .record_reply(header.from, snapshot, stored);
        }
        if let Some(header) = ChunkHeader::read(&packet).filter(|header| header.reply.is_none())
            && header.term > replica.node().current_term()
        {
            return self.fail(("No chunk comes from a later term", format!("{header:?}")));
        }
        if let Err(error) = replica.receive(&packet) {
            self.fail(("An envelope can be read", format!("{error}: {packet:?}")));
        }
    }

    fn propose(&mut self, command: u64) -> LogPosition {
        let proposed = self.propose_to_replica(command);
        proposed.unwrap_or_else(|violation| {
            self.fail(violation);
            LogPosition::INVALID
        })
    }

    fn propose_config(&mut self, config: ClusterConfig) -> LogPosition {
        self.propose_config_to_replica(config)
    }

    fn transfer_leadership(&mut self, to: Option<NodeId>) -> bool {
        self.replica.as_mut().is_some_and(|replica| match to {
            Some(to) => replica.transfer_leadership(to).is_ok(),
            None => replica.abort_transfer(),
        })
    }

    fn begin_read(&mut self, bound: LogIndex) -> Option<Read> {
        self.read_from_replica(bound);
        None
    }

    fn next_effect(&mut self) -> Option<Effect<Vec<u8>>> {
        if let Some(violation) = self.violation.take() {
            return Some(Effect::Failed(violation));
        }
        if let Some(effect) = self.effects.pop_front() {
            let is_skipped =
                self.flaw == Some(ReplicaFlaw::TimerIgnored) && effect == Effect::SetTimer;
            return Some(if is_skipped { Effect::Done } else { effect });
        }
        self.continue_snapshot();
        if self.writing.is_some() {
            if !self.has_disk_failed && self.take_outputs_during_write() {
                return Some(Effect::Done);
            }
            return self.continue_writing();
        }
        self.begin_due_snapshot();
        let effect = self.begin_writing();
        self.is_idle = effect.is_none();
        effect
    }

    fn disk_work(&mut self) -> DiskWork {
        let Some(writing) = &mut self.writing else {
            return DiskWork::None;
        };
        match writing.work {
            DiskWork::Begins(_) => core::mem::replace(&mut writing.work, DiskWork::GoesOn),
            work => work,
        }
    }

    fn finish_disk_work(&mut self) {
        if let Some(writing) = &mut self.writing {
            writing.work = DiskWork::None;
        }
    }

    fn calm_down(&mut self) {
        self.settings.disable_faults();
    }

    fn has_ended(&self) -> bool {
        self.has_disk_failed
    }

    fn apply_next(&mut self) -> Result<bool, &'static str> {
        if self.violation.is_some() {
            return Ok(false);
        }
        let progressed = self.apply_queued();
        if progressed == Ok(false) {
            self.check_log();
            if self.is_idle {
                self.check_idle();
            }
        }
        Ok(progressed.unwrap_or_else(|violation| {
            self.fail(violation);
            false
        }))
    }

    fn next_answer(&mut self) -> Option<Answer> {
        self.answers.pop_front()
    }

    fn lose_power(&mut self, random: &mut Random) {
        self.interrupt_writing(random);
        self.disk.drop_unfinished_snapshots();
        self.replica = None;
        self.pending_snapshot = None;
        self.effects.clear();
        self.apply_queue.clear();
        self.answers.clear();
        self.state = State::default();
        self.clients = super::Clients::default();
        self.monitor = super::Monitor::default();
        self.has_disk_failed = false;
        self.is_idle = false;
        self.has_drained_outputs = false;
        if let Some(unsynced) = self.unsynced.take() {
            self.disk = *unsynced;
        }
        if self.flaw == Some(ReplicaFlaw::ComesBackEmpty) {
            self.disk = ReplicaDisk::default();
        }
    }

    fn restart(&mut self) {
        let id = self.id;
        let options = &self.settings.options;
        let restarted = self.disk.load::<P>().and_then(|stored| {
            let start = stored.fitting_start();
            Replica::restart(id, options.clone(), stored, start)
        });
        self.state = self.disk.state;
        // The write during the power failure has either succeeded or not: now this is visible.
        let log = self.disk.durable().entries.into_owned();
        self.effects.push_back(Effect::Append(log));
        match restarted {
            Ok(replica) => self.replica = Some(replica),
            Err(error) => {
                self.replica = Some(Replica::start(id, options.clone()));
                self.fail(("What is stored fits together", format!("{error}")));
            }
        }
    }

    fn durable(&self) -> Durable<'_> {
        self.disk.durable()
    }

    fn command(&self, position: LogPosition) -> Option<u64> {
        self.disk.command(position)
    }

    fn state(&self) -> State {
        self.state
    }

    fn content(packet: &Vec<u8>) -> Content<'_> {
        match decode_envelope(packet, &Limits::default()) {
            Ok((message, _)) => Content::Message(Cow::Owned(message)),
            Err(_) => {
                Content::Part(ChunkHeader::read(packet).map_or(LogPosition::ZERO, |it| it.position))
            }
        }
    }

    fn packet_len(packet: &Vec<u8>) -> usize {
        packet.len()
    }

    fn commands(packet: &Vec<u8>) -> Vec<(LogPosition, u64)> {
        let Ok((Message::AppendEntriesCall { entries, .. }, payloads)) =
            decode_envelope(packet, &Limits::default())
        else {
            return Vec::new();
        };
        let entries = entries.iter_with_positions();
        let positions = entries
            .filter(|(_, entry)| *entry == LogEntry::Command)
            .map(|(position, _)| position);
        // An entry without a command was not proposed by a client.
        positions
            .zip(payloads.map(|bytes| P::read(bytes).unwrap_or(u64::MAX)))
            .collect()
    }

    fn take_snapshot(&mut self) {
        self.compact();
        self.continue_snapshot();
    }

    fn commit_index(&self) -> LogIndex {
        self.replica
            .as_ref()
            .map_or(LogIndex::ZERO, Replica::applied)
    }

    fn commit_status(&self, position: LogPosition) -> Option<CommitStatus> {
        // The node may be ahead of the disk.
        let replica = self.replica.as_ref()?;
        let is_applied = position.index <= replica.applied();
        is_applied.then(|| replica.node().get_commit_status(position))
    }
}
