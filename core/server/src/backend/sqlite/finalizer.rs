//! [`Finalizer`]: decides whether the next steps of the schema can run.
//!
//! All nodes run the checks, so that each node can report why the version is blocked. Only the leader finalizes the version.

use std::path::PathBuf;

use raftbare::NodeId;
use raftbare_service::engine::{Finalization, Mismatch};
use tracing::warn;

use super::cascades::Cascade;
use super::database::Database;
use super::defaults;
use super::open::SqliteEngine;
use super::rehearsal::{Failure, Rehearsal};
use super::schema::{self, Schema};
use crate::cluster::problem_table::{
    CASCADES, Details, NO_HASHES, STEP_DIFFERS, STEP_FAILED, STEP_HELD_BACK,
};
use crate::cluster::status::detailed_trouble;
use crate::{Problem, Stop, Trouble};

/// While the version waits, the rows are checked this often.
const CHECK_MS: u64 = 1_000;

pub(super) struct Finalizer {
    id: NodeId,
    /// The cascades that each step starts.
    cascades: Vec<Vec<Cascade>>,
    /// The step whose rows were last checked, and when.
    checked: (u32, u64),
    /// The cascade of that step that would change or orphan rows.
    cascade: Option<Cascade>,
    mismatch: Option<Mismatch>,
    rehearsal: Rehearsal,
    /// Whether the steps of a new cluster need a rehearsal, too.
    needs_rows: bool,
    /// The step that fails in the rehearsal.
    held_back: Option<(Failure, Trouble)>,
    /// The step at which apply is halted.
    halted: Option<Trouble>,
}

impl Finalizer {
    /// Fails if a step is invalid.
    pub(super) fn new(id: NodeId, schema: Schema, database: PathBuf) -> Result<Self, Stop> {
        let dry_run = schema::dry_run(schema)?;
        for reason in defaults::check(&dry_run.writer)
            .unwrap_or_default()
            .into_values()
            .flatten()
        {
            warn!("inserts must not omit a column, because {reason}");
        }
        Ok(Self {
            id,
            cascades: dry_run.cascades,
            checked: (0, 0),
            cascade: None,
            mismatch: None,
            rehearsal: Rehearsal::new(schema, database),
            needs_rows: dry_run.needs_rows,
            held_back: None,
            halted: None,
        })
    }

    /// Call this before each turn. `commit` ends the transaction of the engine's writer.
    pub(super) fn step<D: Database>(
        &mut self,
        engine: &mut SqliteEngine<D>,
        commit: impl FnOnce(&SqliteEngine<D>) -> Option<()>,
        now_ms: u64,
    ) -> Finalization {
        let (version, (shared, mismatch)) = (engine.replicated().version(), engine.compare_steps());
        self.set_mismatch(mismatch, version);
        let is_ready = shared > version && engine.may_finalize();
        let is_due = is_ready && engine.is_drained();
        self.check_rows(engine, is_due, now_ms);
        match engine.has_failed_step() {
            true => self.explain_halt(engine, commit),
            false => self.rehearse(engine, commit, is_due, now_ms),
        }
        let last_valid = self.held_back.as_ref().map_or(u32::MAX, |it| it.0.step - 1);
        let shared = shared.min(last_valid);
        if self.cascade.is_some()
            || last_valid == version
            || (shared <= version && mismatch.is_some())
        {
            return Finalization::Blocked;
        }
        if is_due {
            // A later step with a cascade is checked when the steps before it have run.
            let unchecked = (version + 2..=shared).find(|it| !self.of(*it).is_empty());
            let last = unchecked.filter(|_| version > 0).map(|it| it - 1);
            engine.finalize(last.unwrap_or(shared), now_ms);
        }
        match is_ready && shared > version {
            true => Finalization::Draining,
            false => Finalization::Idle,
        }
    }

