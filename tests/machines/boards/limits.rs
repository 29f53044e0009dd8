//! States that fill the flash, and commands that panic. The firmware `qemu-small` fills a real heap.

use std::cell::{Cell, RefCell};
use std::future::{Future, poll_fn};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;

use embassy_futures::join::{join, join_array};
use raftbare_embedded::service::{BackgroundError, Config, Error, Presence, Roll, Service};
use raftbare_embedded::{Board, Context, Note, StateMachine};
use serde::{Deserialize, Serialize};

use crate::cluster::{Cluster, new_service};
use crate::support::wire::Wire;

thread_local! {
    /// The memory and the firmware of the board that is running.
    static NOTE: Cell<Note> = const { Cell::new(Note::EMPTY) };
    static BUG: Cell<Bug> = const { Cell::new(Bug::None) };
    static FEEDS: Cell<usize> = const { Cell::new(0) };
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Bug {
    None,
    /// At `Add(13)`.
    Apply,
    /// When a state with 13 bytes or more is read or written.
    Load,
    Save,
    /// No panic: the departure of a board adds 5,000 bytes to the state.
    LongHistory,
}

fn trip(bug: Bug, is_due: bool) {
    if is_due && BUG.get() == bug {
        resume_unwind(Box::new(bug));
    }
}

#[derive(Default, Clone, Serialize, Deserialize)]
#[serde(from = "(Vec<u8>, Presence)", into = "(Vec<u8>, Presence)")]
struct Shelf(Vec<u8>, Presence);

impl From<(Vec<u8>, Presence)> for Shelf {
    fn from((bytes, boards): (Vec<u8>, Presence)) -> Self {
        trip(Bug::Load, bytes.len() >= 13);
        Self(bytes, boards)
    }
}

impl From<Shelf> for (Vec<u8>, Presence) {
    fn from(Shelf(bytes, boards): Shelf) -> Self {
        trip(Bug::Save, bytes.len() >= 13);
        (bytes, boards)
    }
}

#[derive(Debug, Serialize, Deserialize)]
enum Command {
    Add(isize),
    Roll(Roll),
}

impl StateMachine for Shelf {
    type Command = Command;
    type Answer = usize;

    fn apply(&mut self, command: Command, context: &Context) -> usize {
        match command {
            Command::Add(more) => {
                self.0.resize(self.0.len().saturating_add_signed(more), 7);
                trip(Bug::Apply, more == 13);
            }
            Command::Roll(roll) => {
                self.1.apply(roll, context);
                if BUG.get() == Bug::LongHistory && self.1.absent().next().is_some() {
                    self.0.extend([7; 5_000]);
                }
            }
        }
        self.0.len()
    }
}

/// Has the note of its last life, if that has ended with a panic.
struct Chip(Option<Note>);

impl Board for Chip {
    fn heap_free(&self) -> usize {
        1 << 20
    }

    fn feed(&self) {
        FEEDS.set(FEEDS.get() + 1);
    }

    fn start_reason(&self) -> &'static str {
        self.0.map_or("power", |_| "panic:shelf.rs:7")
    }

    fn leave_note(note: &Note) {
        NOTE.set(*note);
    }

    fn last_note(&self) -> Note {
        self.0.unwrap_or(Note::EMPTY)
    }
}

/// Three boards with consoles, which restart when they panic.
struct Shelves {
    cluster: Cluster<Shelf>,
    consoles: [[Wire; 2]; 3],
    crashed: Rc<RefCell<Vec<(usize, Bug, Note)>>>,
    panics: usize,
}

impl Shelves {
    fn new(bug: Bug) -> Self {
        let mut this = Self {
            cluster: Cluster::new(3, 30),
            consoles: Default::default(),
            crashed: Rc::default(),
            panics: 0,
        };
        this.install_all(bug);
        this
    }

    fn install_all(&mut self, bug: Bug) {
        (1..=3).for_each(|id| self.start(id, bug, None));
        self.run(10_000);
    }

    fn start(&mut self, id: usize, bug: Bug, note: Option<Note>) {
        let (service, crashed) = (new_service(), self.crashed.clone());
        (self.cluster.services[id - 1], self.consoles[id - 1]) = (service, Default::default());
        let [typed, said] = self.consoles[id - 1].clone();
        self.cluster.boards.power_off(id);
        self.cluster.boards.power_on(id, |parts| {
            let config = Config::new(parts.id, parts.seed).first_nodes(&[1, 2, 3]);
            let node = service.run(config, parts.ports, parts.store, Chip(note));
            let tasks = join(
                service.console(typed, said),
                service.track_presence(|it| &it.1, Command::Roll),
            );
            let mut all = Some(Box::pin(join(node, tasks)));
            Box::pin(poll_fn(move |context| {
                BUG.set(bug);
                let poll = AssertUnwindSafe(|| all.as_mut().map(|it| it.as_mut().poll(context)));
                if let Err(panic) = catch_unwind(poll) {
                    assert!(panic.is::<Bug>());
                    crashed
                        .borrow_mut()
                        .push((id, bug, NOTE.replace(Note::EMPTY)));
                    all = None;
                }
                Poll::Pending
            }))
        });
    }

