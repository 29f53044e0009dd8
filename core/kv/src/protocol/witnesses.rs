//! [`Witnesses`]: the report of a server about the witnesses of its cluster.

use std::fmt;

use raftbare_server::custom::{STORAGE_SLOW, SURPLUS};
use raftbare_server::{Member, Problem, Role, Status};
use serde::{Deserialize, Serialize};

use crate::util::failure::explain;

/// The witnesses of a cluster, as one server sees them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Witnesses {
    pub all: Vec<Witness>,
    /// The problems that concern a witness, each with its remedy.
    pub problems: Vec<String>,
}

/// A witness, as one server sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Witness {
    pub id: u64,
    /// The witness's endpoint: a serial device or `HOST:PORT`.
    pub place: String,
    /// How many more records the flash of a board can store.
    pub writes_left: Option<u64>,
    pub state: State,
}

/// The part that a witness currently plays.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum State {
    /// The witness is usable. Only the leader of a cluster with enough servers has more detail.
    Votes,
    /// The servers form a quorum without the witness.
    Rests,
    /// The leader needs the witness for its quorum, so no other server can take over.
    StandsIn,
    /// The witness has acknowledged writes that only this unavailable server stores.
    WaitsFor(u64),
    /// The witness is unreachable, or is not the expected witness.
    Unusable,
    /// `--witness` names the witness, but it is not a member yet.
    NotAdded,
}

impl Witnesses {
    /// Builds a server's report. `configured` is the value of its `--witness` flag.
    pub(crate) fn of(status: &Status, configured: Option<&(u64, String)>) -> Self {
        let members = status.members.iter().filter(|it| it.is_witness);
        let mut all: Vec<_> = members.map(|it| Witness::of(it, status)).collect();
        if let Some((id, place)) = configured
            .cloned()
            .filter(|configured| all.iter().all(|it| it.id != configured.0))
        {
            all.push(Witness {
                id,
                place,
                writes_left: None,
                state: State::NotAdded,
            });
        }
        let concerns = |problem: &Problem| {
            matches!(
                problem,
                Problem::WitnessInUse { .. }
                    | Problem::WitnessAhead { .. }
                    | Problem::WitnessWaits { .. }
            ) || all.iter().any(|it| makes_unusable(*problem, it.id))
        };
        let problems: Vec<_> = status
            .problems
            .iter()
            .copied()
            .filter(concerns)
            .map(explain)
            .collect();
        Self { all, problems }
    }
}

impl Witness {
    fn of(member: &Member, status: &Status) -> Self {
        let state_of = |&problem: &Problem| match problem {
            Problem::WitnessInUse { witness } if witness.get() == member.id => {
                Some(State::StandsIn)
            }
            Problem::Troubled {
                trouble: SURPLUS, ..
            } => Some(State::Votes),
            Problem::WitnessAhead { node } => Some(State::WaitsFor(node.get())),
            _ => None,
        };
        let state = match status.problems.iter().find_map(state_of) {
            _ if status
                .problems
                .iter()
                .any(|it| makes_unusable(*it, member.id)) =>
            {
                State::Unusable
            }
            Some(state) => state,
            None if status.role == Role::Leader => State::Rests,
            None => State::Votes,
        };
        Self {
            id: member.id,
            place: member.address.clone(),
            writes_left: member.writes_left,
            state,
        }
    }
}

/// Returns whether `problem` prevents a server from using witness `id`.
fn makes_unusable(problem: Problem, id: u64) -> bool {
    match problem {
        Problem::Troubled {
            trouble: STORAGE_SLOW | SURPLUS,
            ..
        } => false,
        Problem::Unreachable { node }
        | Problem::RefusedBy { node }
        | Problem::Troubled { node, .. }
        | Problem::MemberSilent(node)
        | Problem::MemberLostData(node)
        | Problem::WitnessForeign { witness: node } => node.get() == id,
        _ => false,
    }
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Votes => f.write_str("votes"),
            Self::Rests => f.write_str("rests"),
            Self::StandsIn => f.write_str("stands in for a server"),
            Self::WaitsFor(id) => write!(f, "waits for node {id}"),
            Self::Unusable => f.write_str("cannot be used"),
            Self::NotAdded => f.write_str("is not a member"),
        }
    }
}

/// Writes indented lines, each preceded by a line break.
impl fmt::Display for Witnesses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for Witness {
            id,
            place,
            writes_left,
            state,
        } in &self.all
        {
            let at = if place.is_empty() {
                "on serial lines"
            } else {
                "at "
            };
            write!(
                f,
                "\n  witness {id} {at}{place} {state}; it stores no commands"
            )?;
            if let Some(writes) = writes_left {
                write!(f, ", and its flash has {writes} writes left")?;
            }
        }
        self.problems
            .iter()
            .try_for_each(|it| write!(f, "\n  {it}"))
    }
}
