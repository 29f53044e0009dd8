//! [`Diagnosis`]: the output of the doctor.

use std::fmt;

use serde::Serialize;

use super::Health;
use crate::cluster::problem_table::Kind;
use crate::{Action, Finding, Remedy};

/// What is wrong, and what to do.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Diagnosis {
    /// Whether the cluster serves.
    pub health: Health,
    /// What is wrong, without the symptoms that follow from it.
    pub causes: Vec<Cause>,
    /// The addresses of each cluster, if there are several.
    pub clusters: Vec<Vec<String>>,
    /// The steps, in a safe order.
    pub steps: Vec<Step>,
}

/// Something that is wrong.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Cause {
    /// The kind of a problem, or a kind that only the doctor finds.
    pub kind: String,
    /// The node ID of the node that it concerns.
    pub node: Option<u64>,
    /// The description.
    pub fact: String,
}

/// Something to do.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Step {
    /// The action, and the node ID if the node has one.
    pub remedy: Remedy,
    /// The address of the machine to act on, or empty.
    pub address: String,
    /// The address of the node at which the command of the remedy must run.
    pub run_at: Option<String>,
    /// What the operator must know to be true.
    pub only_if: Option<Condition>,
    /// Whether a recovery must do without dismissing the witness.
    pub without_witness: bool,
    /// What to do instead. Each has a condition.
    pub alternatives: Vec<Step>,
}

/// Something that only a person can know.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Condition {
    /// The node is running, although it does not answer.
    Running,
    /// Even the slowest command would have finished by now.
    Overdue,
    /// The step is impossible for good.
    Lost,
    /// The step has not helped.
    Persists,
    /// No missing member can be brought back.
    MajorityLost,
    /// No volume with usable data is left.
    AllLost,
    /// No server with an intact database can be brought back.
    NoneIntact,
    /// Only the data directory of a removed server is still usable.
    OnlyRemoved,
    /// The node's log shows a recent panic.
    HasPanicked,
    /// No binary can apply the command.
    NoCorrectBinary,
    /// The node runs without its volume.
    VolumeMissing,
    /// These nodes have never had a cluster.
    NewCluster,
    /// The cluster to which a witness belongs is gone.
    Retired,
    /// A listed peer was removed on purpose, or has moved.
    Decommissioned,
    /// A listed peer is meant to be a member, and has not moved. After a move, it would be an older copy.
    Needed,
    /// A listed peer is meant to be a member, but the cluster refuses its data directory.
    Refused,
    /// Of states that differ, this node's is wrong.
    WrongState,
    /// Of states that differ, this node's is right.
    RightState,
    /// Of two processes with one node ID, the operator knows which has the older data.
    KnowsOlderCopy,
    /// The operator continues with another cluster.
    Unwanted {
        /// An index into [`Diagnosis::clusters`].
        cluster: usize,
    },
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Running => "it is running",
            Self::Overdue => "even your slowest command should have finished by now",
            Self::Lost => "its machine or its data is lost for good",
            Self::Persists => "that does not help",
            Self::MajorityLost => {
                "you have checked on their own machines that all missing members are lost for good"
            }
            Self::AllLost => "no volume with usable data is left",
            Self::NoneIntact => "no server with an intact database can be brought back",
            Self::OnlyRemoved => {
                "no member has usable data, but a removed server has, and that is newer than your backups"
            }
            Self::HasPanicked => "its log shows a recent panic",
            Self::NoCorrectBinary => "no binary can complete the command",
            Self::VolumeMissing => "the node has started without its volume",
            Self::NewCluster => "these nodes have never had any data",
            Self::Retired => "the cluster of that witness is gone for good, as after a restore",
            Self::Decommissioned => "you have removed it for good, or moved it to another address",
            Self::Needed => "it is meant to be a member, and no copy of its data directory runs at another address",
            Self::Refused => "it is meant to be a member, but exits because it was removed",
            Self::WrongState => "its backup shows the wrong state",
            Self::RightState => "its backup shows the right state",
            Self::KnowsOlderCopy => {
                "you know which copy is the older one, such as the old machine of a move, then on that machine only"
            }
            Self::Unwanted { cluster } => return write!(f, "you give up cluster {}", cluster + 1),
        })
    }
}