    fn rehearse<D: Database>(
        &mut self,
        engine: &SqliteEngine<D>,
        commit: impl FnOnce(&SqliteEngine<D>) -> Option<()>,
        is_due: bool,
        now_ms: u64,
    ) {
        let (version, applied) = (engine.replicated().version(), engine.applied());
        if (version > 0 || self.needs_rows)
            && self.cascade.is_none()
            && engine.is_current()
            && self.rehearsal.is_stale(version, applied, is_due, now_ms)
            && commit(engine).is_some()
        {
            self.rehearsal
                .run(&engine.machine().writer, applied, now_ms);
        }
        let failure = self
            .rehearsal
            .failure(version)
            .filter(|_| self.cascade.is_none());
        if failure != self.held_back.as_ref().map(|it| &it.0) {
            self.held_back = failure.map(|it| {
                let details: &Details<'_> = &[("step", &it.step), ("error", &it.error)];
                (it.clone(), detailed_trouble::new(STEP_HELD_BACK, details))
            });
        }
        self.halted = None;
    }

    /// Repeats the failed step to get its error. With `panic = "abort"`, the step has failed in an earlier process.
    fn explain_halt<D: Database>(
        &mut self,
        engine: &SqliteEngine<D>,
        commit: impl FnOnce(&SqliteEngine<D>) -> Option<()>,
    ) {
        self.held_back = None;
        if self.halted.is_some() || engine.is_poisoned() || commit(engine).is_none() {
            return;
        }
        let step = match self.rehearsal.trial(&engine.machine().writer) {
            Some(it) => format!("step {} of SCHEMA: {}", it.step, it.error),
            None => "a step of SCHEMA, and its log has the reason".into(),
        };
        self.halted = Some(detailed_trouble::new(STEP_FAILED, &[("step", &step)]));
    }

    fn of(&self, step: u32) -> &[Cascade] {
        self.cascades.get(step as usize - 1).map_or(&[], |it| it)
    }

    /// Looks for rows that the next step would change. If the step `is_due`, a cached result cannot permit it.
    fn check_rows<D: Database>(&mut self, engine: &SqliteEngine<D>, is_due: bool, now_ms: u64) {
        let step = engine.replicated().version() + 1;
        if step == 1 || step != self.checked.0 || engine.stall().is_some() {
            (self.checked, self.cascade) = ((0, 0), None);
        }
        let is_stale = step != self.checked.0 || now_ms >= self.checked.1 + CHECK_MS;
        if step == 1 || !engine.is_current() || !(is_stale || (is_due && self.cascade.is_none())) {
            return;
        }
        let mut cascades = self.of(step).iter();
        let found = cascades
            .find(|it| it.may_have_rows(engine.machine()))
            .cloned();
        if let Some(cascade) = found.as_ref().filter(|_| found != self.cascade) {
            warn!(
                "step {step} of SCHEMA is not finalized: {cascade}. If the step deletes or detaches these rows first, or \
                 creates their table, move those statements into an earlier step"
            );
        }
        (self.checked, self.cascade) = ((step, now_ms), found);
    }

    fn set_mismatch(&mut self, mismatch: Option<Mismatch>, version: u32) {
        if std::mem::replace(&mut self.mismatch, mismatch) != mismatch
            && let Some(Mismatch::Differs { node, step }) = mismatch
        {
            let remedy = match step > version {
                true => "deploy the same text on all nodes",
                false => {
                    "this node has run its text already. Deploy one of the texts on all nodes: a node that has run the \
                     other one then says how to replace its database"
                }
            };
            warn!("step {step} of SCHEMA has a different text on node {node}: {remedy}");
        }
    }

    pub(super) fn problems(&self) -> impl Iterator<Item = Problem> {
        let mismatch = self.mismatch.map(|it| match it {
            Mismatch::Differs { node, .. } => (node, STEP_DIFFERS),
            Mismatch::NoHashes { node } => (node, NO_HASHES),
        });
        let cascade = self.cascade.as_ref().map(|_| (self.id, CASCADES));
        let step = self.halted.or(self.held_back.as_ref().map(|it| it.1));
        let troubles = mismatch
            .into_iter()
            .chain(cascade)
            .chain(step.map(|it| (self.id, it)));
        troubles.map(|(node, trouble)| Problem::Troubled { node, trouble })
    }
}
