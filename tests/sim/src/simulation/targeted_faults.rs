//! Targeted fault injection: faults in windows that are too short for a fault at a random time to hit.

use raftbare::{LogEntry, Message, MessageKind, Node, NodeId};

use super::{Event, Simulation};
use crate::checker::Verdict;
use crate::integration::{Content, Integration};

/// An event at a server after which a fault can leave work half done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Trigger {
    /// It receives a snapshot, a chunk, or the reply to a chunk.
    Snapshot,
    /// It receives a configuration.
    Membership,
    /// It receives a message of a leadership transfer.
    LeadershipTransfer,
    Restart,
}

/// The targeted faults of a run. A run has one kind of trigger, so that frequent triggers do not crowd out rare triggers.
#[derive(Debug, Clone)]
pub(super) struct Targeting {
    trigger: Trigger,
    /// The probability of a fault after a trigger, per mille.
    chance: u64,
    /// Number of targeted faults so far.
    faults: u64,
}

impl<I: Integration> Simulation<I> {
    /// Like [`run`](Self::run), with targeted faults during snapshot transfers, leadership transfers, membership changes or
    /// restarts. To end right after such a fault, it runs up to twice the steps.
    pub fn run_with_aimed_faults(&mut self, steps: u64) -> Verdict {
        let trigger = match self.random.below(5) {
            0 => Trigger::Membership,
            1 => Trigger::LeadershipTransfer,
            2 => Trigger::Restart,
            _ => Trigger::Snapshot,
        };
        let chance = self.random.between(50, 400);
        self.targeting = Some(Targeting {
            trigger,
            chance,
            faults: 0,
        });
        self.run(steps)?;
        let faults = |this: &Self| this.targeting.as_ref().map(|targeting| targeting.faults);
        let before = faults(self);
        for _ in 0..steps {
            self.step()?;
            if faults(self) != before {
                break;
            }
        }
        self.targeting = None;
        Ok(())
    }

    /// A packet arrives at a server.
    pub(super) fn target_arrival(&mut self, to: NodeId, packet: &I::Packet) {
        if self.targeting.is_some()
            && let Some(trigger) = trigger_of(&I::content(packet))
        {
            self.schedule_targeted_fault(trigger, to);
        }
    }

    /// May schedule a fault within about a round trip, if this is the trigger of the run.
    pub(super) fn schedule_targeted_fault(&mut self, trigger: Trigger, server: NodeId) {
        if let Some(targeting) = &self.targeting
            && targeting.trigger == trigger
            && self.random.chance(targeting.chance)
        {
            let delay = self.random.below(2 * self.options.delay_us);
            self.schedule(delay, Event::TargetedFault { server });
        }
    }

    /// Interrupts the work of a server with its leader.
    pub(super) fn inject_targeted_fault(&mut self, id: NodeId) -> Verdict {
        let Some(targeting) = &mut self.targeting else {
            return Ok(());
        };
        targeting.faults += 1;
        self.counts.faults += 1;
        let leader = self.server_mut(id).node().and_then(Node::leader_id);
        let leader = leader.unwrap_or(id);
        match self.random.below(6) {
            0 => self.crash_server(id),
            1 | 2 => self.crash_server(leader),
            3 => self
                .ids()
                .into_iter()
                .try_for_each(|id| self.crash_server(id)),
            _ => {
                self.network.cut(leader, id);
                self.transfer_leadership()
            }
        }
    }
}

fn trigger_of(content: &Content<'_>) -> Option<Trigger> {
    let Content::Message(message) = content else {
        return Some(Trigger::Snapshot);
    };
    if matches!(
        message.kind(),
        MessageKind::CampaignNow | MessageKind::TransferVote
    ) {
        return Some(Trigger::LeadershipTransfer);
    }
    let Message::AppendEntriesCall { entries, .. } = &**message else {
        return None;
    };
    let is_config = |entry| matches!(entry, LogEntry::ClusterConfig(_));
    entries.iter().any(is_config).then_some(Trigger::Membership)
}
