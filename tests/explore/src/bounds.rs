//! The bounds of a search.

use std::collections::BTreeMap;
use std::fmt;

use raftbare::{LogEntry, LogPosition, NodeId, NodeOptions, StableLeadership};
use raftbare_sim::disk::{Disk, Snapshot};
use raftbare_sim::flaw::Flaw;
use raftbare_sim::random::mix;
use raftbare_sim::script::{Ids, Script, Stored, Verb};
use raftbare_sim::server::AsyncStorageFlaw;
use raftbare_sim::state::State;

use crate::budget::Budget;
use crate::exception::Exception;
use crate::witness::{WITNESSES, WitnessFlaw};

/// Which events can happen, and how often. All numbers are for the whole cluster, and at most 7.
#[derive(Debug, Clone)]
pub struct Bounds {
    /// The initial disks of the servers 1, 2, ...: see [`disks`].
    pub disks: Vec<Disk>,
    /// No timer of a follower or candidate fires in this term.
    pub max_term: u64,
    /// Timeouts. The timeout of a leader sends heartbeats.
    pub timeouts: u8,
    /// Commands that clients propose.
    pub commands: u8,
    /// Membership changes to [`target`](Self::target).
    pub changes: u8,
    /// Snapshots that servers take for log compaction.
    pub snapshots: u8,
    /// Linearizable reads.
    pub reads: u8,
    /// Crashes, each between any two actions or in the middle of a write.
    pub crashes: u8,
    /// Messages that are duplicated, and reports of an asynchronous disk that are repeated.
    pub duplicates: u8,
    /// Calls that arrive with their entries truncated.
    pub cuts: u8,
    /// Inputs that are followed by another input before all actions are executed.
    pub waits: u8,
    /// Leadership transfers that start or are aborted.
    pub transfers: u8,
    /// The voters after a membership change.
    pub target: Vec<NodeId>,
    /// The voters after a further change, once [`target`](Self::target) is reached. If empty, `target` applies again.
    pub second_target: Vec<NodeId>,
    /// The most messages that stay in flight during a step. Each choice of these messages is searched, and the others are
    /// lost. A message can stay for any number of steps. With a limit, servers crash only between steps.
    pub delayed: Option<u8>,
    /// Steps before the search, which do not count against these bounds. Needs a witness. After an opening, each timeout of
    /// a leader can also be a [stall](crate::step::Input::Stall).
    pub opening: Option<Opening>,
    /// Whether a leader with a witness can step down at any time.
    pub steps_down: bool,
    /// Whether each server can clear its witnesses and set them again, once.
    pub resets_witnesses: bool,
    /// How often each server can change its limit for the witnesses: to none, to an index from the commit index on, or to
    /// zero, with which every server keeps up.
    pub limits: u8,
    /// Whether a server can dismiss the witness, as `recover` does.
    pub recovers: bool,
    /// Whether the nodes have the option of stable leadership.
    pub is_stable: bool,
    /// The servers with [`NodeOptions::never_leads`].
    pub never_leads: Vec<NodeId>,
    /// The servers with a [`NodeOptions::campaign_delay`] of one timeout.
    pub leads_last: Vec<NodeId>,
    /// An exception that this search does not make, to show why it is needed.
    pub denied_exception: Option<Exception>,
    /// Whether storage is asynchronous. A crash then loses pending writes.
    pub has_async_storage: bool,
    /// Whether a crash can lose stored entries. This allows only one leader, because a loss between two leaders is not
    /// detected.
    pub forgets: bool,
    /// Whether node 3, and node 5 if it exists, are [witnesses](crate::witness). Their disks must be new.
    pub has_witness: bool,
    /// The deliberate bug of all servers.
    pub flaw: Option<Flaw>,
    /// The bug of all asynchronous disks.
    pub async_storage_flaw: Option<AsyncStorageFlaw>,
    /// The bug of the witness or of its leaders.
    pub witness_flaw: Option<WitnessFlaw>,
}

