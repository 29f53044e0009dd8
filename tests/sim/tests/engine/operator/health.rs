//! Decides whether the wanted cluster is healthy, without trusting the doctor.

use raftbare_server::doctor::Health;

use super::ledger::{PLAIN, is_damaged};
use super::world::{BOARD, DISK_MS, World};

impl World {
    /// Returns what is still wrong. A machine that is no longer a member may stay down or cut off.
    pub(super) fn illness(&mut self) -> Option<String> {
        let nodes = self
            .servers()
            .filter(|it| self.is_wanted(*it))
            .filter_map(|it| Some(self.engine(it)?.replica().node()));
        let Some(leader) = nodes
            .filter(|it| it.role().is_leader())
            .max_by_key(|it| it.current_term())
        else {
            return Some("no leader".into());
        };
        let config = leader.config();
        let voter = |id| {
            self.machine_of(raftbare::NodeId::get(id))
                .filter(|it| self.is_up(*it) && config.voters.contains(&id))
        };
        let Some(mut members) = config.unique_nodes().map(voter).collect::<Option<Vec<_>>>() else {
            return Some("a member is down, or has no vote".into());
        };
        if self
            .cuts
            .iter()
            .any(|it| members.contains(&it.0) && members.contains(&it.1))
        {
            return Some("a link is broken".into());
        }
        members.retain(|it| *it != BOARD);
        let illness = members
            .iter()
            .find_map(|it| Some(format!("m{it} {}", self.illness_of(*it, members[0])?)));
        illness.or_else(|| {
            let health = self.doctor(members[0]).map(|it| it.health);
            (health != Some(Health::Healthy)).then(|| "the doctor finds a problem".into())
        })
    }

    /// Returns whether an acknowledged write is left only on a volume with a damaged snapshot. Healing is not promised then.
    pub(super) fn has_only_a_damaged_copy(&self) -> bool {
        let (damaged, sound): (Vec<_>, Vec<_>) = self.servers().partition(|it| {
            self.wanted_disk(*it)
                .is_some_and(|it| is_damaged(&it.snapshot))
        });
        !self.copies(damaged).is_subset(&self.copies(sound))
    }

    /// A binary with a bug may stay: a cluster that skips or adopts its way past each panic needs no operator.
    fn illness_of(&mut self, machine: usize, first: usize) -> Option<&'static str> {
        let requests = [
            self.begin_write(machine, PLAIN, 0),
            self.begin_read(machine),
        ];
        let serves = self.finish(&requests, 1_000) == [true; 2];
        let is_odd = |it| self.engine(it).map(|it| it.machine().is_odd);
        if !(serves && self.is_up(machine) && self.is_wanted(machine)) {
            Some("does not serve")
        } else if is_odd(machine) != is_odd(first) {
            Some("has another state")
        } else if self.machines[machine].is_starved || self.config(machine).disk_ms != DISK_MS {
            Some("is slow")
        } else {
            (!self.findings(machine).is_empty()).then_some("has a problem")
        }
    }
}
