//! Plays the [`Opening`] of a search, with the same steps and checks as the search itself.

use raftbare_sim::checker::Violation;

use super::moves::{Key, Label};
use super::{Explorer, Row};
use crate::bounds::Opening;
use crate::budget::Budget;
use crate::step::After;

/// Far more steps than an opening needs.
const MAX_STEPS: usize = 200;

impl Explorer {
    /// Returns the state after the opening, in which no message is in flight.
    pub(super) fn open(&mut self, mut row: Row, opening: Opening) -> Result<Row, Violation> {
        let budget = Budget::new(&self.bounds);
        while let Some((place, key)) = self.next_input(&row, opening) {
            assert!(self.opening.len() < MAX_STEPS, "{opening:?} is not reached");
            let before = row[2 * place];
            let mut outcomes = self.outcomes(before, key);
            let outcome = outcomes.find(|&it| self.memo.outcomes[it].after == After::Taken);
            let outcome = outcome.expect("each input can be handled to its end");
            let label = Label {
                place,
                key,
                before,
                outcome,
                is_duplicate: false,
            };
            self.opening.push(self.describe(label));
            if let Some(violation) = &self.memo.outcomes[outcome].violation {
                return Err(violation.clone());
            }
            row = self.follow(&row, label, budget)?;
        }
        (0..self.bounds.disks.len()).for_each(|place| row[2 * place + 1] = 0);
        self.reached.clear();
        Ok(row)
    }

    /// Finishes all writes and delivers all messages, but none to server 2 after the first commit. Then drives server 1.
    fn next_input(&self, row: &Row, opening: Opening) -> Option<(usize, Key)> {
        let local = |place: usize| &self.locals[row[2 * place] as usize];
        let leader = local(0).node();
        let committed = leader.commit_index();
        for place in 0..self.bounds.disks.len() {
            if local(place).server.waiting_writes().len() > 0 {
                return Some((place, Key::Write(1)));
            }
            if let Some(&payload) = self.inboxes[row[2 * place + 1] as usize].first()
                && (place != 1 || committed.get() == 0)
            {
                return Some((place, Key::Receive(payload, Key::WHOLE)));
            }
        }
        let witness = local(2).voter().expect("an opening needs a witness");
        let is_reached = match opening {
            Opening::Leader => true,
            Opening::Position => witness.position().index.get() > 0,
            Opening::Grant => witness.alone().is_some(),
        };
        if !leader.role().is_leader() {
            Some((0, Key::Timeout))
        } else if committed < leader.log().last_position().index {
            Some((0, Key::Stall))
        } else {
            (!is_reached).then_some((0, Key::Propose))
        }
    }
}