impl Default for Bounds {
    /// Three new servers, without any events.
    fn default() -> Self {
        Self {
            disks: disks("restart 1,2,3 t0 vote - snapshot {1,2,3} log 0/0[]").unwrap_or_default(),
            max_term: 3,
            timeouts: 0,
            commands: 0,
            changes: 0,
            snapshots: 0,
            reads: 0,
            crashes: 0,
            duplicates: 0,
            cuts: 0,
            waits: 0,
            transfers: 0,
            target: Vec::new(),
            second_target: Vec::new(),
            delayed: None,
            opening: None,
            steps_down: false,
            resets_witnesses: false,
            limits: 0,
            recovers: false,
            is_stable: false,
            never_leads: Vec::new(),
            leads_last: Vec::new(),
            denied_exception: None,
            has_async_storage: false,
            forgets: false,
            has_witness: false,
            flaw: None,
            async_storage_flaw: None,
            witness_flaw: None,
        }
    }
}

impl Bounds {
    /// The maximum number of servers.
    pub const MAX_SERVERS: usize = 5;

    /// The limits, in the order of [`Trouble`](crate::budget::Trouble).
    pub(crate) const fn counts(&self) -> [u8; 10] {
        [
            self.timeouts,
            self.commands,
            self.changes,
            self.snapshots,
            self.reads,
            self.crashes,
            self.duplicates,
            self.cuts,
            self.waits,
            self.transfers,
        ]
    }

    /// The options that all servers have in common.
    #[must_use]
    pub fn node_options(&self) -> NodeOptions {
        let mut options = NodeOptions::default();
        // The smallest number of silent timeouts, so that a leader steps down within the bounds.
        options.stable_leadership = self
            .is_stable
            .then_some(StableLeadership { silent_timeouts: 2 });
        if self.transfers > 0 {
            options.transfer_timeouts = 2;
        }
        options.asynchronous_storage = self.has_async_storage;
        // A server with a deliberate bug can lose stored entries.
        options.refuses_lost_tail = self.flaw.is_none() && self.async_storage_flaw.is_none();
        options
    }

    /// The options that this server gets at each start.
    pub(crate) fn options_of(&self, id: NodeId) -> NodeOptions {
        let mut options = self.node_options();
        options.never_leads = self.never_leads.contains(&id);
        options.campaign_delay = u8::from(self.leads_last.contains(&id));
        options
    }

    /// Whether the search has a deliberate bug.
    pub(crate) fn has_flaw(&self) -> bool {
        self.flaw.is_some() || self.async_storage_flaw.is_some() || self.witness_flaw.is_some()
    }

    /// Whether the search makes this exception.
    pub(crate) fn allows(&self, exception: Exception) -> bool {
        self.denied_exception != Some(exception)
    }

    /// Two new servers and a witness, and the further nodes for a change to each of at most two `targets` in turn.
    #[must_use]
    pub fn with_witness(targets: &[&[u64]]) -> Self {
        let ids = |at: usize| {
            targets
                .get(at)
                .into_iter()
                .copied()
                .flatten()
                .copied()
                .map(NodeId::new)
                .collect()
        };
        let mut bounds = Self {
            has_witness: true,
            changes: targets.len() as u8,
            target: ids(0),
            second_target: ids(1),
            ..Self::default()
        };
        let count = targets
            .concat()
            .into_iter()
            .fold(3, u64::max)
            .min(Self::MAX_SERVERS as u64);
        bounds.disks.resize(count as usize, Disk::default());
        bounds
    }

    /// Whether the search checks that a server which has kept up can take over.
    pub(crate) fn checks_takeover(&self) -> bool {
        self.has_witness && self.opening.is_none() && self.disks.len() == 3
    }

    /// The kind of crashes.
    #[must_use]
    pub(crate) const fn crash(&self) -> Crash {
        match (self.crashes, self.forgets) {
            (0, _) => Crash::Never,
            (_, false) => Crash::LosesMemory,
            (_, true) => Crash::LosesEntries,
        }
    }
}

