//! The application of the test, and the history against which it checks each state of each node.

use alloc::vec::Vec;
use core::cell::{Cell, RefCell};
use core::future::pending;

use embassy_time::{Duration, Instant, Timer};

use crate::node::{Application, Command, Outcome, State};

/// The lists never grow beyond this capacity, because that would take the small chip's heap.
const MAX_COMMANDS: usize = 10_000;

/// Each node tries to propose a command this often.
const PERIOD: Duration = Duration::from_millis(20);

/// A state begins with the number of its commands. The rest is a ring of the latest commands.
fn count(state: &State) -> usize {
    u64::from_le_bytes(state.as_chunks().0[0]) as usize
}

/// Returns the position in the ring of the command with this number.
fn slot(count: usize) -> usize {
    1 + count % (size_of::<State>() / size_of::<Command>() - 1)
}

/// What all nodes have applied and acknowledged.
pub(crate) struct History {
    /// The state after each number of commands, according to the first node that got there.
    states: RefCell<Vec<State>>,
    acknowledged: RefCell<Vec<Command>>,
    /// The number of commands that were proposed, which makes each command unique.
    proposed: Cell<u64>,
    pub(crate) is_closed: Cell<bool>,
    /// The index of the node that has acknowledged the latest command.
    pub(crate) leader: Cell<usize>,
    pub(crate) nodes: [Progress; 3],
}

/// What one node has done, over all its boots.
#[derive(Default)]
pub(crate) struct Progress {
    /// The number of commands in its state, or `None` until it shows a state after a boot.
    count: Cell<Option<usize>>,
    pub(crate) restarts_from_snapshot: Cell<u32>,
    pub(crate) snapshots_received: Cell<u32>,
    pub(crate) snapshots_sent: Cell<u32>,
}

impl History {
    pub(crate) fn new() -> Self {
        let mut states = Vec::with_capacity(MAX_COMMANDS);
        states.push([0; _]);
        Self {
            states: RefCell::new(states),
            acknowledged: RefCell::new(Vec::with_capacity(MAX_COMMANDS)),
            proposed: Cell::new(0),
            is_closed: Cell::new(false),
            leader: Cell::new(0),
            nodes: Default::default(),
        }
    }

    pub(crate) fn acknowledged(&self) -> usize {
        self.acknowledged.borrow().len()
    }

    /// Panics unless all nodes have the latest state, and each acknowledged command has led to it.
    pub(crate) fn check_end(&self) {
        let states = self.states.borrow();
        for node in &self.nodes {
            let is_current = node.count.get() == Some(states.len() - 1);
            assert!(is_current, "a node has not caught up");
        }
        let last_command = |state: &State| state.as_chunks().0[slot(count(state))];
        let mut applied = states.iter().map(last_command);
        for command in self.acknowledged.borrow().iter() {
            let is_applied = applied.any(|entry| entry == *command);
            assert!(is_applied, "an acknowledged command is lost");
        }
    }

    /// Panics if another node had a different state after the same number of commands.
    fn check_state(&self, state: &State) {
        let states = self.states.borrow();
        let is_same = states.get(count(state)) == Some(state);
        assert!(
            is_same,
            "the states diverge after {} commands",
            count(state)
        );
    }
}

/// The application of one node, during one boot.
pub(crate) struct Client<'a> {
    history: &'a History,
    index: usize,
    next_at: Instant,
    command: Command,
}

impl<'a> Client<'a> {
    pub(crate) fn new(history: &'a History, index: usize) -> Self {
        history.nodes[index].count.set(None);
        Self {
            history,
            index,
            next_at: Instant::now(),
            command: Command::default(),
        }
    }

    /// Checks a state that no command has just produced. If its count is new, the state is from a snapshot.
    fn observe(&self, state: &State) {
        self.history.check_state(state);
        let node = &self.history.nodes[self.index];
        match node.count.replace(Some(count(state))) {
            // The first state is shown before any frame is handled.
            None if count(state) > 0 => node.restarts_from_snapshot.update(|count| count + 1),
            Some(before) if before != count(state) => {
                assert!(before < count(state), "a state has gone back");
                let leader = &self.history.nodes[self.history.leader.get()];
                leader.snapshots_sent.update(|count| count + 1);
                node.snapshots_received.update(|count| count + 1);
            }
            None | Some(_) => {}
        }
    }
}

impl Application for Client<'_> {
    fn apply(&mut self, state: &mut State, command: &Command) {
        self.observe(state);
        let count = count(state) + 1;
        let words = state.as_chunks_mut().0;
        words[0] = (count as u64).to_le_bytes();
        words[slot(count)] = *command;
        if count == self.history.states.borrow().len() {
            self.history.states.borrow_mut().push(*state);
        }
        self.history.check_state(state);
        self.history.nodes[self.index].count.set(Some(count));
    }

    fn show(&mut self, state: &State) {
        self.observe(state);
    }

    async fn next_command(&mut self) -> Command {
        Timer::at(self.next_at).await;
        if self.history.is_closed.get() {
            pending::<()>().await;
        }
        self.next_at = Instant::now() + PERIOD;
        self.history.proposed.update(|count| count + 1);
        self.command = self.history.proposed.get().to_le_bytes();
        self.command
    }

    fn finish(&mut self, outcome: Outcome) {
        if outcome == Outcome::Applied {
            self.history.acknowledged.borrow_mut().push(self.command);
            self.history.leader.set(self.index);
        }
    }
}
