//! A breadth-first search of all states of the cluster.
//!
//! Local states, messages, inboxes and histories are interned, so each has a number. An inbox is the set of messages in
//! flight to a server. A state of the cluster is a row with the numbers of each server and its inbox, the history, and the
//! budget. Rows are numbered in the order of their discovery, so they are also the queue of the search.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::fmt;
use std::time::{Duration, Instant};

use foldhash::fast::FixedState;
use indexmap::IndexSet;
use raftbare::NodeId;
use raftbare_sim::checker::Violation;
use raftbare_sim::server::{Payload, Server};

use crate::bounds::Bounds;
use crate::budget::Budget;
use crate::elections::Elector;
use crate::history::History;
use crate::rows::Rows;
use crate::step::Local;
use crate::witness::{Milestone, Part};

mod moves;
mod observe;
mod opening;
mod witnesses;

use moves::Label;
pub use moves::Move;

type Numbered<T> = IndexSet<T, FixedState>;
type Map<K, V> = HashMap<K, V, FixedState>;

/// A state of the cluster, as a row of `2 * servers + 2` numbers.
pub(crate) type Row = [u32; 2 * Bounds::MAX_SERVERS + 2];

/// The result of an exploration.
#[derive(Debug, Clone)]
pub struct Report {
    /// States that were found.
    pub states: usize,
    /// The transitions that were taken, without those that change nothing.
    pub transitions: u64,
    /// The greatest distance of a state from the start, in steps.
    pub depth: u32,
    /// Whether the search has found all states within the bounds.
    pub is_complete: bool,
    /// The milestones that the search has reached.
    pub reached: BTreeSet<Milestone>,
    /// Distinct states of one server.
    pub locals: usize,
    /// Distinct messages and snapshots.
    pub messages: usize,
    /// Distinct histories.
    pub histories: usize,
    /// The duration of the search.
    pub time: Duration,
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = self.time.as_secs_f64();
        let rate = |count: f64| count / seconds.max(1e-6) / 1e6;
        write!(
            f,
            "{}: {} states, {} transitions, depth {}, {seconds:.1} s ({:.2} million states, {:.2} million transitions \
             per second); {} local states, {} messages, {} histories",
            if self.is_complete {
                "complete"
            } else {
                "incomplete"
            },
            self.states,
            self.transitions,
            self.depth,
            rate(self.states as f64),
            rate(self.transitions as f64),
            self.locals,
            self.messages,
            self.histories,
        )?;
        if !self.reached.is_empty() {
            write!(f, "; reached {:?}", self.reached)?;
        }
        Ok(())
    }
}

/// A state in which a property does not hold.
#[derive(Debug, Clone)]
pub struct Found {
    /// The violated property.
    pub violation: Violation,
    /// The opening, and a shortest path from there. The last step violates the property.
    pub path: Vec<Move>,
    /// The search up to the violation.
    pub report: Box<Report>,
}

/// The explorer of one set of bounds.
#[derive(Debug)]
pub struct Explorer {
    bounds: Bounds,
    locals: Numbered<Local>,
    payloads: Numbered<Payload>,
    /// Sets of messages, as sorted lists of their numbers.
    inboxes: Numbered<Box<[u32]>>,
    histories: Numbered<History>,
    /// The state before the opening.
    start: Row,
    opening: Vec<Move>,
    reached: BTreeSet<Milestone>,
    rows: Rows,
    /// For each state, the state from which it was first reached.
    parents: Vec<u32>,
    transitions: u64,
    memo: Memo,
}

/// Memoized results.
#[derive(Debug, Default)]
struct Memo {
    /// The facts that the search needs most often, for each local state.
    facts: Vec<moves::Facts>,
    /// The outcomes of an input in a local state, as a range of `outcomes`.
    steps: Map<(u32, moves::Key), (u32, u32)>,
    outcomes: Vec<moves::InternedOutcome>,
    with: Map<(u32, u32), u32>,
    without: Map<(u32, u32), u32>,
    /// The part of an inbox that can still affect a local state.
    alive: Map<(u32, u32), u32>,
    histories: Map<(u32, u32), u32>,
    /// A reused buffer for the successors of the current state.
    next: Vec<Row>,
    /// Pairs of local states that have passed the pairwise checks.
    checked_pairs: HashSet<(u32, u32), FixedState>,
    electors: Numbered<Elector>,
    /// The electors of all members, followed by a history, whose elections are checked.
    elections: HashSet<[u32; Bounds::MAX_SERVERS + 1], FixedState>,
}

