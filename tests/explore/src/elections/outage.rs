//! [`Outage`]: a cluster in which some nodes are down for good.

use raftbare::LogPosition;

use super::elector::{Elector, is_majority};
use crate::exception::Exception;

/// Each node of the search is in one of the two lists.
#[derive(Debug, Default)]
pub(super) struct Outage<'a> {
    up: Vec<&'a Elector>,
    down: Vec<&'a Elector>,
}

impl<'a> Outage<'a> {
    /// Each choice of the nodes that are down, beginning with none.
    pub(super) fn all(members: &[&'a Elector]) -> impl Iterator<Item = Self> {
        (0..1_u32 << members.len()).map(move |down| {
            let mut outage = Self::default();
            for (place, &member) in members.iter().enumerate() {
                match down >> place & 1 {
                    0 => outage.up.push(member),
                    _ => outage.down.push(member),
                }
            }
            outage
        })
    }

    /// Returns whether the nodes that are up are a majority of the committed configuration, and of the latest configuration
    /// of each of them that has all committed entries.
    pub(super) fn leaves_majority(&self, committed: LogPosition) -> bool {
        let members = self.up.iter().chain(&self.down);
        let committed_configs = members
            .filter(|it| it.stores(committed))
            .filter_map(|it| it.log.get_position_and_config(committed.index))
            .map(|(_, config)| config);
        let complete = self.up.iter().filter(|it| it.stores(committed));
        committed_configs
            .chain(complete.map(|it| it.log.latest_config()))
            // A server that joins does not know the initial configuration.
            .filter(|config| !config.voters.is_empty())
            .all(|config| is_majority(config, &self.up))
    }

    pub(super) fn can_elect(&self) -> bool {
        candidates(&self.up).any(|it| it.can_win(&self.up))
    }

    /// Returns whether the condition of this exception holds.
    pub(super) fn meets(&self, exception: Exception) -> bool {
        let is_any_down = !self.down.is_empty();
        let mut holders = self.grant_holders_behind();
        match exception {
            Exception::WinnerNeverLeads => is_any_down && self.winner_never_leads(),
            Exception::WitnessIsAhead => self.witness_is_ahead(),
            Exception::GrantHolderIsBehind => is_any_down && holders.next().is_some(),
            Exception::OnlyServerChangesSeveralVoters => {
                !is_any_down && holders.any(|it| self.is_only_server_of_large_change(it))
            }
            // This is a condition of a step, not of a state.
            Exception::LeaderRemovesItself => false,
        }
    }

    fn winner_never_leads(&self) -> bool {
        let mut members = self.up.iter();
        members.any(|it| it.never_leads && it.can_win(&self.up))
    }

    fn witness_is_ahead(&self) -> bool {
        let mut witnesses = self.up.iter().filter(|it| it.witness.is_some());
        witnesses.any(|witness| {
            let accepts_one_of = |members| candidates(members).any(|it| witness.would_vote_for(it));
            !accepts_one_of(&self.up) && accepts_one_of(&self.down)
        })
    }

    /// The candidates with a grant that lack the vote of a server which their witness refuses. All three are up.
    fn grant_holders_behind(&self) -> impl Iterator<Item = &Elector> {
        self.up.iter().filter_map(|witness| {
            let id = witness.witness.as_ref()?.alone()?;
            let holder = candidates(&self.up).find(|it| it.id == id)?;
            let is_longer =
                |it: &Elector| !it.would_vote_for(holder) && !witness.would_vote_for(it);
            self.servers_up().any(is_longer).then_some(holder)
        })
    }

    fn is_only_server_of_large_change(&self, holder: &Elector) -> bool {
        let config = holder.log.latest_config();
        let old_servers = self
            .servers_up()
            .filter(|it| config.voters.contains(&it.id));
        let changed = config.voters.symmetric_difference(&config.new_voters);
        config.is_joint_consensus() && old_servers.eq([holder]) && changed.count() > 1
    }

    fn servers_up(&self) -> impl Iterator<Item = &Elector> {
        self.up.iter().copied().filter(|it| it.witness.is_none())
    }

    /// Says which nodes are down.
    pub(super) fn describe(&self) -> String {
        let ids: Vec<_> = self.down.iter().map(|it| it.id.to_string()).collect();
        match ids.is_empty() {
            true => "with all nodes up".to_string(),
            false => format!("with {} down", ids.join(",")),
        }
    }
}

fn candidates<'a>(members: &[&'a Elector]) -> impl Iterator<Item = &'a Elector> {
    members.iter().copied().filter(|it| it.is_candidate)
}