impl fmt::Display for Bounds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let exists = |id: &&NodeId| self.has_witness && id.get() <= self.disks.len() as u64;
        let witnesses = WITNESSES.iter().filter(exists).count();
        write!(
            f,
            "{} servers, terms up to {}",
            self.disks.len() - witnesses,
            self.max_term
        )?;
        for (count, what) in self.counts().into_iter().zip(Budget::NAMES) {
            if count > 0 {
                write!(f, ", {count} {what}")?;
            }
        }
        for target in [&self.target, &self.second_target] {
            if self.changes > 0 && !target.is_empty() {
                let target: Vec<_> = target.iter().map(NodeId::to_string).collect();
                write!(f, " (to {})", target.join(","))?;
            }
        }
        if self.limits > 0 {
            write!(f, ", {} limits", self.limits)?;
        }
        if let Some(count) = self.delayed {
            write!(f, ", {count} delayed messages")?;
        }
        if let Some(opening) = self.opening {
            write!(f, ", opening {opening:?}")?;
        }
        for id in &self.never_leads {
            write!(f, ", {id} never leads")?;
        }
        for id in &self.leads_last {
            write!(f, ", {id} leads last")?;
        }
        if let Some(exception) = self.denied_exception {
            write!(f, ", without the exception {exception:?}")?;
        }
        let switches = [
            (witnesses == 1, "a witness"),
            (witnesses == 2, "two witnesses"),
            (self.steps_down, "leaders that step down"),
            (self.resets_witnesses, "witnesses that are set again"),
            (self.recovers, "recover"),
            (self.is_stable, "stable leadership"),
            (self.has_async_storage, "asynchronous storage"),
            (self.forgets, "lost data"),
        ];
        let on = switches.iter().filter(|it| it.0);
        on.into_iter()
            .try_for_each(|(_, what)| write!(f, ", {what}"))
    }
}

/// The state in which a search with a witness starts. Each opening continues the previous one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Opening {
    /// Server 1 leads term 1, and both servers have its first entry.
    Leader,
    /// Server 2 has missed a command, and the witness has stored its position.
    Position,
    /// Server 2 has missed another command, and the witness has stored a grant.
    Grant,
}

/// The effect of a crash.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Crash {
    /// Servers do not crash.
    Never,
    /// Data that is not durable is lost.
    LosesMemory,
    /// The last entries on the disk can be lost, too.
    LosesEntries,
}

/// Parses the initial disks from a script of the simulator, with lines `restart IDS tTERM vote VOTE LOG` and `start IDS`.
///
/// # Errors
///
/// If the script has any other line, or the node IDs are not 1, 2, ...
pub fn disks(script: &str) -> Result<Vec<Disk>, String> {
    let script = Script::parse(script).map_err(|error| error.to_string())?;
    let mut disks = BTreeMap::new();
    for line in script.lines() {
        let (ids, disk) = match &line.verb {
            Some(Verb::Start(Ids::These(ids))) => (ids, Disk::default()),
            Some(Verb::Restart(Ids::These(ids), Some(stored))) => (ids, disk_of(stored)),
            None => continue,
            Some(_) => {
                return Err(format!(
                    "`{}` is not a `start` or `restart` line",
                    line.text
                ));
            }
        };
        for id in ids {
            if disks.insert(id.get(), disk.clone()).is_some() {
                return Err(format!("`{}`: node {id} is listed twice", line.text));
            }
        }
    }
    if !disks.keys().copied().eq(1..=disks.len() as u64) {
        return Err("the node IDs must be 1, 2, ... without gaps".to_string());
    }
    Ok(disks.into_values().collect())
}

fn disk_of(stored: &Stored) -> Disk {
    let position = stored.log.snapshot_position();
    let snapshot = Snapshot {
        position,
        config: stored.log.snapshot_config().clone(),
        // The state after entries that are not commands.
        state: State {
            applied: position.index,
            digest: 0,
        },
    };
    let mut disk = Disk {
        current_term: stored.term,
        voted_for: stored.voted_for,
        snapshot,
        entries: stored.log.entries().clone(),
        ..Disk::default()
    };
    for (position, entry) in stored.log.entries().iter_with_positions() {
        if entry == LogEntry::Command {
            disk.commands.insert(position, command_at(position));
        }
    }
    disk
}

/// Returns the command of the entry at this position. Each position has a different command.
#[must_use]
pub fn command_at(position: LogPosition) -> u64 {
    mix(position.term.get() ^ mix(position.index.get()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_start_is_read_as_the_simulator_reads_it() {
        let text = "# two that were there, and a new one\n\
                    restart 1,2 t2 vote 1 snapshot {1,2} log 1/1[cmd term(2)]\nstart 3\n";
        let disks = disks(text).unwrap();
        assert_eq!(disks.len(), 3);
        assert_eq!(disks[0], disks[1]);
        assert_eq!(
            disks[0].log().to_string(),
            "snapshot {1,2} log 1/1[cmd term(2)]"
        );
        assert_eq!(disks[2], Disk::default());
        for wrong in [
            "start 2",
            "start *",
            "start 1,1",
            "timeout 1",
            "restart 1",
            "fly",
        ] {
            assert!(super::disks(wrong).is_err(), "{wrong}");
        }
    }
}
