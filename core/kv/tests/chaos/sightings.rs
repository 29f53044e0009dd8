//! [`Sightings`]: the answers that the clients of the job queue have got, and their checks.
//!
//! For the checker, each job is a key that has the value "queued" and then "finished". Clients only ask for a job when one
//! of them has seen it. So a job that is missing must have been finished.

use std::collections::{BTreeMap, BTreeSet};

use raftbare_kit::checker::{Kind, Operation, is_linearizable};

const QUEUED: &str = "queued";
const FINISHED: &str = "finished";

#[derive(Default)]
pub(crate) struct Sightings {
    /// Goes up by one whenever a call begins or ends.
    clock: u64,
    histories: BTreeMap<u64, Vec<Operation>>,
    /// The begin of the first `Finish` without an answer, for each job.
    perhaps_finished: BTreeMap<u64, u64>,
    /// The jobs that this run has added. Each has another name.
    pub(crate) names: BTreeMap<u64, String>,
    /// Leases last longer than the run.
    leased: BTreeSet<u64>,
}

impl Sightings {
    pub(crate) fn now(&mut self) -> u64 {
        self.clock += 1;
        self.clock
    }

    pub(crate) fn ids(&self) -> Vec<u64> {
        self.histories.keys().copied().collect()
    }

    pub(crate) fn named(&mut self, id: u64, name: &str) {
        let known = self.names.entry(id).or_insert_with(|| name.to_owned());
        assert_eq!(known, name, "job {id} has two texts");
    }

    pub(crate) fn added(&mut self, id: u64, begin: u64) {
        self.note(id, begin, Kind::Put(QUEUED.into()));
    }

    pub(crate) fn read(&mut self, id: u64, begin: u64, is_queued: bool) {
        let value = if is_queued { QUEUED } else { FINISHED };
        self.note(id, begin, Kind::Read(Some(value.into())));
    }

    pub(crate) fn taken(&mut self, id: u64, begin: u64) {
        assert!(self.leased.insert(id), "job {id} was leased twice");
        self.read(id, begin, true);
    }

    /// `was_queued` is `None` if no answer came.
    pub(crate) fn finished(&mut self, id: u64, begin: u64, was_queued: Option<bool>) {
        match was_queued {
            Some(true) => self.note(id, begin, finish()),
            Some(false) => self.read(id, begin, false),
            None => {
                let first = self.perhaps_finished.entry(id).or_insert(begin);
                *first = begin.min(*first);
            }
        }
    }

    fn note(&mut self, id: u64, begin: u64, kind: Kind) {
        let end = Some(self.now());
        let history = self.histories.entry(id).or_default();
        history.push(Operation { begin, end, kind });
    }

    pub(crate) fn counts(&self) -> String {
        let answers: usize = self.histories.values().map(Vec::len).sum();
        let (jobs, leases) = (self.histories.len(), self.leased.len());
        format!("{answers} answers about {jobs} jobs, {leases} leases")
    }

    /// Panics if a job was lost or doubled, or if an answer was out of date.
    pub(crate) fn check(&self) {
        let mut ids = BTreeMap::new();
        for (id, name) in &self.names {
            let other = ids.insert(name, id);
            assert_eq!(other, None, "`{name}` was added again, as job {id}");
        }
        for (id, history) in &self.histories {
            let mut history = history.clone();
            // Each of the two writes succeeds once. If no client knows of that, a call without an answer can have done it.
            let add = (Some(0), Kind::Put(QUEUED.into()));
            for (begin, kind) in [add, (self.perhaps_finished.get(id).copied(), finish())] {
                if history.iter().all(|it| it.kind != kind) {
                    let end = None;
                    history.extend(begin.map(|begin| Operation { begin, end, kind }));
                }
            }
            assert!(is_linearizable(&history), "job {id}: {history:#?}");
        }
    }
}

fn finish() -> Kind {
    Kind::Cas(Some(QUEUED.into()), FINISHED.into())
}

#[test]
fn wrong_answers_about_jobs_are_found() {
    let is_accepted = |calls: &'static str| {
        let run = || {
            let mut seen = Sightings::default();
            for call in calls.split(' ') {
                let begin = seen.now();
                match call {
                    "add" => seen.added(1, begin),
                    "take" => seen.taken(1, begin),
                    "there" | "gone" => seen.read(1, begin, call == "there"),
                    "finish" => seen.finished(1, begin, Some(true)),
                    "timeout" => seen.finished(1, begin, None),
                    id => seen.named(id.parse().unwrap(), "name"),
                }
            }
            seen.check();
        };
        std::panic::catch_unwind(run).is_ok()
    };
    for calls in ["add take finish gone", "take timeout there gone", "1 1"] {
        assert!(is_accepted(calls), "{calls}");
    }
    let lost = ["add gone", "add gone timeout", "add timeout gone there"];
    let doubled = ["1 2", "take take", "finish finish", "add finish there"];
    for calls in lost.into_iter().chain(doubled) {
        assert!(!is_accepted(calls), "{calls}");
    }
}