impl Step {
    pub(super) fn new(remedy: Remedy, address: &str) -> Self {
        Self {
            remedy,
            address: address.to_owned(),
            run_at: remedy.command().map(|_| address.to_owned()),
            only_if: None,
            without_witness: false,
            alternatives: Vec::new(),
        }
    }

    pub(super) fn wait() -> Self {
        Self::new(Action::Wait.here(), "")
    }

    /// The step for a node that does not answer. From outside, a stopped process and a lost link look the same.
    pub(super) fn start(node: Option<u64>, address: &str) -> Self {
        let step = |action| Self::new(Remedy { action, node }, address);
        step(Action::Start).or(Condition::Running, step(Action::CheckNetwork))
    }

    /// Returns whether this step and its alternatives have a condition wherever they can lose writes.
    pub(super) fn guards_data_loss(&self) -> bool {
        (self.only_if.is_some() || !self.remedy.can_lose_data())
            && self.alternatives.iter().all(Self::guards_data_loss)
    }

    /// Sets the node at which the command must run. A step without a command stays as it is.
    pub(super) fn run_at(mut self, address: &str) -> Self {
        self.run_at = self.run_at.map(|_| address.to_owned());
        self
    }

    pub(super) fn only_if(mut self, condition: Condition) -> Self {
        self.only_if = Some(condition);
        self
    }

    /// Adds an alternative, if there is one.
    pub(super) fn or(mut self, condition: Condition, alternative: impl Into<Option<Self>>) -> Self {
        self.alternatives
            .extend(alternative.into().map(|it| it.only_if(condition)));
        self
    }
}

impl Diagnosis {
    pub(super) fn cause(&mut self, kind: Kind, node: Option<u64>, fact: impl Into<String>) {
        self.add_cause(kind.label(), node, fact.into());
    }

    /// Adds a problem that a node reports. It keeps its label, even if only a newer release has that label.
    pub(super) fn reported_cause(&mut self, problem: &Finding, node: Option<u64>, fact: String) {
        self.add_cause(&problem.kind, node, fact);
    }

    fn add_cause(&mut self, label: &str, node: Option<u64>, fact: String) {
        let kind = label.to_owned();
        let cause = Cause { kind, node, fact };
        if !self.causes.contains(&cause) {
            self.causes.push(cause);
        }
    }

    pub(super) fn step(&mut self, step: impl Into<Option<Step>>) {
        let Some(mut step) = step.into().filter(|it| !self.steps.contains(it)) else {
            return;
        };
        // Each restore begins a cluster of its own, so only one step may offer that.
        let is_restore = |it: &Step| it.remedy.action == Action::Restore;
        if self
            .steps
            .iter()
            .any(|it| it.alternatives.iter().any(is_restore))
        {
            step.alternatives.retain(|it| !is_restore(it));
        }
        if !self.steps.contains(&step) {
            self.steps.push(step);
        }
    }

    /// Orders the steps: save data, repair in place, bring nodes back, and only then take nodes down or out.
    pub(super) fn sort(&mut self) {
        self.steps.sort_by_key(|step| match step.remedy.action {
            Action::Backup => 0,
            Action::Stop | Action::CheckDisk | Action::CheckNetwork | Action::ReduceLoad => 1,
            Action::Start | Action::MountVolume | Action::RenewCertificate | Action::Unlist => 2,
            Action::Transfer => 4,
            Action::Remove
            | Action::Replace
            | Action::Rejoin
            | Action::ReplaceDatabase
            | Action::Resync => 5,
            Action::FinalizeUpgrade | Action::Wait | Action::RunDoctor => 6,
            _ => 3,
        });
    }
}
