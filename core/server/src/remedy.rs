//! [`Remedy`]: what an operator must do, as data. Its sentence and its command are derived from it.

// This module imports no other module of the crate.

use std::fmt;

use serde::{Deserialize, Serialize};

/// What an operator must do about a problem, or about a node that has stopped.
///
/// `Display` writes an instruction in lower case. In JSON, a remedy is `{"action": "install_version", "version": 3, "node": 2}`.
/// If a remedy is impossible, for example because the machine is gone, run `raftbare-ctl doctor`.
///
/// ```
/// use raftbare_server::remedy::Action;
///
/// let remedy = Action::Transfer.at(2);
/// assert_eq!(remedy.to_string(), "transfer the leadership to node 2");
/// assert_eq!(remedy.command().as_deref(), Some("transfer 2"));
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
#[doc(alias("Advice", "Fix"))]
pub struct Remedy {
    /// What to do.
    #[serde(flatten)]
    pub action: Action,
    /// The node ID of the node to act on. `None` means the node that gives the remedy.
    pub node: Option<u64>,
}

/// The kind of a [`Remedy`]. No action deletes data.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(tag = "action", rename_all = "snake_case")]
#[non_exhaustive]
pub enum Action {
    /// Do nothing: the problem ends by itself.
    Wait,
    /// Run `raftbare-ctl doctor` at a running node, because the safe step depends on the other nodes.
    RunDoctor,
    /// Start the node with its data directory, or resume it if it is paused.
    Start,
    /// Stop the process, and start it with the same data directory.
    Restart,
    /// Stop the node, and keep its data directory.
    Stop,
    /// Free space on the node's disk, then start the node if it has stopped.
    FreeDiskSpace,
    /// Repair a disk that is slow or failing.
    CheckDisk,
    /// Restart the node's machine, because its page cache may hold data that the disk lacks.
    RestartMachine,
    /// Repair the node's network, firewall or address.
    CheckNetwork,
    /// Give the node more processor time, memory or bandwidth, or less work.
    ReduceLoad,
    /// Correct the setting, permission or limit that the message names.
    CorrectSettings,
    /// Give the node its own, complete data directory.
    MountVolume,
    /// Restart the node with a binary of at least this [version](crate::StateMachine::VERSION).
    InstallVersion {
        /// The version.
        version: u32,
    },
    /// Restart the node with a corrected binary, or with the previous one if that has the finalized version.
    CorrectBinary,
    /// Restart all servers, one at a time, with the same corrected binary.
    CorrectAllBinaries,
    /// Finalize an upgrade that is held.
    FinalizeUpgrade,
    /// Write a backup at the node.
    Backup,
    /// Transfer the leadership to the node.
    Transfer,
    /// Remove the node from the cluster.
    Remove,
    /// [`Remove`](Self::Remove) the node, then let it [`Rejoin`](Self::Rejoin).
    Replace,
    /// Move the node's data directory aside, and start the node empty, so that it joins with a new node ID.
    Rejoin,
    /// Move the node's SQLite files aside, and start the node, so that it copies the database of a member.
    ReplaceDatabase,
    /// Give the node the state of the majority.
    Resync,
    /// Drop a command on all nodes. This [can lose data](Remedy::can_lose_data).
    Skip {
        /// The log index of the command.
        index: u64,
    },
    /// Make the node the only member. This [can lose data](Remedy::can_lose_data).
    Recover,
    /// Create a new cluster from a backup. This [can lose data](Remedy::can_lose_data).
    Restore,
    /// Replace the TLS file that the message names, or set the node's clock. The node reads the new file without a restart.
    RenewCertificate,
    /// Take the address of a node that is not a member off the peer lists.
    Unlist,
    /// Create a new, empty cluster of the running nodes. That does nothing unless all of them answer, and none has data.
    Init,
    /// Let a node that counts as diverged serve its state again. This [can lose data](Remedy::can_lose_data).
    KeepState,
}

impl Action {
    /// Returns the remedy that applies this action to the node with this ID.
    #[must_use]
    pub const fn at(self, node: u64) -> Remedy {
        let (action, node) = (self, Some(node));
        Remedy { action, node }
    }

    /// Returns the remedy that applies this action to the node that gives it.
    #[must_use]
    pub const fn here(self) -> Remedy {
        let (action, node) = (self, None);
        Remedy { action, node }
    }
}

impl Remedy {
    /// Returns whether this remedy can give up acknowledged writes.
    #[must_use]
    pub fn can_lose_data(&self) -> bool {
        matches!(
            self.action,
            Action::Skip { .. } | Action::Recover | Action::Restore | Action::KeepState
        )
    }

