//! Simulated boards, each with its own flash, on a network without latency.

use anyhow::{Context as _, Result, bail, ensure};
use embassy_futures::block_on;
use raftbare::NodeId;
use raftbare::replica::{Output, Replica};
use raftbare_embedded::app::{Command, Payload, Settings};
use raftbare_embedded::node::OPTIONS;
use raftbare_embedded::store::Store;
use raftbare_released::boards::LAYOUT;

use super::nor::{Nor, Step};
use crate::wires::Wires;

struct Board<const WORD: usize> {
    replica: Replica<Payload>,
    flash: Nor<WORD, 4096>,
    store: Store<Nor<WORD, 4096>>,
    settings: Settings,
    is_on: bool,
}

/// A cluster of boards whose messages are delivered immediately.
pub(super) struct Boards<const WORD: usize> {
    boards: Vec<Board<WORD>>,
    /// The index of the leader in `boards`.
    leader: usize,
    pub(super) wires: Wires,
}

impl<const WORD: usize> Boards<WORD> {
    /// Creates boards with empty stores. The first board bootstraps the cluster.
    pub(super) fn found(count: u64) -> Result<Self> {
        let mut wires = Wires::default();
        let boards = (1..=count).map(|id| {
            wires.power(id, "on");
            let id = NodeId::new(id);
            let flash = Nor::erased(LAYOUT.sectors());
            let mut store = Store::new(flash.clone(), LAYOUT);
            block_on(store.format(id))?;
            let stored = block_on(store.open(id, OPTIONS.limits))?;
            let start = stored.fitting_start();
            Ok(Board {
                replica: Replica::restart(id, OPTIONS, stored, start)?,
                flash,
                store,
                settings: Settings::new(),
                is_on: true,
            })
        });
        let boards = boards.collect::<Result<_>>()?;
        let mut boards = Self {
            boards,
            leader: 0,
            wires,
        };
        let voters: Vec<_> = (1..=count).map(NodeId::new).collect();
        boards.boards[0].replica.create_cluster(&voters);
        boards.settle()?;
        Ok(boards)
    }

    /// The content of a board's flash.
    pub(super) fn image(&self, id: usize) -> Vec<u8> {
        self.boards[id - 1].flash.bytes()
    }

    pub(super) fn power(&mut self, id: u64, is_on: bool) {
        self.wires.power(id, if is_on { "on" } else { "off" });
        self.boards[id as usize - 1].is_on = is_on;
    }

    /// Proposes one command per number at the leader. Every third command is a delete, and the others are puts.
    pub(super) fn put(&mut self, numbers: std::ops::Range<u32>) -> Result<()> {
        for number in numbers {
            let key = format!("lamp {}", number % 9);
            let value = format!("level {number}");
            let key = &key;
            let command = match number % 3 {
                2 => Command::Delete { key },
                _ => Command::Put { key, value: &value },
            };
            let command = command.encode().context("it is short")?;
            let proposed = self.boards[self.leader].replica.propose(command);
            ensure!(proposed.is_ok(), "the leader takes no command");
            self.settle()?;
            self.snapshots()?;
        }
        Ok(())
    }

    /// Returns the content of board 1's flash before `act`, and the flash operations during `act`.
    pub(super) fn watch(
        &mut self,
        act: impl FnOnce(&mut Self) -> Result<()>,
    ) -> Result<(Vec<u8>, Vec<Step>)> {
        let flash = self.boards[0].flash.clone();
        let before = flash.bytes();
        flash.take_steps();
        act(self)?;
        Ok((before, flash.take_steps()))
    }

    /// Power-cycles board 1, which restarts from its flash and becomes the leader again.
    pub(super) fn restart(&mut self) -> Result<()> {
        let board = &mut self.boards[0];
        let id = board.replica.node().id();
        let stored = block_on(board.store.open(id, OPTIONS.limits))?;
        let start = stored.fitting_start();
        board.replica = Replica::restart(id, OPTIONS, stored, start)?;
        self.beat(1)
    }

    /// Erases the flash sectors that board 1 no longer needs.
    pub(super) fn tidy(&mut self) -> Result<()> {
        while block_on(self.boards[0].store.tidy())? {}
        Ok(())
    }

    /// Lets the timers of the followers fire until one of them leads.
    pub(super) fn elect(&mut self) -> Result<()> {
        for place in (0..self.boards.len()).cycle().take(30) {
            if self.boards[place].is_on {
                self.boards[place].replica.handle_timeout();
                self.settle()?;
                if self.boards[place].replica.node().role().is_leader() {
                    self.leader = place;
                    return Ok(());
                }
            }
        }
        bail!("no board is elected")
    }

    /// Lets the leader's timer fire this many times.
    pub(super) fn beat(&mut self, times: usize) -> Result<()> {
        for _ in 0..times {
            self.boards[self.leader].replica.handle_timeout();
            self.settle()?;
        }
        Ok(())
    }

    fn snapshots(&mut self) -> Result<()> {
        for board in self.boards.iter_mut().filter(|board| board.is_on) {
            if board.replica.wants_snapshot()
                && let Some(mut new) = board.replica.begin_snapshot()
            {
                let bytes = board.settings.snapshot();
                new.write(&bytes);
                block_on(board.store.write_snapshot(&bytes))?;
                board.replica.finish_snapshot(new);
            }
        }
        self.settle()
    }

    fn settle(&mut self) -> Result<()> {
        loop {
            let mut mail = Vec::new();
            for board in self.boards.iter_mut().filter(|board| board.is_on) {
                mail.extend(board.work()?);
            }
            if mail.is_empty() {
                return Ok(());
            }
            for (from, to, envelope) in mail {
                let board = &mut self.boards[to as usize - 1];
                self.wires.carry(from, to, &envelope, board.is_on)?;
                if board.is_on {
                    board.replica.receive(&envelope)?;
                }
            }
        }
    }
}

impl<const WORD: usize> Board<WORD> {
    /// Stores, applies, and returns the messages to send, each with its sender and receiver.
    fn work(&mut self) -> Result<Vec<(u64, u64, Vec<u8>)>> {
        let from = self.replica.node().id().get();
        let mut mail = Vec::new();
        while let Some(batch) = self.replica.next_batch() {
            block_on(self.store.save(&batch))?;
            for output in self.replica.persisted(batch) {
                let mut bytes = Vec::new();
                match output {
                    Output::Send(to, envelope) => {
                        envelope.encode(&mut bytes).context("a Vec has room")?;
                        mail.push((from, to.get(), bytes));
                    }
                    Output::SendChunk(to, chunk) => {
                        let mut part = vec![0; chunk.len()];
                        block_on(self.store.read_snapshot(chunk.offset(), &mut part))?;
                        chunk.encode(&part, &mut bytes).context("a Vec has room")?;
                        mail.push((from, to.get(), bytes));
                    }
                    Output::LoadSnapshot(snapshot) => {
                        let mut bytes = vec![0; snapshot.len().try_into()?];
                        block_on(self.store.read_snapshot(0, &mut bytes))?;
                        ensure!(self.settings.load(&bytes), "the snapshot is invalid");
                    }
                    Output::Apply { payload, .. } => {
                        self.settings.apply(payload);
                    }
                    _ => {}
                }
            }
        }
        Ok(mail)
    }
}
