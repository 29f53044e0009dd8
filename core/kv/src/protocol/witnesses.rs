//! [`Witnesses`]: the report of a server about the witnesses of its cluster.

use std::fmt;

use raftbare_server::{Member, Problem, Role, Status};
use serde::{Deserialize, Serialize};

use crate::util::failure::explain;

pub(crate) const NEEDS_NEW_FORMAT: &str = "a witness needs the format of version 0.1.4: start all servers with that version or \
                                           a later one, and without --keep-old-format and --store redb";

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
    /// Its device or address.
    pub place: String,
    /// Number of records that the flash of a board can still take.
    pub writes_left: Option<u64>,
    pub state: State,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum State {
    /// The server knows of no problem. Only the leader knows more.
    Votes,
    /// The servers commit without it.
    Rests,
    /// The leader commits with it, so no other server can take over.
    StandsIn,
    /// It knows of writes that only this absent server has.
    WaitsFor(u64),
    /// It does not answer, or is not the expected one.
    Unusable,
    NotAdded,
}

impl Witnesses {
    /// Returns the report of a server. `named` is the value of its `--witness`.
    pub(crate) fn of(status: &Status, named: Option<&(u64, String)>, has_new_format: bool) -> Self {
        let members = status.members.iter().filter(|it| it.is_witness);
        let mut all: Vec<_> = members.map(|it| Witness::of(it, status)).collect();
        if let Some((id, place)) = named
            .cloned()
            .filter(|named| all.iter().all(|it| it.id != named.0))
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
            ) || all.iter().any(|it| disables(*problem, it.id))
        };
        let mut problems: Vec<_> = status
            .problems
            .iter()
            .copied()
            .filter(concerns)
            .map(explain)
            .collect();
        if named.is_some() && !has_new_format {
            problems.push(NEEDS_NEW_FORMAT.into());
        }
        Self { all, problems }
    }
}

impl Witness {
    fn of(member: &Member, status: &Status) -> Self {
        let state_of = |&problem: &Problem| match problem {
            Problem::WitnessInUse { witness } if witness.get() == member.id => {
                Some(State::StandsIn)
            }
            Problem::WitnessAhead { node } => Some(State::WaitsFor(node.get())),
            _ => None,
        };
        let state = match status.problems.iter().find_map(state_of) {
            _ if status.problems.iter().any(|it| disables(*it, member.id)) => State::Unusable,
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

/// Returns whether this problem keeps a server from using the witness with this number.
fn disables(problem: Problem, id: u64) -> bool {
    match problem {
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

/// Indented lines, each after a line break.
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
