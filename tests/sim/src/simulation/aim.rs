//! Faults at delicate moments, which are too short for a fault at a random time to hit.

use raftbare::{LogEntry, Message, MessageKind, Node, NodeId};

use super::{Event, Simulation};
use crate::checker::Verdict;
use crate::integration::{Content, Integration};

/// A moment in the life of a server at which a fault can leave work half done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Moment {
    /// It receives a snapshot, a part of one, or the reply to a part.
    Snapshot,
    /// It receives a configuration.
    Membership,
    /// It receives a message of a leadership transfer.
    Handover,
    Restart,
}

/// The target of a run's aimed faults. With one kind of moment in a run, frequent moments do not crowd out rare ones.
#[derive(Debug, Clone)]
pub(super) struct Aim {
    moment: Moment,
    /// The probability of a fault at such a moment, per mille.
    chance: u64,
    /// Number of aimed faults so far.
    faults: u64,
}

impl<I: Integration> Simulation<I> {
    /// Like [`run`](Self::run), and also aims faults at snapshot transfers, leadership transfers, membership changes or
    /// restarts. To end right after such a fault, it runs up to twice the steps.
    pub fn run_with_aimed_faults(&mut self, steps: u64) -> Verdict {
        let moment = match self.random.below(5) {
            0 => Moment::Membership,
            1 => Moment::Handover,
            2 => Moment::Restart,
            _ => Moment::Snapshot,
        };
        let chance = self.random.between(50, 400);
        self.aim = Some(Aim {
            moment,
            chance,
            faults: 0,
        });
        self.run(steps)?;
        let faults = |this: &Self| this.aim.as_ref().map(|aim| aim.faults);
        let before = faults(self);
        for _ in 0..steps {
            self.step()?;
            if faults(self) != before {
                break;
            }
        }
        self.aim = None;
        Ok(())
    }

    /// A packet arrives at a server.
    pub(super) fn aim_at_packet(&mut self, to: NodeId, packet: &I::Packet) {
        if self.aim.is_some()
            && let Some(moment) = moment_of(&I::content(packet))
        {
            self.aim_at(moment, to);
        }
    }

    /// Schedules a fault within about a round trip, by chance.
    pub(super) fn aim_at(&mut self, moment: Moment, server: NodeId) {
        if let Some(aim) = &self.aim
            && aim.moment == moment
            && self.random.chance(aim.chance)
        {
            let delay = self.random.below(2 * self.options.delay_us);
            self.schedule(delay, Event::AimedFault { server });
        }
    }

    /// Interrupts the work of a server with its leader.
    pub(super) fn strike(&mut self, id: NodeId) -> Verdict {
        let Some(aim) = &mut self.aim else {
            return Ok(());
        };
        aim.faults += 1;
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

fn moment_of(content: &Content<'_>) -> Option<Moment> {
    let Content::Message(message) = content else {
        return Some(Moment::Snapshot);
    };
    if matches!(
        message.kind(),
        MessageKind::CampaignNow | MessageKind::TransferVote
    ) {
        return Some(Moment::Handover);
    }
    let Message::AppendEntriesCall { entries, .. } = &**message else {
        return None;
    };
    let is_config = |entry| matches!(entry, LogEntry::ClusterConfig(_));
    entries.iter().any(is_config).then_some(Moment::Membership)
}
