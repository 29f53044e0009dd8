//! Memoized operations on inboxes, histories, pairs of servers, and elections.

use raftbare_sim::checker::Violation;

use super::moves::number_from;
use super::{Explorer, Row};
use crate::bounds::Bounds;
use crate::step::{Local, is_dead};
use crate::witness::Voter;
use crate::{elections, properties};

impl Explorer {
    /// Returns the inbox with one more message.
    pub(super) fn with(&mut self, inbox: u32, payload: u32) -> u32 {
        if let Some(&known) = self.memo.with.get(&(inbox, payload)) {
            return known;
        }
        let mut messages = self.inboxes[inbox as usize].to_vec();
        if let Err(place) = messages.binary_search(&payload) {
            messages.insert(place, payload);
        }
        let number = self.number_of_inbox(messages);
        self.memo.with.insert((inbox, payload), number);
        number
    }

    /// Returns the inbox without this message.
    pub(super) fn without(&mut self, inbox: u32, payload: u32) -> u32 {
        if let Some(&known) = self.memo.without.get(&(inbox, payload)) {
            return known;
        }
        let mut messages = self.inboxes[inbox as usize].to_vec();
        messages.retain(|&it| it != payload);
        let number = self.number_of_inbox(messages);
        self.memo.without.insert((inbox, payload), number);
        number
    }

    /// Returns the messages of the inbox that can still affect this local state or its successors.
    pub(super) fn alive(&mut self, local: u32, inbox: u32) -> u32 {
        if let Some(&known) = self.memo.alive.get(&(local, inbox)) {
            return known;
        }
        let state = &self.locals[local as usize];
        let mut messages = self.inboxes[inbox as usize].to_vec();
        messages.retain(|&it| {
            let payload = &self.payloads[it as usize];
            !is_dead(&state.server, payload) && !state.is_past(payload)
        });
        let number = self.number_of_inbox(messages);
        self.memo.alive.insert((local, inbox), number);
        number
    }

    fn number_of_inbox(&mut self, messages: Vec<u32>) -> u32 {
        number_from(self.inboxes.insert_full(messages.into()).0)
    }

    /// Adds the new state `local` of the server at `place` to the history, and checks that state against the other servers.
    pub(super) fn observe(
        &mut self,
        row: &mut Row,
        place: usize,
        local: u32,
    ) -> Result<(), Violation> {
        let at = self.width() - 2;
        let before = row[at];
        row[at] = self.history_with(before, local)?;
        if row[at] != before && !self.bounds.forgets {
            self.check_committed(row, before, local)?;
        }
        for other in (0..self.bounds.disks.len()).filter(|&other| other != place) {
            if row[at] != before {
                // Existing leaders must also have the newly committed entries.
                row[at] = self.history_with(row[at], row[2 * other])?;
            }
            self.check_pair(local, row[2 * other])?;
        }
        match self.bounds.forgets {
            true => Ok(()),
            false => self.check_elections(row),
        }
    }

    /// Checks the elections that could follow this state.
    fn check_elections(&mut self, row: &Row) -> Result<(), Violation> {
        let (count, history) = (self.bounds.disks.len(), row[self.width() - 2]);
        let mut key = [history; Bounds::MAX_SERVERS + 1];
        for place in 0..count {
            key[place] = self.memo.facts[row[2 * place] as usize].elector;
        }
        if !self.memo.elections.contains(&key) {
            let members = key[..count].iter();
            let members: Vec<_> = members
                .map(|&it| &self.memo.electors[it as usize])
                .collect();
            let committed = self.histories[history as usize].last_committed();
            elections::check(&self.bounds, &members, committed)?;
            self.memo.elections.insert(key);
        }
        Ok(())
    }

    fn history_with(&mut self, history: u32, local: u32) -> Result<u32, Violation> {
        if let Some(&known) = self.memo.histories.get(&(history, local)) {
            return Ok(known);
        }
        let server = &self.locals[local as usize].server;
        let next = self.histories[history as usize].observe(server)?;
        let number = number_from(self.histories.insert_full(next).0);
        self.memo.histories.insert((history, local), number);
        Ok(number)
    }

    /// Checks the entries that `local` is the first to commit, if there are any.
    fn check_committed(&mut self, row: &mut Row, before: u32, local: u32) -> Result<(), Violation> {
        let index = |history: u32| self.histories[history as usize].commit_index();
        let newest = index(row[self.width() - 2]);
        if newest == index(before) {
            return Ok(());
        }
        let locals = row[..self.width() - 2].iter().step_by(2);
        let node = self.locals[local as usize].node();
        // If the position of a witness is from an earlier term, the log that it represents is unknown.
        let is_stale = |it: &Voter| it.position().term < node.current_term();
        let locals = locals.map(|&local| &self.locals[local as usize]);
        // A witness with a grant represents the disk of the leader that has the grant.
        let disk_of = |local| {
            let alone = Local::voter(local).and_then(Voter::alone);
            let leader = locals.clone().find(|it| Some(it.server.id) == alone);
            &leader.unwrap_or(local).server.disk
        };
        let current = locals
            .clone()
            .filter(|local| !local.voter().is_some_and(is_stale));
        let disks = current.clone().map(|it| (it.server.id, disk_of(it)));
        properties::committed_is_stored(node, newest, &disks.collect())?;
        if self.bounds.has_witness {
            let disks = current.map(|it| (it.server.id, &it.server.disk));
            let is_under_grant =
                properties::committed_is_stored(node, newest, &disks.collect()).is_err();
            self.record_commit(row, local, newest, is_under_grant);
        }
        Ok(())
    }

    fn check_pair(&mut self, one: u32, other: u32) -> Result<(), Violation> {
        let pair = (one.min(other), one.max(other));
        if !self.memo.checked_pairs.contains(&pair) {
            let [one, other] = [one, other].map(|local| &self.locals[local as usize]);
            if one.voter().is_none() && other.voter().is_none() {
                properties::log_matching(&one.server, &other.server)?;
                properties::states_match(&one.server, &other.server)?;
                for (leader, follower) in [(one, other), (other, one)] {
                    properties::acknowledged_is_stored(leader, follower)?;
                }
            }
            for (leader, member) in [(one, other), (other, one)] {
                member
                    .voter()
                    .map_or(Ok(()), |it| it.check_counted(leader.node()))?;
            }
            self.memo.checked_pairs.insert(pair);
        }
        Ok(())
    }
}
