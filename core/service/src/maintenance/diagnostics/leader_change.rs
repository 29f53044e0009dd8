//! [`LeaderChange`]: one change of the leader, its cause, and the sentence that names both.

use core::fmt;

use serde::{Deserialize, Serialize};

/// A leader steps down for no shorter write or silence.
pub(super) const STEP_DOWN_MS: u64 = 2_000;

/// A change of the leader. Its text is one sentence that says what happened.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LeaderChange {
    /// The new leader.
    pub leader: u64,
    /// The term of the new leader.
    pub term: u64,
    /// The former leader, if the new one knows it. Both can be the same node.
    pub former: Option<u64>,
    pub(super) former_term: u64,
    /// How long the new leader heard nothing from the former one: 0 if it kept hearing it, `None` if it cannot tell.
    pub silence_ms: Option<u64>,
    /// `None` until the former leader has reported what happened.
    pub cause: Option<Cause>,
    /// How long the cause lasted at the former leader, or 0 if it has no duration.
    pub duration_ms: u64,
}

/// The reason for a [`LeaderChange`]. Each variant describes the former leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Cause {
    /// There was none, because the cluster is new.
    Founding,
    /// It handed over, because an operator asked for that, or removed it.
    Operator,
    /// It handed over, because it was shut down.
    Shutdown,
    /// It could not apply a command, and handed over to a node that can.
    StalledState,
    /// Its process ended without a handover, and was started again.
    Crash,
    /// Its disk did not finish a write.
    Disk,
    /// Its process or its machine stood still.
    Pause,
    /// It was ready to run, but its machine had no free processor.
    Starvation,
    /// One call, such as `apply` or a read, kept its thread busy.
    Busy,
    /// It heard no majority, and the new leader did not hear it.
    LinkBothWays,
    /// It heard the others, but they did not hear it.
    LinkOutgoing,
    /// The others heard it, but it heard no majority.
    LinkIncoming,
    /// It heard no majority. The others were down or cut off.
    NoMajority,
    /// No node knows a reason, and none will.
    Unknown,
}

impl Cause {
    /// All causes, each with its label for metrics.
    pub const LABELS: &[(Self, &str)] = &[
        (Self::Founding, "founding"),
        (Self::Operator, "operator"),
        (Self::Shutdown, "shutdown"),
        (Self::StalledState, "stalled_state"),
        (Self::Crash, "crash"),
        (Self::Disk, "disk"),
        (Self::Pause, "pause"),
        (Self::Starvation, "starvation"),
        (Self::Busy, "busy"),
        (Self::LinkBothWays, "link_both_ways"),
        (Self::LinkOutgoing, "link_outgoing"),
        (Self::LinkIncoming, "link_incoming"),
        (Self::NoMajority, "no_majority"),
        (Self::Unknown, "unknown"),
    ];
}

/// The end of a term, as its leader saw it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct TermEnd {
    pub(super) term: u64,
    /// [`Cause::Unknown`]: the leader was running, and heard a majority.
    pub(super) cause: Cause,
    pub(super) duration_ms: u64,
}

impl LeaderChange {
    /// Joins the account of a node with the view of the new leader, if this change waits for that account.
    pub(super) fn complete(&mut self, node: u64, term_end: TermEnd) {
        if self.cause.is_some() || (self.former, self.former_term) != (Some(node), term_end.term) {
            return;
        }
        // Busy followers can be late with a pulse. A link that is lost both ways silences both ends about equally long.
        let is_brief = |silence_ms: u64| term_end.duration_ms < STEP_DOWN_MS.min(silence_ms / 2);
        self.cause = Some(match (term_end.cause, self.silence_ms) {
            (Cause::NoMajority, Some(0)) => Cause::LinkIncoming,
            (Cause::NoMajority, Some(ms)) if is_brief(ms) => Cause::LinkOutgoing,
            (Cause::NoMajority, Some(_)) => Cause::LinkBothWays,
            (Cause::Unknown, Some(1..)) => Cause::LinkOutgoing,
            (cause, _) => cause,
        });
        if self.cause != Some(Cause::LinkOutgoing) {
            self.duration_ms = term_end.duration_ms;
        }
    }

    /// Writes the part about the former leader, without its name.
    fn write_cause(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ms = self.duration_ms;
        let Some(cause) = self.cause else {
            return f.write_str("has not said why, so the cause is unknown so far");
        };
        match cause {
            Cause::Operator => f.write_str("handed over, because an operator asked for that"),
            Cause::Shutdown => f.write_str("handed over, because it was shut down"),
            Cause::StalledState => f.write_str("could not apply a command, and handed over"),
            Cause::Crash => f.write_str(
                "ended without a handover (a kill, a crash, or a stop of all nodes), and was started again",
            ),
            Cause::Disk => write!(f, "was writing to its disk for {ms} ms, and stepped down"),
            Cause::Pause => write!(
                f,
                "stood still for {ms} ms, because its process or its machine was paused"
            ),
            Cause::Starvation => write!(
                f,
                "waited for a processor for {ms} ms, because its machine was full"
            ),
            Cause::Busy => write!(f, "was busy for {ms} ms in a call such as `apply` or a read"),
            Cause::LinkBothWays => write!(
                f,
                "was running, but heard no majority for {ms} ms, so its link was lost in both directions"
            ),
            Cause::LinkOutgoing => f.write_str(
                "was running and heard the others, so its link was lost in the outgoing direction",
            ),
            Cause::LinkIncoming => write!(
                f,
                "could be heard, but heard no majority for {ms} ms, so its link was lost in the incoming direction"
            ),
            Cause::NoMajority => write!(f, "heard no majority for {ms} ms"),
            Cause::Founding | Cause::Unknown => {
                f.write_str("noticed nothing unusual, so the cause is unknown")
            }
        }
    }
}

impl fmt::Display for LeaderChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (leader, term) = (self.leader, self.term);
        let Some(former) = self.former else {
            let reason = match self.cause {
                Some(Cause::Founding) => "the cluster is new",
                _ => "it knows no former leader, so the cause is unknown",
            };
            return write!(f, "node {leader} leads in term {term}: {reason}");
        };
        match former == leader {
            true => write!(f, "node {leader} leads again in term {term}: ")?,
            false => write!(f, "node {leader} took over in term {term}: ")?,
        }
        if let Some(ms @ 1..) = self.silence_ms {
            write!(f, "nothing was heard from node {former} for {ms} ms; ")?;
        }
        write!(f, "node {former} ")?;
        self.write_cause(f)
    }
}
