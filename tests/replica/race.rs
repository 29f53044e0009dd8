//! [`Race`]: a cluster under steady writes, in which a node joins or returns.
//!
//! The leader takes 100 kB of commands per second, a twelfth of the new node's link, and compacts once per second.

use std::collections::HashSet;

use raftbare::LogIndex;
use raftbare::replica::{NewSnapshot, Problem, ReplicaOptions};
use raftbare_tests::values::id;

use crate::timed::{Site, Timed};

pub(crate) const NEW: u64 = 4;
pub(crate) const LINK: Site = Site {
    bytes_per_ms: 1_250,
    ..Site::NEAR
};
pub(crate) const BUDGET: usize = 4_000_000;
/// The kept entries, and those between two snapshots.
pub(crate) const USUAL_BYTES: usize = 300_000;

pub(crate) struct Race {
    pub(crate) timed: Timed,
    pub(crate) command_bytes: usize,
    /// How long the new node is paused in `LoadSnapshot`. Its last reply is lost.
    pub(crate) load_ms: u64,
    loaded_at_us: u64,
    /// How long the leader takes to copy a state on disk.
    pub(crate) copy_ms: u64,
    copy: Option<NewSnapshot>,
    copied_at_us: u64,
    /// Number of copies that the leader has begun.
    pub(crate) copies: usize,
    pub(crate) problems: HashSet<Problem>,
    pub(crate) peak_bytes: usize,
}

impl Race {
    pub(crate) fn new(state_bytes: usize, budget: usize) -> Self {
        Self::with_options(state_bytes, |options| options.catch_up_bytes = budget)
    }

    pub(crate) fn with_options(
        state_bytes: usize,
        adjust: impl FnOnce(&mut ReplicaOptions),
    ) -> Self {
        let mut options = ReplicaOptions::default();
        options.snapshot_after = 100;
        options.keep_bytes = 160_000;
        options.max_call_bytes = 4_000;
        options.chunk_bytes = 4_000;
        options.catch_up_bytes = BUDGET;
        adjust(&mut options);
        let mut timed = Timed::with_sites(&options, &[Site::NEAR; 3]);
        timed.set_state_len(state_bytes);
        Self {
            timed,
            command_bytes: 1_000,
            load_ms: 0,
            loaded_at_us: 0,
            copy_ms: 0,
            copy: None,
            copied_at_us: 0,
            copies: 0,
            problems: HashSet::new(),
            peak_bytes: 0,
        }
    }

    pub(crate) fn add(&mut self, site: Site) {
        self.write(3_500);
        self.timed.add(NEW, site);
        self.timed.replica(1).add_member(id(NEW)).unwrap();
    }

    pub(crate) fn write(&mut self, ms: u64) {
        for _ in 0..ms / 10 {
            self.timed.propose(self.command_bytes);
            (0..10).for_each(|_| self.step());
            self.peak_bytes = self.log_bytes().max(self.peak_bytes);
            self.problems.extend(self.timed.replica(1).problems());
        }
    }

    pub(crate) fn step(&mut self) {
        let loads = self.loads();
        self.timed.advance(1);
        let now = self.timed.now_us;
        if self.loads() > loads {
            self.timed.paused.insert(NEW);
            self.loaded_at_us = now + self.load_ms * 1_000;
        }
        if now == self.loaded_at_us {
            self.timed.paused.remove(&NEW);
        }
        let leader = self.timed.replica(1);
        let is_outpaced = |problem| matches!(problem, Problem::MemberOutpaced(_));
        if let Some(copy) = self.copy.take_if(|_| leader.problems().any(is_outpaced)) {
            leader.abandon_snapshot(copy);
            assert!(leader.compact_log(leader.applied()));
        }
        if leader.wants_copy() {
            self.copies += 1;
            self.copy = self.timed.replica(1).begin_snapshot();
            self.copied_at_us = now + self.copy_ms * 1_000;
        }
        if let Some(mut copy) = self.copy.take_if(|_| now >= self.copied_at_us) {
            copy.write(&self.timed.state);
            assert!(self.timed.replica(1).finish_snapshot(copy));
        }
    }

    pub(crate) fn write_until_progress(&mut self, node: u64, bytes: u64) {
        let is_reached = (0..2_000).any(|_| {
            self.write(10);
            self.timed.replica(1).snapshot_progress(id(node)) >= Some(bytes)
        });
        assert!(is_reached);
    }

    /// Cuts a node off for this long, under writes.
    pub(crate) fn outage(&mut self, node: u64, ms: u64) {
        self.timed.paused.insert(node);
        self.write(ms);
        self.timed.paused.remove(&node);
    }

    fn loads(&self) -> usize {
        self.timed
            .members
            .get(&NEW)
            .map_or(0, |member| member.loads)
    }

    pub(crate) fn log_bytes(&mut self) -> usize {
        self.timed.replica(1).log_bytes_after(LogIndex::ZERO)
    }

    pub(crate) fn has_joined(&self) -> bool {
        self.timed.config(1).voters.contains(&id(NEW))
    }

    /// One snapshot was enough, and the budget is free again.
    #[track_caller]
    pub(crate) fn assert_caught_up(&mut self) {
        assert!(self.has_joined(), "{:?}", self.problems);
        assert_eq!(self.loads(), 1);
        assert!(self.log_bytes() <= USUAL_BYTES, "{}", self.log_bytes());
    }
}
