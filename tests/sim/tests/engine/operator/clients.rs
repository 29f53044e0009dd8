//! [`Clients`]: requests at all servers, of whichever cluster. Every response is checked.

use std::collections::{BTreeMap, BTreeSet};

use raftbare_service::engine::{Change, Engine, Error, RequestId};
use raftbare_sim::service::cluster::Process;

use super::ledger::{self, Ledger, PLAIN, POISON};
use super::world::World;

/// Identifies a request. The ticket of a write is also the number that it writes.
pub(super) type Ticket = u16;

enum Kind {
    Write,
    Read,
    Change,
}

#[derive(Default)]
pub(super) struct Clients {
    /// The open requests by node, each with the time at which it began.
    pending: BTreeMap<(u64, RequestId), (Ticket, Kind, u64)>,
    succeeded: BTreeSet<Ticket>,
    last_ticket: Ticket,
    /// The load pauses until this time.
    pub(super) idle_until_ms: u64,
}

impl Clients {
    pub(super) fn disconnect(&mut self, id: u64) {
        self.pending.retain(|key, _| key.0 != id);
    }

    pub(super) fn is_pending(&self, ticket: Ticket) -> bool {
        self.pending.values().any(|it| it.0 == ticket)
    }
}

impl World {
    pub(super) fn send_load(&mut self) {
        let machine = self.cluster.random.below(self.setup.servers as u64) as usize;
        if self.is_up(machine) && self.cluster.now_ms >= self.clients.idle_until_ms {
            let version = self.config(machine).binary.version as u8;
            match self.cluster.random.below(10) {
                0 => self.begin_write(machine, POISON, 0),
                1 => self.begin_write(machine, PLAIN, version),
                2..6 => self.begin_write(machine, PLAIN, 0),
                _ => self.begin_read(machine),
            };
        }
    }

    fn begin(
        &mut self,
        machine: usize,
        kind: Kind,
        submit: impl FnOnce(&mut Engine<Ledger, Vec<u8>>, Ticket, u64) -> Result<RequestId, Error>,
    ) -> Ticket {
        self.clients.last_ticket += 1;
        let (id, ticket) = (self.id(machine), self.clients.last_ticket);
        let is_refused = !matches!(kind, Kind::Change)
            && self
                .cluster
                .running(id)
                .is_some_and(Process::is_quarantined);
        if self.is_up(machine)
            && !is_refused
            && let Ok(request) = self
                .cluster
                .call(id, |it, now_ms| submit(it, ticket, now_ms))
        {
            self.clients
                .pending
                .insert((id, request), (ticket, kind, self.cluster.now_ms));
        }
        ticket
    }

    pub(super) fn begin_write(&mut self, machine: usize, kind: u8, argument: u8) -> Ticket {
        self.begin(machine, Kind::Write, |it, number, now_ms| {
            it.write(ledger::command(kind, argument, number), now_ms)
        })
    }

    pub(super) fn begin_read(&mut self, machine: usize) -> Ticket {
        self.begin(machine, Kind::Read, |it, _, now_ms| it.read(now_ms))
    }

    pub(super) fn begin_change(&mut self, machine: usize, change: &Change) -> Ticket {
        self.begin(machine, Kind::Change, |it, _, now_ms| {
            it.change_members(change.clone(), now_ms)
        })
    }

    /// Waits for these requests. Returns which of them have succeeded in time.
    pub(super) fn finish(&mut self, tickets: &[Ticket], ms: u64) -> Vec<bool> {
        self.wait_for(ms, |world| {
            !tickets.iter().any(|it| world.clients.is_pending(*it))
        });
        tickets
            .iter()
            .map(|it| self.clients.succeeded.contains(it))
            .collect()
    }

    pub(super) fn change_members(&mut self, machine: usize, change: &Change) -> bool {
        let ticket = self.begin_change(machine, change);
        let is_done = self.finish(&[ticket], 10_000)[0];
        if self.clients.is_pending(ticket) {
            self.cluster.engine(self.id(machine)).cancel_change(change);
        }
        is_done
    }

    pub(super) fn receive_answers(&mut self, machine: usize) {
        while let Some((key, answer)) = self.cluster.answers.pop_first() {
            let (Some((ticket, kind, began_ms)), Ok(answer)) =
                (self.clients.pending.remove(&key), answer)
            else {
                continue;
            };
            self.clients.succeeded.insert(ticket);
            match kind {
                Kind::Write => {
                    let index = u64::from_le_bytes(answer.try_into().expect("a log index"));
                    self.check_write(machine, ticket, index, began_ms);
                }
                Kind::Read => self.check_read(machine, began_ms),
                Kind::Change => {}
            }
        }
    }
}