impl Explorer {
    /// Creates an explorer whose initial state has the servers of the bounds.
    ///
    /// # Panics
    ///
    /// If there are more than [`Bounds::MAX_SERVERS`], or none.
    #[must_use]
    pub fn new(bounds: Bounds) -> Self {
        let count = bounds.disks.len();
        assert!(
            (1..=Bounds::MAX_SERVERS).contains(&count),
            "{count} servers"
        );
        let mut explorer = Self {
            rows: Rows::new(2 * count + 2),
            bounds,
            locals: Numbered::default(),
            payloads: Numbered::default(),
            inboxes: Numbered::default(),
            histories: Numbered::default(),
            start: Row::default(),
            opening: Vec::new(),
            reached: BTreeSet::new(),
            parents: Vec::new(),
            transitions: 0,
            memo: Memo::default(),
        };
        let mut row = Row::default();
        explorer.inboxes.insert(Box::new([]));
        let history = History::of(&explorer.bounds.disks);
        explorer.histories.insert(history);
        for place in 0..count {
            let id = NodeId::new(place as u64 + 1);
            let server = Server::new(id, explorer.bounds.flaw);
            let mut server = server.with_async_storage_flaw(explorer.bounds.async_storage_flaw);
            server.disk = explorer.bounds.disks[place].clone();
            let mut local = Local::start(server, explorer.bounds.options_of(id));
            let part = || Part::new(id, &explorer.bounds);
            local.part = explorer.bounds.has_witness.then(part);
            row[2 * place] = explorer.number_of(local);
        }
        row[2 * count + 1] = Budget::new(&explorer.bounds).bits();
        explorer.start = row;
        explorer
    }

    /// Explores until there is no new state, or until `states` states were found. Calls `progress` periodically.
    ///
    /// # Errors
    ///
    /// The first state in which a property does not hold.
    ///
    /// # Panics
    ///
    /// If a node panics, or the opening is not reached.
    pub fn run(
        &mut self,
        states: usize,
        mut progress: impl FnMut(&Report),
    ) -> Result<Report, Box<Found>> {
        let start = Instant::now();
        self.opening.clear();
        let first = self
            .bounds
            .opening
            .map_or(Ok(self.start), |it| self.open(self.start, it));
        let first = first.map_err(|violation| Found {
            violation,
            path: self.opening.clone(),
            report: Box::new(self.report(start)),
        })?;
        self.add_state(&first, 0);
        let mut report = self.report(start);
        let mut next = 0_u32;
        let mut end_of_level = 1;
        while (next as usize) < self.rows.len() && self.rows.len() < states {
            if next == end_of_level {
                end_of_level = u32::try_from(self.rows.len()).expect("fewer than 2^32");
                report.depth += 1;
            }
            if let Err(broken) = self.expand(next) {
                let mut path = self.path(next);
                path.push(self.describe(broken.0));
                let report = Report {
                    depth: report.depth + 1,
                    ..self.report(start)
                };
                let (violation, report) = (broken.1, Box::new(report));
                return Err(Box::new(Found {
                    violation,
                    path,
                    report,
                }));
            }
            next += 1;
            if next.is_multiple_of(1 << 16) {
                report = Report {
                    depth: report.depth,
                    ..self.report(start)
                };
                progress(&report);
            }
        }
        let is_complete = next as usize == self.rows.len();
        // States beyond the current level are one step deeper.
        let depth = report.depth + u32::from(self.rows.len() > end_of_level as usize);
        Ok(Report {
            depth,
            is_complete,
            ..self.report(start)
        })
    }

    fn report(&self, start: Instant) -> Report {
        Report {
            states: self.rows.len(),
            transitions: self.transitions,
            depth: 0,
            is_complete: false,
            reached: self.reached.clone(),
            locals: self.locals.len(),
            messages: self.payloads.len(),
            histories: self.histories.len(),
            time: start.elapsed(),
        }
    }

    /// The bounds.
    #[must_use]
    pub fn bounds(&self) -> &Bounds {
        &self.bounds
    }

    /// Returns the path to the last state that was found.
    pub fn path_to_last(&mut self) -> Vec<Move> {
        let last = self.rows.len().saturating_sub(1);
        self.path(u32::try_from(last).expect("fewer than 2^32"))
    }

    fn width(&self) -> usize {
        2 * self.bounds.disks.len() + 2
    }

    fn history(&self, row: &Row) -> &History {
        &self.histories[row[self.width() - 2] as usize]
    }

    /// Adds a state. Returns whether the state is new.
    fn add_state(&mut self, row: &Row, parent: u32) -> bool {
        let (mut row, width) = (*row, self.width());
        let (_, is_new) = self.rows.insert(&mut row[..width]);
        if is_new {
            self.parents.push(parent);
        }
        is_new
    }

    fn row(&self, number: u32) -> Row {
        let mut row = Row::default();
        self.rows.read(number, &mut row[..self.width()]);
        row
    }

    /// Finds all successors of a state.
    fn expand(&mut self, number: u32) -> Result<(), (Label, Violation)> {
        let row = self.row(number);
        let mut next = std::mem::take(&mut self.memo.next);
        let verdict = self.moves(&row, |_, row| next.push(*row));
        self.transitions += next.len() as u64;
        for row in next.drain(..) {
            self.add_state(&row, number);
        }
        self.memo.next = next;
        verdict
    }

    /// The steps that lead from the start to this state.
    fn path(&mut self, number: u32) -> Vec<Move> {
        let mut path = Vec::new();
        let mut number = number;
        while number > 0 {
            let parent = self.parents[number as usize];
            let (from, to) = (self.row(parent), self.row(number));
            let mut made = None;
            let verdict = self.moves(&from, |label, row| {
                if *row == to {
                    made.get_or_insert(*label);
                }
            });
            assert!(verdict.is_ok(), "this state was passed before");
            path.extend(made.map(|label| self.describe(label)));
            number = parent;
        }
        path.extend(self.opening.iter().rev().cloned());
        path.reverse();
        path
    }
}