    /// Returns the subcommand of `raftbare-ctl` with its arguments, if the remedy has one. Add `--data-dir`, unless
    /// `RAFTBARE_DATA_DIR` is set.
    ///
    /// It never includes `--accept-data-loss`. Without that flag, a command only shows what it would give up.
    #[must_use]
    pub fn command(&self) -> Option<String> {
        Some(match self.action {
            Action::RunDoctor => "doctor".into(),
            Action::FinalizeUpgrade => "finalize-upgrade".into(),
            Action::Backup => "backup BACKUP_FILE".into(),
            Action::Transfer => format!("transfer {}", self.node?),
            Action::Remove | Action::Replace => format!("remove {}", self.node?),
            Action::Resync => format!("resync {}", self.node?),
            Action::KeepState => format!("resync {0} --from {0}", self.node?),
            Action::Skip { index } => format!("skip {index}"),
            Action::Init => "init".into(),
            Action::Recover => "recover".into(),
            Action::Restore => "restore BACKUP_FILE".into(),
            _ => return None,
        })
    }

    /// Returns `fact`, followed by this remedy as a sentence with its command.
    pub(crate) fn after(&self, fact: impl fmt::Display) -> String {
        let mut sentence = self.to_string();
        sentence[..1].make_ascii_uppercase();
        match self.command() {
            Some(command) => format!("{fact}. {sentence}: `raftbare-ctl {command}`"),
            None if matches!(self.action, Action::Start | Action::MountVolume) => {
                format!("{fact}. {sentence}. Otherwise, run `raftbare-ctl doctor`")
            }
            None => format!("{fact}. {sentence}"),
        }
    }
}

impl fmt::Display for Remedy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let node = self.node.map(|id| format!("node {id}"));
        f.write_str(&self.action.sentence(node.as_deref().unwrap_or("this node")))
    }
}

impl Action {
    /// Returns the instruction for the node with this name.
    pub(crate) fn sentence(self, node: &str) -> String {
        let template = match self {
            Self::Wait => "wait, and check again in a minute",
            Self::RunDoctor => "keep all data directories, and run the doctor at a running node",
            Self::Start => "start NODE if it is down, or resume it if it is paused",
            Self::Restart => "restart NODE",
            Self::Stop => "stop NODE, and keep its data directory",
            Self::FreeDiskSpace => "free some space, then start NODE again if it has stopped",
            Self::CheckDisk => "check the disk of NODE for faults and for other load",
            Self::RestartMachine => "restart the machine before you start NODE again",
            Self::CheckNetwork => "check the network, the firewall and the address of NODE",
            Self::ReduceLoad => "give NODE more resources, or less work",
            Self::RenewCertificate => {
                "renew or correct the TLS files of NODE, or set its clock if that is wrong. Neither needs a restart"
            }
            Self::CorrectSettings => "correct the settings of NODE, then start it again",
            Self::MountVolume => {
                "mount the volume of NODE, or correct the path of its data directory, then start it again"
            }
            Self::InstallVersion { version } => {
                &format!("install version {version} or newer on NODE")
            }
            Self::CorrectBinary => {
                "install a corrected binary on NODE, or the previous one if it has the finalized version"
            }
            Self::CorrectAllBinaries => "install the same corrected binary on all servers",
            Self::FinalizeUpgrade => "finalize the upgrade, which rules out a rollback",
            Self::Backup => "keep NODE running, and take a backup there",
            Self::Transfer => "transfer the leadership to NODE",
            Self::Init => "create an empty cluster",
            Self::Remove => "remove NODE",
            Self::Unlist => {
                "take NODE off the peer list of each member, which reads its list at its next restart"
            }
            Self::Replace => {
                "remove NODE, then move its data directory aside, and start it as a new member. Without `--peers`, give it a new node ID"
            }
            Self::Rejoin => {
                "stop NODE, move its data directory aside, and start it as a new member. Without `--peers`, give it a new node ID"
            }
            Self::ReplaceDatabase => {
                "stop NODE, move its files `state.sqlite*` aside, and start it again, so that it copies a member's database"
            }
            Self::Resync => {
                "copy the data directories, and find the cause: the majority can be wrong, after a rolled-back or copied disk or a \
                 faulty binary. If the majority is right, correct the cause, and resynchronize NODE from it"
            }
            Self::Skip { index } => {
                &format!("skip command {index}, which drops it even if it was acknowledged")
            }
            Self::KeepState => "let NODE serve its state again, although its answers can be wrong",
            Self::Recover => {
                "stop all servers, and recover NODE, which gives up the writes that it lacks"
            }
            Self::Restore => {
                "restore a backup into a new data directory of one node, which gives up all later writes"
            }
        };
        template.replace("NODE", node)
    }
}
