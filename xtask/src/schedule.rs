//! Decides which step of the test command starts next, and how many cores it gets.
//!
//! The steps that compute share the cores. With three compilers on each core, the same work takes a fifth longer.

use crate::steps::{Priority, Step};
use std::time::Duration;

/// The most steps that compute at the same time, beside one live step.
pub(crate) const MOST_COMPUTING: usize = 3;

/// How a step has ended.
#[derive(Debug)]
pub(crate) struct End<'a> {
    pub(crate) step: &'a Step,
    pub(crate) time: Duration,
    pub(crate) is_success: bool,
}

#[derive(Debug)]
pub(crate) struct Schedule<'a> {
    waiting: Vec<&'a Step>,
    pub(crate) running: Vec<&'a Step>,
    pub(crate) ends: Vec<End<'a>>,
    keeps_going: bool,
    cores: usize,
}

impl<'a> Schedule<'a> {
    pub(crate) fn new(steps: &[&'a Step], keeps_going: bool, cores: usize) -> Self {
        Self {
            waiting: steps.to_vec(),
            running: Vec::new(),
            ends: Vec::new(),
            keeps_going,
            cores,
        }
    }

    /// Takes the first step that can start now.
    pub(crate) fn next(&mut self) -> Option<&'a Step> {
        let place = self.waiting.iter().position(|step| self.can_start(step))?;
        let step = self.waiting.remove(place);
        self.running.push(step);
        Some(step)
    }

    fn can_start(&self, step: &Step) -> bool {
        let mut unfinished = self.waiting.iter().chain(&self.running);
        let is_ready = !unfinished.any(|other| step.after.contains(&other.name));
        let alike = self
            .running
            .iter()
            .filter(|other| other.is_live == step.is_live);
        let is_ready = is_ready && !self.running.iter().any(|other| other.is_alone());
        is_ready && alike.count() < if step.is_live { 1 } else { self.lanes() }
    }

    /// The number of steps that can compute at the same time.
    fn lanes(&self) -> usize {
        self.cores.min(MOST_COMPUTING)
    }

    /// The number of cores for a step that has just started, unless it gets all of them.
    pub(crate) fn share_of(&self, step: &Step) -> Option<usize> {
        let unfinished = self.waiting.iter().chain(&self.running);
        let beside = unfinished.filter(|other| !other.after.contains(&step.name));
        let computing = beside.filter(|other| !other.is_live).count();
        let sharing = computing.min(self.lanes());
        (sharing > 1 && step.priority != Priority::Full).then(|| self.cores.div_ceil(sharing))
    }

    pub(crate) fn is_over(&self) -> bool {
        self.waiting.is_empty()
            || (!self.keeps_going && self.ends.iter().any(|end| !end.is_success))
    }

    pub(crate) fn end(&mut self, end: End<'a>) {
        self.running.retain(|step| step.name != end.step.name);
        self.ends.push(end);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn step(name: &'static str, is_live: bool, after: &'static [&'static str]) -> Step {
        Step {
            is_live,
            after,
            ..Step::new(name, "", || Ok(()))
        }
    }

    #[test]
    fn no_step_starts_beside_the_first_build() {
        let build = Step {
            priority: Priority::Full,
            ..step("build", false, &[])
        };
        let docs = step("docs", false, &[]);
        let mut schedule = Schedule::new(&[&build, &docs], false, 2);
        assert_eq!(schedule.next().map(|step| step.name), Some("build"));
        assert_eq!(schedule.share_of(&build), None);
        assert!(schedule.next().is_none());
        schedule.running.clear();
        assert_eq!(schedule.next().map(|step| step.name), Some("docs"));
    }

    #[test]
    fn steps_that_compute_share_the_cores() {
        let steps = ["a", "b", "c", "d"].map(|name| step(name, false, &[]));
        let shares = |count, cores| {
            let mut schedule = Schedule::new(&steps.each_ref()[..count], false, cores);
            let next = || schedule.next().map(|step| schedule.share_of(step));
            std::iter::from_fn(next).collect::<Vec<_>>()
        };
        assert_eq!(shares(4, 1), [None]);
        assert_eq!(shares(4, 2), [Some(1); 2]);
        assert_eq!(shares(4, 16), [Some(6); 3]);
        assert_eq!(shares(2, 16), [Some(8); 2]);
        assert_eq!(shares(1, 16), [None]);
    }

    #[test]
    fn no_core_is_kept_for_a_step_that_waits_for_this_one() {
        let (first, second) = (step("a", false, &[]), step("b", false, &["a"]));
        let schedule = Schedule::new(&[&first, &second], false, 2);
        assert_eq!(schedule.share_of(&first), None);
    }

    #[test]
    fn steps_wait_for_others_and_live_ones_are_alone() {
        let steps = [
            step("page", true, &["package"]),
            step("package", true, &[]),
            step("servers", true, &[]),
            step("docs", false, &[]),
        ];
        let mut schedule = Schedule::new(&steps.each_ref(), false, 2);
        let next = |schedule: &mut Schedule<'_>| schedule.next().map(|step| step.name);
        assert_eq!(next(&mut schedule), Some("package"));
        assert_eq!(next(&mut schedule), Some("docs"));
        assert_eq!(next(&mut schedule), None);
        let end = |step, is_success| End {
            step,
            time: Duration::ZERO,
            is_success,
        };
        schedule.end(end(&steps[1], true));
        assert_eq!(next(&mut schedule), Some("page"));
        assert!(!schedule.is_over());
        schedule.end(end(&steps[0], false));
        assert!(schedule.is_over());
    }
}
