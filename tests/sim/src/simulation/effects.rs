//! Executes the effects of servers, and delivers their packets.

use alloc::vec::Vec;

use raftbare::{Message, Node, NodeId, Role};

use super::machine::Machine;
use super::{Event, Simulation};
use crate::checker::{Checker, Verdict};
use crate::integration::{Content, DiskWork, Effect, Integration};
use crate::options::Options;

impl<I: Integration> Simulation<I> {
    /// After every input: checks the server, and executes all or some of its actions.
    pub(super) fn after_input(&mut self, id: NodeId) -> Verdict {
        self.check(id)?;
        let busy_until = self.machines[Self::index_of(id)].busy_until;
        if busy_until > self.now {
            self.schedule(busy_until - self.now, Event::Drain { server: id });
            Ok(())
        } else if self.random.chance(self.options.partial_drain) {
            let limit = self.random.below(5) as usize;
            let delay = self.random.below(20_000);
            self.schedule(delay, Event::Drain { server: id });
            self.drain(id, limit)
        } else {
            self.drain(id, usize::MAX)
        }
    }

    /// Executes up to `limit` effects in order.
    pub(super) fn drain(&mut self, id: NodeId, limit: usize) -> Verdict {
        for _ in 0..limit {
            if self.random.chance(self.options.crash_in_drain) {
                self.crash(id);
                return self.check(id);
            }
            let Some(effect) = self.next_effect(id) else {
                self.handle_idle(id)?;
                break;
            };
            self.execute_effect(id, effect)?;
        }
        self.check(id)
    }

    /// Handles a server without further effects: everything is stored, or its disk is busy or has failed.
    fn handle_idle(&mut self, id: NodeId) -> Verdict {
        if self.server_mut(id).has_ended() {
            self.crash(id);
            return Ok(());
        }
        match self.server_mut(id).disk_work() {
            DiskWork::None => Checker::check_drained(self.server_mut(id)),
            DiskWork::Begins(time_us) => {
                let time_us = self.disk_time(id, time_us);
                let crashes = self.machines[Self::index_of(id)].crashes;
                let event = Event::DiskDone {
                    server: id,
                    crashes,
                };
                self.schedule(time_us, event);
                Ok(())
            }
            DiskWork::GoesOn => Ok(()),
        }
    }

    fn next_effect(&mut self, id: NodeId) -> Option<Effect<I::Packet>> {
        let server = &mut self.servers[Self::index_of(id)];
        server.node()?;
        server.next_effect()
    }

    /// Executes one effect. Only the integration executes the underlying actions.
    fn execute_effect(&mut self, id: NodeId, effect: Effect<I::Packet>) -> Verdict {
        let server = &self.servers[Self::index_of(id)];
        match effect {
            Effect::SetTimer => {
                self.set_timer(id);
                Ok(())
            }
            Effect::Append(entries) => {
                self.checker
                    .check_stored(&entries, |position| server.command(position))?;
                if self.random.chance(self.options.crash_in_drain) {
                    self.crash(id);
                    return Ok(());
                }
                self.next_effect(id)
                    .map_or(Ok(()), |effect| self.execute_effect(id, effect))
            }
            Effect::Stored => self.checker.check_disk(id, &server.durable()),
            Effect::Done => Ok(()),
            Effect::Send(to, packet) => self.send(id, to, packet),
            Effect::Broadcast(packet) => self.broadcast(id, packet),
            Effect::Failed(violation) => Err(violation),
        }
    }

    fn set_timer(&mut self, id: NodeId) {
        let role = self.server_mut(id).node().map(Node::role);
        if role == Some(Role::Candidate) {
            self.maybe_lag(id);
        }
        let machine = &mut self.machines[Self::index_of(id)];
        machine.timer += 1;
        let timer = machine.timer;
        let rate = machine.clock_rate;
        let shortest = Options::ELECTION_TIMEOUT_US;
        let timeout = match role {
            Some(Role::Leader) => Options::HEARTBEAT_US,
            Some(Role::Candidate) => self.random.between(shortest / 2, shortest),
            Some(Role::Follower) | None => self.random.between(shortest, 2 * shortest),
        };
        self.schedule(
            timeout * Machine::NOMINAL_CLOCK_RATE / rate,
            Event::Timeout { server: id, timer },
        );
    }

    fn broadcast(&mut self, from: NodeId, packet: I::Packet) -> Verdict {
        let node = self.servers[Self::index_of(from)].node();
        let mut peers: Vec<NodeId> = node.into_iter().flat_map(Node::peers).collect();
        let Some(last) = peers.pop() else {
            return Ok(());
        };
        for to in peers {
            self.send(from, to, packet.clone())?;
        }
        self.send(from, last, packet)
    }

    /// Checks an outgoing packet, and passes it to the network.
    fn send(&mut self, from: NodeId, to: NodeId, mut packet: I::Packet) -> Verdict {
        let server = &self.servers[Self::index_of(from)];
        let mut is_call = false;
        if let Content::Message(message) = I::content(&packet) {
            self.checker
                .check_sent(from, to, &server.durable(), &message)?;
            self.traffic.check_call(to, &message)?;
            for (position, command) in I::commands(&packet) {
                self.checker.check_carried(from, position, command)?;
            }
            is_call = matches!(*message, Message::AppendEntriesCall { .. });
        }
        if is_call && self.random.chance(self.options.truncation) {
            server.cut(&mut packet, self.random.below(3) as usize);
        }
        self.transmit(from, to, packet);
        Ok(())
    }

    /// Applies the faults of the network to a packet.
    fn transmit(&mut self, from: NodeId, to: NodeId, packet: I::Packet) {
        self.counts.messages += 1;
        let is_known = (1..=self.options.servers).contains(&to.get());
        let &Options {
            loss, duplication, ..
        } = self.faults_of_link(from, to);
        if !is_known || !self.network.connects(from, to) || self.random.chance(loss) {
            return;
        }
        if self.defers_transfer(from, to, &packet) {
            return;
        }
        self.duplicate_late(to, &packet);
        if self.random.chance(duplication) {
            self.deliver(from, to, packet.clone());
        }
        self.deliver(from, to, packet);
    }

    /// Schedules the arrival of a packet, as soon as its link allows.
    fn deliver(&mut self, from: NodeId, to: NodeId, packet: I::Packet) {
        let &Options {
            delay_us,
            straggling,
            ..
        } = self.faults_of_link(from, to);
        let delay = self.delay(delay_us, straggling);
        let delay = match self.hardware.bytes_per_s {
            0 => delay,
            bytes_per_s => {
                let len = I::packet_len(&packet) as u64;
                let is_straggler = delay > delay_us;
                let link = self.network.link(from, to);
                let sent = link.send(self.now, len * 1_000_000 / bytes_per_s);
                link.arrive(sent + delay, is_straggler) - self.now
            }
        };
        self.schedule(delay, Event::Arrival { to, packet });
    }

    fn delay(&mut self, max_us: u64, straggling: u64) -> u64 {
        let delay = self.random.between(max_us / 4, max_us);
        if self.random.chance(straggling) {
            delay * self.random.between(1, 100)
        } else {
            delay
        }
    }
}
