//! Passes the steps of all nodes to the parts that collect facts for the rules.

use alloc::vec::Vec;

use raftbare::Message;

use super::commits::Commits;
use super::entries::Entries;
use super::findings::Findings;
use super::leader::Leader;
use super::leaders::Leaders;
use super::life::Life;
use super::outline::Outline;
use super::step::{Did, State, Step};
use super::voter::{Voter, Votes};

/// Checks the steps of each node, in their order.
pub(super) fn audit<'a>(nodes: &[&'a [Step<'a>]]) -> Findings<'a> {
    let mut findings = Findings::default();
    let leaders = Leaders::of(nodes, &mut findings);
    let (mut votes, mut entries, mut commits) =
        (Votes::new(), Entries::default(), Commits::default());
    let mut voters = Vec::from_iter(nodes.iter().map(|steps| Voter::new(steps, &leaders)));
    for (&steps, voter) in nodes.iter().zip(&mut voters) {
        let (mut life, mut leader) = (Life::default(), Leader::default());
        let mut known: Option<&State> = None;
        for step in steps {
            voter.take(step, &mut votes, &mut findings);
            leader.take(step, &mut findings);
            life.take(step, &mut findings);
            if let Did::Send(_, Message::AppendEntriesCall { entries: sent, .. }) = &step.did {
                let sent = Outline::of(sent);
                entries.take(step, &sent.runs, &mut findings);
                commits.take_call(step, &sent, &mut findings);
            }
            if let Some(now) = &step.now {
                // A state repeats the log, whose committed part has been checked.
                let new = known.map_or(&*now.log.runs, |it| {
                    now.log.runs_beyond(&it.log, it.commit_index)
                });
                if life.is_lasting(now) {
                    entries.take(step, new, &mut findings);
                    known = Some(now);
                }
                commits.take_state(step, now, new, &mut findings);
            }
        }
    }
    for voter in voters {
        voter.finish(&mut votes, &mut findings);
    }
    commits.check_leaders(&leaders, &mut findings);
    findings
}
