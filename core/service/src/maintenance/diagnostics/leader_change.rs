//! [`LeaderChange`]: a leader change with its cause, and the sentence that describes both.

use core::fmt;

use serde::{Deserialize, Serialize};

/// A shorter write or silence never makes a leader step down.
pub(super) const STEP_DOWN_MS: u64 = 2_000;

/// A leader change. `Display` describes it in one sentence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LeaderChange {
    /// The new leader.
    pub leader: u64,
    /// The term of the new leader.
    pub term: u64,
    /// The former leader, if the new leader knows it. Both can be the same node.
    pub former: Option<u64>,
    pub(super) former_term: u64,
    /// How long the new leader heard nothing from the former leader: 0 if there was no gap, `None` if the new leader
    /// cannot tell.
    pub silence_ms: Option<u64>,
    /// The cause. `None` until the former leader has reported what happened.
    pub cause: Option<Cause>,
    /// How long the cause lasted on the former leader, or 0 if the cause has no duration.
    pub duration_ms: u64,
}

/// The cause of a [`LeaderChange`].
///
/// Until the former leader has reported, a change counts in the gauge `raftbare_unexplained_leader_changes`. Then it counts in
/// `raftbare_leader_changes_total`, with one of these labels:
///
/// | `cause` | The former leader |
/// |---|---|
/// | `operator`, `shutdown` | handed over for `transfer_leadership`, `remove_node`, a divergence or invalid TLS files, or for `shutdown` |
/// | `stalled_state` | handed over at a poison command |
/// | `crash` | exited without a handover, or together with all other nodes |
/// | `disk` | waited 3 s for one write. A leader with a slow disk below that limit stays |
/// | `pause` | was paused by a signal, a debugger, swapping or a hypervisor |
/// | `starvation` | got no CPU. Only Linux distinguishes this from `pause` |
/// | `busy` | was blocked in one call, such as `apply`, a read, or a write to a full log pipe |
/// | `link_both_ways`, `link_outgoing`, `link_incoming` | was running, but lost its link |
/// | `no_majority` | heard no majority, and the new leader does not know why |
/// | `founding` | does not exist, because the cluster is new, restored or recovered |
/// | `unknown` | noticed nothing, was not back within eight more changes, or sends no reports |
///
/// A paused virtual machine often stops its clock, and notices no pause. So the former leader compares its clock with those of
/// its peers, and a lost outgoing link is named only if no time is missing. From 2 s of missing time, the cause is `pause`. With
/// less, the cause is `unknown`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum Cause {
    /// There was no former leader, because the cluster was just bootstrapped.
    #[doc(alias("Bootstrap"))]
    Founding,
    /// An operator transferred the leadership, or removed the leader.
    Operator,
    /// The leader transferred its leadership during a graceful shutdown.
    Shutdown,
    /// The leader could not apply a command, and transferred its leadership to a node that can.
    StalledState,
    /// The leader's process ended without a transfer, and was restarted.
    Crash,
    /// The leader's disk did not finish a write.
    Disk,
    /// The leader's process or machine was paused.
    Pause,
    /// The leader was runnable, but its machine had no free CPU.
    Starvation,
    /// One call, such as `apply` or a read, blocked the leader's thread.
    Busy,
    /// The leader heard no majority, and the new leader did not hear the leader.
    LinkBothWays,
    /// The leader heard the other nodes, but they did not hear the leader.
    LinkOutgoing,
    /// The other nodes heard the leader, but the leader heard no majority.
    LinkIncoming,
    /// The leader heard no majority, because the other nodes were down or partitioned.
    NoMajority,
    /// No node knows the cause, and no further report is expected.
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
    /// The cause is [`Cause::Unknown`] if the leader was running and heard a majority.
    pub(super) cause: Cause,
    pub(super) duration_ms: u64,
    /// This field travels at the end of the health report.
    #[serde(skip)]
    pub(super) clock: ClockCheck,
}

/// Whether the former leader's clock kept running at the end of its term. If not, it may have been paused without noticing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum ClockCheck {
    #[default]
    Unknown,
    /// The former leader waits for the clock of a peer.
    Pending,
    Ran,
}

impl LeaderChange {
    /// Derives the cause from the former leader's view and the new leader's view. Does nothing if the cause is known,
    /// or `term_end` is about another node or term.
    pub(super) fn complete(&mut self, node: u64, term_end: TermEnd) {
        if self.cause.is_some() || (self.former, self.former_term) != (Some(node), term_end.term) {
            return;
        }
        // Busy followers can be late with a report. A link that is lost both ways silences both ends for about the same
        // time.
        let is_brief = |silence_ms: u64| term_end.duration_ms < STEP_DOWN_MS.min(silence_ms / 2);
        let is_pending = term_end.clock == ClockCheck::Pending;
        let has_run = term_end.clock == ClockCheck::Ran;
        self.cause = Some(match (term_end.cause, self.silence_ms) {
            (Cause::NoMajority, Some(0)) => Cause::LinkIncoming,
            (Cause::NoMajority | Cause::Unknown, _) if is_pending => return,
            (Cause::NoMajority | Cause::Unknown, Some(_)) if !has_run => Cause::Unknown,
            (Cause::NoMajority, Some(ms)) if is_brief(ms) => Cause::LinkOutgoing,
            (Cause::NoMajority, Some(_)) => Cause::LinkBothWays,
            (Cause::Unknown, Some(1..)) => Cause::LinkOutgoing,
            (cause, _) => cause,
        });
        if !matches!(self.cause, Some(Cause::LinkOutgoing | Cause::Unknown)) {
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
                "waited for a CPU for {ms} ms, because its machine was overloaded"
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
                f.write_str("noticed nothing that explains it, so the cause is unknown")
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
