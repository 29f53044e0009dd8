//! [`Memory`]: the backend for a state in memory.

mod read_copy;

use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};

use raftbare::LogPosition;
use raftbare::replica::{NewSnapshot, Snapshot};
use raftbare_service::StateMachine;
use raftbare_service::engine::{Done, Engine, Replicated};
use tracing::{info, warn};

use crate::Stop;
use crate::backend::memory::read_copy::SecondCopy;
use crate::backend::state_transfer;
use crate::backend::{Keeper, Mail, Surroundings};
use crate::inbox::{Export, Exported, Input, Then};
use crate::net::peers::Peers;
use crate::storage::disk::{Disk, Payload, Task};
use crate::storage::spool::Spool;
use crate::util::tasks::discard;
use crate::util::tasks::task;

/// The delay before a failed state transfer is retried.
const FETCH_MS: u64 = 2_000;

/// Maintains the read copy, and fetches another member's state if this node cannot apply a command.
pub(crate) struct Memory<M> {
    copy: SecondCopy<M>,
    peers: Arc<Peers>,
    mail: Mail<M, Result<Rescue<M>, String>>,
    news: Receiver<Result<Rescue<M>, String>>,
    /// The earliest time for the next state transfer, or `None` while a transfer is in progress.
    fetch_ms: Option<u64>,
    /// The number of transfers started so far. It rotates the choice of the donor.
    fetches: usize,
    /// A fetched state and its index, held until this node's log has reached that index.
    fetched: Option<(u64, Spool)>,
}

/// The progress of a state transfer. Each variant has the index of the state.
enum Rescue<M> {
    Fetched(u64, Spool),
    Read(u64, Replicated<M>),
}

impl<M: StateMachine + Send> Memory<M> {
    pub(crate) fn start(
        around: Surroundings<M>,
        _: &mut Engine<M, Payload>,
    ) -> Result<Box<dyn Keeper<M>>, Stop> {
        let copy = SecondCopy::start(around.id, around.folder, around.inbox.clone());
        let (mail, news) = Mail::new(around.inbox);
        Ok(Box::new(Self {
            copy: copy.map_err(|error| Stop::no_thread(&error))?,
            peers: around.peers,
            mail,
            news,
            fetch_ms: Some(0),
            fetches: 0,
            fetched: None,
        }))
    }

    /// Starts fetching the state of a *donor*: a member that has applied the command on which this node has failed.
    fn fetch(&mut self, engine: &Engine<M, Payload>) {
        let donors: Vec<_> = engine.donors().collect();
        let Some(turn) = self.fetches.checked_rem(donors.len()) else {
            return;
        };
        (self.fetch_ms, self.fetches) = (None, self.fetches + 1);
        let (peers, mail, spool) = (self.peers.clone(), self.mail.clone(), self.copy.new_spool());
        self.peers.links.runtime().spawn(task(async move {
            let fetched = state_transfer::fetch(&peers, donors[turn].get(), spool).await;
            let fetched = fetched.map(|(index, spool)| Rescue::Fetched(index, spool));
            mail.send(fetched.map_err(|it| it.to_string()));
        }));
    }

    fn rescue(&mut self, engine: &mut Engine<M, Payload>, step: Rescue<M>) {
        match step {
            Rescue::Fetched(index, spool) => {
                (self.fetch_ms, self.fetched) = (None, Some((index, spool)));
            }
            Rescue::Read(index, state) if engine.can_adopt(index) => {
                info!(index, "continues with the state of another member");
                discard(Some(engine.adopt(index, state)));
            }
            Rescue::Read(_, state) => discard(Some(state)),
        }
    }

    fn read(&mut self, index: u64, spool: Spool) {
        let mail = self.mail.clone();
        let then = move |state: Result<_, _>| {
            let state = state.map_err(|_| "this program cannot read it".to_owned());
            mail.send(state.map(|it| Rescue::Read(index, it)));
            Input::News
        };
        self.copy.load(index, || Some(spool), then);
    }
}

impl<M: StateMachine + Send> Keeper<M> for Memory<M> {
    fn before_turn(&mut self, engine: &mut Engine<M, Payload>, now_ms: u64) -> Result<(), Stop> {
        while let Ok(step) = self.news.try_recv() {
            self.fetch_ms = Some(now_ms + FETCH_MS);
            match step {
                Ok(step) => self.rescue(engine, step),
                Err(reason) => warn!(reason, "cannot take the state of another member"),
            }
        }
        if self.fetch_ms.is_some_and(|it| it <= now_ms) {
            self.fetch(engine);
        }
        let in_log = engine.replica().applied().get();
        match self.fetched.take_if(|it| it.0 <= in_log) {
            Some((index, spool)) if engine.can_adopt(index) => self.read(index, spool),
            Some(_) => self.fetch_ms = Some(now_ms),
            None => {}
        }
        Ok(())
    }

    fn after_turn(&mut self, engine: &Engine<M, Payload>, now_ms: u64) -> Result<(), Stop> {
        self.copy.follow(engine, now_ms);
        Ok(())
    }

    fn show(&mut self, engine: &Engine<M, Payload>, then: Then<M>) {
        self.copy.show(engine, then);
    }

    fn save(&mut self, engine: &mut Engine<M, Payload>, new: NewSnapshot) {
        let then = |spool| Some(Input::Spooled(Box::new((new, spool))));
        self.copy.save(engine, false, then);
    }

    fn load(&mut self, _: &Engine<M, Payload>, snapshot: Snapshot, disk: &Disk) {
        let ((sender, spool), index) = (channel(), snapshot.position().index.get());
        disk.begin(Task::Load(snapshot.clone(), self.copy.new_spool(), sender));
        let then = |state| Input::Done(Box::new(Ok(Done::Decoded(snapshot, state))));
        self.copy.load(index, move || spool.recv().ok(), then);
    }

    fn export(&mut self, engine: &Engine<M, Payload>, end: LogPosition, export: Export) {
        let then = move |spool: Result<_, _>| {
            let _ = export
                .sender
                .send(spool.map(|it| Exported::Snapshot(end, it)));
            None
        };
        self.copy.save(engine, export.is_for_new_cluster, then);
    }
}
