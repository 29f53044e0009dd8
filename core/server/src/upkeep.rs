//! [`Upkeep`]: the care for the state between the turns of a node.

use std::sync::Arc;
use std::sync::mpsc::Sender;
use std::thread;

use raftbare_service::StateMachine;
use raftbare_service::engine::{
    Comparing, Engine, Healing, Replicated, Stall, Tidying, describe, read_command,
};
use tracing::{error, info, warn};

use crate::copy::SecondCopy;
use crate::input::{Input, Rescue};
use crate::internal::spool::Spool;
use crate::internal::store::Payload;
use crate::peers::Peers;
use crate::transfer;

/// After a failure, the state of another member is fetched again this much later.
const FETCH_MS: u64 = 2_000;

pub(crate) struct Upkeep<M> {
    healing: Healing,
    tidying: Tidying,
    pub(crate) comparing: Comparing,
    peers: Arc<Peers>,
    inbox: Sender<Input<M>>,
    /// The stall that the log has named.
    named: Option<Stall>,
    /// When the state of another member may be fetched. `None`: that is under way.
    fetch_ms: Option<u64>,
    fetches: usize,
    /// That state, until the log of this node has reached its index.
    fetched: Option<(u64, Spool)>,
}

impl<M: StateMachine + Send> Upkeep<M> {
    pub(crate) fn new(healing: Healing, peers: Arc<Peers>, inbox: Sender<Input<M>>) -> Self {
        let (tidying, comparing) = Default::default();
        Self {
            healing,
            tidying,
            comparing,
            peers,
            inbox,
            named: None,
            fetch_ms: Some(0),
            fetches: 0,
            fetched: None,
        }
    }

    /// Call this before each turn.
    pub(crate) fn step(
        &mut self,
        engine: &mut Engine<M, Payload>,
        copy: &mut SecondCopy<M>,
        now_ms: u64,
    ) {
        self.name_command(engine);
        discard(self.healing.step(engine, now_ms));
        self.tidying.step(engine, now_ms);
        self.comparing.step(engine);
        if self.fetch_ms.is_some_and(|it| it <= now_ms) {
            self.fetch(engine, copy);
        }
        match self
            .fetched
            .take_if(|it| it.0 <= engine.replica().applied().get())
        {
            Some((index, spool)) if engine.can_adopt(index) => {
                copy.load(
                    index,
                    || Some(spool),
                    move |state| {
                        let state = state.map_err(|_| "this program cannot read it".to_owned());
                        Input::Rescue(Box::new(state.map(|it| Rescue::Read(index, it))))
                    },
                );
            }
            Some(_) => self.fetch_ms = Some(now_ms),
            None => {}
        }
    }

    fn name_command(&mut self, engine: &Engine<M, Payload>) {
        if std::mem::replace(&mut self.named, engine.stall()) != self.named
            && let Some((Stall { index, .. }, (session, bytes))) =
                self.named.zip(engine.stalled_command())
        {
            let command =
                read_command::<M>(bytes).map_or_else(|_| describe(&bytes), |it| describe(&it));
            error!(index, session, %command, "cannot apply a command");
        }
    }

    /// Asks for the state of a member that has applied the command at which this node has failed.
    fn fetch(&mut self, engine: &Engine<M, Payload>, copy: &SecondCopy<M>) {
        let donors: Vec<_> = engine.donors().collect();
        let Some(turn) = self.fetches.checked_rem(donors.len()) else {
            return;
        };
        (self.fetch_ms, self.fetches) = (None, self.fetches + 1);
        let (peers, inbox, spool) = (self.peers.clone(), self.inbox.clone(), copy.new_spool());
        self.peers.links.runtime().spawn(async move {
            let fetched = transfer::fetch(&peers, donors[turn].get(), spool).await;
            let fetched = fetched.map(|(index, spool)| Rescue::Fetched(index, spool));
            let _ = inbox.send(Input::Rescue(Box::new(
                fetched.map_err(|it| it.to_string()),
            )));
        });
    }

    pub(crate) fn rescue(
        &mut self,
        engine: &mut Engine<M, Payload>,
        step: Result<Rescue<M>, String>,
        now_ms: u64,
    ) {
        self.fetch_ms = Some(now_ms + FETCH_MS);
        match step {
            Ok(Rescue::Fetched(index, spool)) => {
                (self.fetch_ms, self.fetched) = (None, Some((index, spool)));
            }
            Ok(Rescue::Read(index, state)) if engine.can_adopt(index) => {
                info!(index, "continues with the state of another member");
                discard(Some(engine.adopt(index, state)));
            }
            Ok(Rescue::Read(_, state)) => discard(Some(state)),
            Err(reason) => warn!(reason, "cannot take the state of another member"),
        }
    }
}

/// To drop a large state takes long.
pub(crate) fn discard<M: Send + 'static>(state: Option<Replicated<M>>) {
    if let Some(state) = state {
        thread::spawn(move || drop(state));
    }
}