    fn run(&mut self, ms: u64) {
        for _ in 0..ms {
            self.cluster.boards.run(1);
            for [_, said] in &self.consoles {
                said.feed(&said.take(64));
            }
            for (id, bug, note) in self.crashed.take() {
                self.panics += 1;
                self.start(id, bug, Some(note));
            }
        }
    }

    fn board(&self, id: usize) -> &'static Service<Shelf> {
        self.cluster.services[id - 1]
    }

    fn add(&mut self, id: usize, more: isize) -> Result<usize, Error> {
        let mut write = pin!(self.board(id).write(Command::Add(more)));
        loop {
            match embassy_futures::poll_once(write.as_mut()) {
                Poll::Ready(answer) => return answer,
                Poll::Pending => self.run(1),
            }
        }
    }

    /// Types at a console. Returns all that it has said since the last call.
    fn console(&mut self, id: usize, line: &str) -> String {
        self.run(2_000);
        self.consoles[id - 1][0].feed(line.as_bytes());
        self.run(100);
        String::from_utf8(self.consoles[id - 1][1].drain()).unwrap()
    }
}

#[test]
fn a_full_state_refuses_only_growth() {
    let mut shelves = Shelves::new(Bug::None);
    assert_eq!(shelves.add(2, 50_000), Err(Error::StateTooLong));
    assert_eq!(shelves.add(2, 3_200), Ok(3_200));
    let status = shelves.console(2, "status\n");
    assert!(
        status.contains("/4096") && !status.contains("warning"),
        "{status}"
    );
    assert_eq!(shelves.add(2, 60), Ok(3_260));
    for id in 1..=3 {
        assert!(
            shelves
                .console(id, "")
                .contains("warning: the state is 80 % full")
        );
    }
    // Each of them fits alone, and they are in flight together.
    shelves.cluster.boards.power_off(3);
    let writes = [1, 2, 1, 2, 1, 2].map(|id| shelves.board(id).write(Command::Add(400)));
    let answers = shelves.cluster.wait(join_array(writes));
    assert_eq!(
        answers
            .iter()
            .filter(|it| **it == Err(Error::StateTooLong))
            .count(),
        4
    );
    for _ in 0..200 {
        assert_eq!(shelves.add(1, 0), Ok(4_060));
    }
    shelves.install_all(Bug::None);
    assert_eq!(shelves.add(3, 100), Err(Error::StateTooLong));
    assert_eq!(shelves.add(3, -1_000), Ok(3_060));
    assert!(
        !shelves.console(1, "").is_empty() && !shelves.board(1).status().usage.is_nearly_full()
    );
}

#[test]
fn a_command_that_panics_stays_out_of_the_log() {
    let mut shelves = Shelves::new(Bug::Apply);
    assert_eq!(shelves.add(2, 1), Ok(1));
    let leader = shelves.board(2).status().leader.unwrap().into();
    let answers = [2; 5].map(|id| shelves.add(id, 13));
    assert_eq!(answers[4], Err(Error::Panicked));
    assert!((1..=3).contains(&shelves.panics));
    assert_eq!(shelves.add(3, 1), Ok(2));
    let said = shelves.console(leader, "");
    assert!(
        said.contains("* panic:shelf.rs:7 at a command") && said.contains("Add(13)"),
        "{said}"
    );
}

#[test]
fn boards_that_panic_at_stored_data_halt_apply_until_the_firmware_is_corrected() {
    for (bug, writes) in [(Bug::Apply, 0), (Bug::Save, 0), (Bug::Load, 100)] {
        let mut shelves = Shelves::new(Bug::None);
        assert_eq!(shelves.add(1, 13), Ok(13));
        (0..writes).for_each(|_| assert_eq!(shelves.add(1, 0), Ok(13)));
        shelves.install_all(bug);
        let images = [1, 2, 3].map(|id| shelves.cluster.boards.image(id));
        // The leader can meet the bug in a trial first.
        assert!(
            (3..=4).contains(&std::mem::take(&mut shelves.panics)),
            "{bug:?}"
        );
        shelves.run(60_000);
        assert_eq!(shelves.panics, 0, "{bug:?}");
        assert!(images == [1, 2, 3].map(|id| shelves.cluster.boards.image(id)));
        assert_eq!(shelves.add(2, 1), Err(Error::Panicked));
        let said = shelves.console(2, "");
        assert!(said.contains("* panic:shelf.rs:7 at entry"), "{said}");
        assert_eq!(said.contains("Add(13)"), bug != Bug::Load, "{said}");

        // One corrected board and the vote of another are a majority.
        shelves.cluster.boards.power_off(3);
        shelves.start(1, Bug::None, None);
        assert_eq!(shelves.add(1, 1), Ok(14));
        shelves.run(3_000);
        let present = shelves.board(1).read(|it| it.1.present().count());
        assert_eq!(shelves.cluster.wait(present), Ok(1));
        shelves.install_all(Bug::None);
        assert_eq!(
            (shelves.add(2, 1), shelves.board(2).status().panic),
            (Ok(15), None)
        );
    }
}

