//! [`Finalizer`]: decides whether the pending migration steps can run. A step is *pending* if the binary's `SCHEMA` has it, and
//! the database has not run it. The leader *finalizes* steps with a log entry, at which all nodes run them.
//!
//! One entry finalizes all steps that every member's binary has, and each node runs them in one transaction. So neither a crash
//! nor a leader change can leave the schema halfway between two releases of the application: it is always that of some member's
//! binary.
//!
//! Each node compares the steps with those of its peers, and [rehearses](super::rehearsal) them. If one step fails these checks
//! on any node, all pending steps are held back. The exception is a new cluster, which has no earlier schema to stay at: it
//! runs the steps that precede the failing step.

use raftbare::NodeId;
use raftbare_service::engine::{Finalization, Mismatch, StepCheck};
use tracing::warn;

use super::database::Database;
use super::open::{OpenDatabase, SqliteEngine};
use super::rehearsal::{Objection, Position, Stage};
use super::schema::{self, Schema};
use super::validation::DryRun;
use crate::cluster::problem_table::{
    Details, NO_SPACE_FOR_COPY, NO_SPACE_TO_REHEARSE, NOT_REHEARSED, REHEARSING, STEP_DIFFERS,
    STEP_FAILED, STEP_HELD_BACK,
};
use crate::cluster::status::detailed_trouble;
use crate::storage::database::files::{self, Files};
use crate::{Problem, Stop, Trouble};

/// For this long after its start, a leader lets commands wait for its rehearsal. So after a restart of all nodes, the first
/// commands usually get the new version.
const START_MS: u64 = 3_000;

pub(super) struct Finalizer {
    id: NodeId,
    mismatch: Option<Mismatch>,
    /// Whether the steps of a new cluster need a rehearsal, too.
    needs_rows: bool,
    /// The state of this node's pending steps.
    trouble: Option<Trouble>,
}

impl Finalizer {
    /// Fails if a step is invalid. `is_joining` says that another member has created the cluster.
    pub(super) fn new<D: Database>(
        engine: &SqliteEngine<D>,
        files: &Files,
        is_joining: bool,
    ) -> Result<Self, Stop> {
        let node = engine.replica().node();
        let dry_run = DryRun::of(Schema::of::<D>())?;
        dry_run.check_pending(|| {
            let connection = files::connect_to_read(&files.database());
            let gets_copy = is_joining || node.log().snapshot_position().index.get() > 0;
            match connection.and_then(|connection| schema::version(&connection)) {
                Ok(version @ 1..) => version,
                // The copy can have run any step. If not, the rehearsal holds the step back.
                _ if gets_copy => u32::MAX,
                _ => 0,
            }
        })?;
        dry_run.log_warnings();
        Ok(Self {
            id: node.id(),
            mismatch: None,
            needs_rows: dry_run.needs_rows,
            trouble: None,
        })
    }

    /// Call this before each turn.
    pub(super) fn step<D: Database>(
        &mut self,
        engine: &mut SqliteEngine<D>,
        open: Option<&mut OpenDatabase<D>>,
        now_ms: u64,
    ) -> Finalization {
        let Some(open) = open else {
            return Finalization::Idle;
        };
        let version = engine.replicated().version();
        let applied = engine.applied();
        let position = Position { version, applied };
        let (shared, mismatch) = engine.compare_steps();
        self.set_mismatch(mismatch, version);
        let stage = match shared > version && engine.may_finalize() {
            true if engine.is_drained() => Stage::Drained,
            true => Stage::Ready,
            false => Stage::Waiting,
        };

        let needs_rehearsal = version > 0 || self.needs_rows;
        // With `panic = "abort"`, the step has failed in an earlier process, so a rehearsal must find its error.
        let lacks_error = engine.has_failed_step() && open.failed_step.is_none();
        open.rehearsal.poll(version, stage);
        if (lacks_error || (needs_rehearsal && engine.is_current()))
            && !engine.is_poisoned()
            && open.rehearsal.is_due(position, stage)
            && open.commit(engine).is_some()
        {
            open.rehearsal.run(&engine.machine().writer, position);
        }
        self.trouble = trouble(engine, open);

        let objection = open.rehearsal.objection();
        let is_running = open.rehearsal.is_running();
        let is_rejected = objection.is_some() || matches!(mismatch, Some(Mismatch::Differs { .. }));
        engine.set_step_check(if is_rejected && version > 0 {
            StepCheck::Rejected
        } else if is_running && now_ms >= START_MS {
            StepCheck::Running
        } else {
            StepCheck::Passed
        });
        let target = match objection {
            Some(Objection::Fails(failure)) if version == 0 => shared.min(failure.step - 1),
            Some(_) => version,
            None if mismatch.is_some() && version > 0 => version,
            None => shared,
        };
        if target <= version && (objection.is_some() || mismatch.is_some()) {
            return Finalization::Blocked;
        }
        if stage == Stage::Waiting || is_running {
            return Finalization::Idle;
        }
        let is_tried = objection.is_some() || open.rehearsal.has_passed(position);
        if stage == Stage::Drained && (is_tried || !needs_rehearsal) {
            engine.finalize(target, now_ms);
        }
        Finalization::Draining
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
        let mismatch = self.mismatch.map(|mismatch| match mismatch {
            Mismatch::Differs { node, .. } => (node, STEP_DIFFERS),
        });
        let own = self.trouble.map(|it| (self.id, it));
        let troubles = mismatch.into_iter().chain(own);
        troubles.map(|(node, trouble)| Problem::Troubled { node, trouble })
    }
}

/// Returns why the pending steps of this node have not run, as far as the node itself is the reason.
fn trouble<D: Database>(engine: &SqliteEngine<D>, open: &OpenDatabase<D>) -> Option<Trouble> {
    let version = engine.replicated().version();
    let objection = open.rehearsal.objection();
    if engine.has_failed_step() {
        let step = match (&open.failed_step, objection) {
            (Some(it), _) | (None, Some(Objection::Fails(it))) => {
                format!("step {} of SCHEMA: {}", it.step, it.error)
            }
            _ => "a step of SCHEMA, and its log has the reason".into(),
        };
        return Some(detailed_trouble::new(STEP_FAILED, &[("step", &step)]));
    }
    match objection {
        Some(Objection::Fails(it)) => {
            let details: &Details<'_> = &[
                ("step", &it.step),
                ("version", &version),
                ("error", &it.error),
            ];
            Some(detailed_trouble::new(STEP_HELD_BACK, details))
        }
        Some(Objection::NoSpaceForCopy { missing }) => {
            let details: &Details<'_> = &[("megabytes", &rough_megabytes(*missing))];
            Some(detailed_trouble::new(NO_SPACE_FOR_COPY, details))
        }
        Some(Objection::NoSpace) => Some(NO_SPACE_TO_REHEARSE),
        Some(Objection::Incomplete) => Some(NOT_REHEARSED),
        None => {
            let is_pending = (version as usize) < D::SCHEMA.len();
            (is_pending && open.rehearsal.is_running()).then_some(REHEARSING)
        }
    }
}

/// Rounds up to two significant digits, because the details of a trouble must come from a small set.
fn rough_megabytes(bytes: u64) -> u64 {
    let megabytes = bytes.div_ceil(1_000_000);
    megabytes.next_multiple_of(10_u64.pow(megabytes.max(10).ilog10() - 1))
}
