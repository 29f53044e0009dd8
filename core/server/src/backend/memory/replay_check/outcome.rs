//! The outcomes of a [replay check](super), and their words for an operator.

#![cfg_attr(
    not(feature = "ctl"),
    allow(dead_code, reason = "a start reads only the refusals")
)]

use std::path::Path;

#[cfg(feature = "ctl")]
use raftbare_service::engine;
use raftbare_service::engine::Fault;

use crate::backend::memory::replay_record::Responses;
#[cfg(feature = "ctl")]
use crate::backend::upgrade_check::{Coverage, outdated};
use crate::{Action, Stop, StopKind};

pub(super) const UNREADABLE_STATE: &str = "this binary cannot read the state of the previous binary, and so neither its snapshots \
    nor its backups. To change the type of the state, raise `VERSION`, and decode the old type in `upgrade`";
const UNCHANGED: &str = "Nothing was changed: go on with the previous binary";

/// What both binaries get from a range of the log.
pub(super) enum Equal {
    State(Responses),
    /// The states are not comparable. `has_state` says whether the previous binary has left its state.
    Responses {
        range: Responses,
        has_state: bool,
    },
}

/// Why the results are not known to be equal.
pub(super) enum NotEqual {
    Skipped(Skip),
    /// This binary cannot use a stored state, or the version of the data.
    Halts(Fault),
    Refused(Refusal),
}

/// Why nothing was compared.
pub(super) enum Skip {
    NoCommands,
    SameBinary,
    Rollback,
    Diverged,
    /// The log does not have the commands of the record.
    OtherLog,
    FailedCommand,
    Unencodable,
}

pub(super) enum Refusal {
    UnreadableCommand(u64),
    /// At the command with this index.
    Panic(u64),
    UnreadableState,
    Edited {
        difference: Difference,
        is_upgrade: bool,
    },
}

pub(super) enum Difference {
    State,
    Responses,
}

impl From<Skip> for NotEqual {
    fn from(skip: Skip) -> Self {
        Self::Skipped(skip)
    }
}

impl From<Refusal> for NotEqual {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

impl Refusal {
    pub(super) fn into_stop(self, record: &Path) -> Stop {
        let record = record.display();
        let text = match self {
            Self::UnreadableCommand(index) => format!(
                "this binary cannot read the stored command {index}, which the previous binary has applied. {UNCHANGED}. To \
                 change the fields of a command, keep its variant as it is, append a new variant such as `AddV2`, and raise \
                 `VERSION`. On a development machine, begin with new data directories instead"
            ),
            Self::Panic(index) => format!(
                "this binary panics at the stored command {index}, which the previous binary has applied. {UNCHANGED}, and \
                 correct `apply`. Only on a development machine, delete the file {record}"
            ),
            Self::UnreadableState => format!(
                "{UNREADABLE_STATE}. {UNCHANGED}. Only on a development machine, delete the file {record}"
            ),
            Self::Edited {
                difference,
                is_upgrade,
            } => {
                let difference = match difference {
                    Difference::State => "another state",
                    Difference::Responses => "other responses",
                };
                let (cause, rule) = match is_upgrade {
                    false => ("", ""),
                    true => (
                        ", or `upgrade` does not agree with it",
                        " Until then, `apply` must give the same state as `upgrade`, so only later commands may start to count \
                         in a new field, or repair old data.",
                    ),
                };
                format!(
                    "this binary gets {difference} from the stored commands than the previous binary, so `apply` has changed or \
                     is not deterministic{cause}. {UNCHANGED}. To change `apply`, even to fix a bug, raise `VERSION`, and keep \
                     the old behavior while `context.version` is lower.{rule} If you cannot keep it, as after an update of a \
                     dependency, stop the writes, run `take-snapshot` at each node, stop all nodes, and start all with this \
                     binary. Do not start this binary with an empty data directory: it would replay the log of its peers. Only \
                     if past commands may get other results, as on a development machine, delete the file {record}"
                )
            }
        };
        Stop::store(StopKind::UnreadableData, text).with_action(Action::CorrectBinary)
    }
}

/// Says what `check-upgrade` has compared, and what it could not. `version` is that of this binary.
#[cfg(feature = "ctl")]
pub(super) fn coverage(
    outcome: Result<Equal, NotEqual>,
    record: &Path,
    version: u32,
) -> Result<Coverage, Stop> {
    let entries =
        |range: Responses| format!("the log entries {} to {}", range.after + 1, range.last);
    let mut coverage = Coverage::default();
    match outcome {
        Ok(Equal::State(range)) => coverage.checked.push(format!(
            "This binary reads {}, and gets the same state from them as the previous binary.",
            entries(range)
        )),
        Ok(Equal::Responses { range, has_state }) => {
            coverage.checked.push(format!(
                "This binary reads {}, and gives the same answers to them as the previous binary.",
                entries(range)
            ));
            coverage.unchecked.push(match has_state {
                true => "The state, because equal states look different, as when a `HashMap` is serialized as a `Vec`.",
                false => "The state, because its type has changed, and the previous binary has left only hashes of it. Run this \
                    command beside a running node, or on a copy from a node that was shut down.",
            }.into());
        }
        Err(NotEqual::Skipped(skip)) => {
            coverage.may_be_outdated = matches!(skip, Skip::OtherLog);
            let reason = match skip {
                Skip::NoCommands => "the node has recorded no command since its last snapshot",
                Skip::SameBinary => "this binary has run here last",
                Skip::Rollback => "this binary has a lower `VERSION` than the previous one",
                Skip::Diverged => "this node has diverged: use another member",
                Skip::OtherLog => "the log does not have the commands whose results are recorded",
                Skip::FailedCommand => "a command has failed here since the last snapshot",
                Skip::Unencodable => "this binary cannot encode its state",
            };
            let text = format!("The results of `apply`, because {reason}.");
            coverage.unchecked.push(text);
            return Ok(coverage);
        }
        Err(NotEqual::Halts(fault)) => return Err(halt(fault, version)),
        Err(NotEqual::Refused(refusal)) => return Err(refusal.into_stop(record)),
    }
    let rest =
        "Kinds of commands that these entries lack, and the new behavior of a higher `VERSION`.";
    coverage.unchecked.push(rest.into());
    Ok(coverage)
}

/// Describes why a node with this binary would not get through its stored data.
#[cfg(feature = "ctl")]
fn halt(fault: Fault, version: u32) -> Stop {
    let text = match fault {
        Fault::Newer(stored) => return outdated(stored, version),
        Fault::Retired(version) => engine::Stop::Retired(version),
        Fault::NoUpgrade { stored, program } => engine::Stop::NoUpgrade { stored, program },
        _ => engine::Stop::UnreadableSnapshot,
    };
    Stop::store(StopKind::UnreadableData, text.to_string())
}