#[test]
fn a_state_that_cannot_be_copied_is_full_and_can_be_shortened() {
    let mut shelves = Shelves::new(Bug::None);
    assert_eq!(shelves.add(1, 100), Ok(100));
    for id in 1..=3 {
        shelves.start(id, Bug::Load, None);
        shelves.run(10_000);
    }
    assert_eq!(shelves.board(2).status().usage.percent(), 100);
    assert_eq!(shelves.add(2, -100), Ok(0));
    assert_eq!(
        (shelves.add(2, 5_000), shelves.panics),
        (Err(Error::StateTooLong), 3)
    );
}

#[test]
fn a_snapshot_of_the_leader_takes_a_board_past_its_panic() {
    let mut shelves = Shelves::new(Bug::None);
    shelves.start(3, Bug::Apply, None);
    assert_eq!(shelves.add(1, 13), Ok(13));
    (0..200).for_each(|_| assert_eq!(shelves.add(1, 0), Ok(13)));
    shelves.run(3_000);
    assert_eq!((shelves.add(3, 1), shelves.panics), (Ok(14), 1));
}

#[test]
fn the_watchdog_is_not_fed_while_the_clock_stands_still() {
    let mut shelves = Shelves::new(Bug::None);
    let before = FEEDS.get();
    for _ in 0..5 {
        let _ = embassy_futures::poll_once(shelves.board(1).read(|_| ()));
        shelves.cluster.boards.poll(1);
    }
    assert!(before > 100 && FEEDS.get() <= before + 1);
}

impl Shelves {
    /// Fills the state to its last byte, and switches a follower off. Returns the leader and that follower.
    fn fill_and_lose_a_follower(&mut self) -> (usize, u8) {
        for bit in (0..13).rev() {
            let _ = self.add(1, 1 << bit);
        }
        assert_eq!(self.add(1, 1), Err(Error::StateTooLong));
        // From 16,384 ms on, a time takes a third byte.
        self.run(10_000);
        let leader = self.board(1).status().leader.unwrap();
        let follower = leader % 3 + 1;
        self.cluster.boards.power_off(follower.into());
        self.run(3_000);
        (leader.into(), follower)
    }

    fn is_present(&mut self, at: usize, id: u8) -> bool {
        let read = self.board(at).read(move |it| it.1.contains(id));
        self.cluster.wait(read).unwrap()
    }
}

#[test]
fn presence_works_in_a_full_state() {
    let mut shelves = Shelves::new(Bug::None);
    let (leader, follower) = shelves.fill_and_lose_a_follower();
    assert!(!shelves.is_present(leader, follower));
    assert_eq!(shelves.add(leader, 1), Err(Error::StateTooLong));
    // The oversized state goes through a snapshot, a transfer and a restart.
    for _ in 0..100 {
        shelves.add(leader, 0).unwrap();
    }
    shelves.install_all(Bug::None);
    assert!(shelves.is_present(follower.into(), follower));
    assert_eq!(shelves.board(leader).status().usage.bytes, 4_097);
}

#[test]
fn a_presence_update_that_the_store_cannot_hold_is_reported_until_it_fits() {
    let mut shelves = Shelves::new(Bug::LongHistory);
    let (leader, follower) = shelves.fill_and_lose_a_follower();
    let error = BackgroundError::Presence(Error::StateTooLong);
    assert_eq!(shelves.board(leader).status().background_error, Some(error));
    assert_eq!(
        shelves
            .console(leader, "")
            .matches(&error.to_string())
            .count(),
        1
    );
    shelves.add(leader, -4_000).unwrap();
    shelves.run(1_000);
    assert!(!shelves.is_present(leader, follower));
    assert_eq!(shelves.board(leader).status().background_error, None);
}

#[test]
fn a_leader_reports_a_snapshot_that_it_cannot_read() {
    let mut shelves = Shelves::new(Bug::None);
    let (leader, follower) = shelves.fill_and_lose_a_follower();
    for _ in 0..100 {
        shelves.add(leader, 0).unwrap();
    }
    shelves.cluster.boards.damage(leader, &[7; 64]);
    shelves.start(follower.into(), Bug::None, None);
    let output = shelves.console(leader, "");
    assert!(
        output.contains("* cannot send the snapshot: the store is damaged"),
        "{output}"
    );
}
