//! A host with one replica of each of many groups. All groups share each sync, and an idle group sleeps: its timers stop.
//!
//! To Raft, sleep is only a late timer, so it is always safe. Three rules keep a group available:
//!
//! - A proposal or a Raft request wakes a replica.
//! - A replica starts awake, and a follower sleeps only on a leader's order. So after a restart or a lost order, the replica
//!   times out, and its pre-vote wakes the others. No failure detector needs to notice.
//! - When a host goes down or comes up, each replica that is no longer [idle](is_idle) wakes.

use std::collections::BTreeSet;

use raftbare::NodeId;
use raftbare::replica::{Refused, Start, Ticket};

use super::detector::Detector;
use super::group::{Frame, Group};
use super::journal::{Command, GroupId, Journal};
use crate::simulation::Result;
use crate::simulation::io::{Io, Process};

/// Heartbeats before an idle leader sleeps. They carry the commit index to the followers.
const IDLE_HEARTBEATS: u32 = 10;

pub(crate) struct Host {
    pub(crate) groups: Vec<Group>,
    /// A turn visits only these groups. The others have nothing to store or to send.
    pub(crate) awake: BTreeSet<GroupId>,
    journal: Journal,
    detector: Detector,
}

impl Host {
    /// Starts or restarts a host with the groups `0..count`, whose voters are the `hosts`.
    ///
    /// The operator says how many of the groups this host has `started` before: 0 for a new host, and fewer than `count` to add groups.
    pub(crate) fn open(
        id: NodeId,
        hosts: &[NodeId],
        count: usize,
        journal: Journal,
        started: usize,
    ) -> Result<Self> {
        let start = |group| match group < started {
            true => Start::Later,
            false => Start::First,
        };
        let groups = (0..count).map(|group| Group::open(group, id, hosts, &journal, start(group)));
        Ok(Self {
            groups: groups.collect::<Result<_>>()?,
            awake: (0..count).collect(),
            journal,
            detector: Detector::new(id, hosts),
        })
    }

    pub(crate) fn propose(
        &mut self,
        id: GroupId,
        command: Command,
    ) -> Result<Ticket, Refused<Command>> {
        // A refusal wakes nobody: a follower that wakes alone would suspect its sleeping leader.
        let ticket = self.groups[id].replica.propose(command)?;
        self.wake(id);
        Ok(ticket)
    }

    fn wake(&mut self, id: GroupId) {
        self.awake.insert(id);
        self.groups[id].idle_heartbeats = 0;
    }

    fn receive(&mut self, frame: Frame) {
        match frame {
            Frame::Raft {
                group,
                is_reply,
                envelope,
            } if group < self.groups.len() => {
                // Late replies to the last heartbeats count as lost, or a leader with a slow link would never sleep.
                if !is_reply {
                    self.wake(group);
                }
                if self.awake.contains(&group) {
                    let _ = self.groups[group].replica.receive(&envelope);
                }
            }
            Frame::Sleep { group } if self.awake.contains(&group) => {
                self.groups[group].has_sleep_order = true;
            }
            Frame::Raft { .. } | Frame::Sleep { .. } | Frame::Ping => {}
        }
    }

    /// Stores the batches of all groups with one sync, and only then executes their outputs.
    fn flush(&mut self, io: &mut Io<Frame>) -> Result<()> {
        loop {
            let awake = self.awake.iter();
            let writes = Vec::from_iter(awake.filter_map(|&id| self.groups[id].next_write()));
            if writes.is_empty() {
                return Ok(());
            }
            self.journal.save(&writes)?;
            for write in writes {
                self.groups[write.group].execute(write.batch, &self.journal, io)?;
            }
        }
    }

    /// Runs the timer of a group. Returns whether the group should fall asleep.
    fn tick(&mut self, id: GroupId, io: &mut Io<Frame>) -> bool {
        let group = &mut self.groups[id];
        let is_idle = is_idle(group, &self.detector);
        let node = group.replica.node();
        // A delayed order does no harm: the next request wakes this replica again.
        let has_order = std::mem::take(&mut group.has_sleep_order);
        if is_idle && has_order {
            return true;
        }
        // A group that has just woken gets a full timeout.
        let deadline = *group
            .deadline
            .get_or_insert_with(|| io.deadline(node.role()));
        if io.now < deadline {
            return false;
        }
        group.idle_heartbeats = match is_idle && node.role().is_leader() {
            true => group.idle_heartbeats + 1,
            false => 0,
        };
        if group.idle_heartbeats > IDLE_HEARTBEATS {
            for to in node.peers() {
                io.send(to, Frame::Sleep { group: id });
            }
            return true;
        }
        group.replica.handle_timeout();
        false
    }
}

impl Process for Host {
    type Message = Frame;

    fn turn(&mut self, io: &mut Io<Frame>) -> Result<()> {
        for packet in io.receive() {
            self.detector.record_frame(packet.from, io.now);
            self.receive(packet.message);
        }
        if self.detector.update(io) {
            for id in 0..self.groups.len() {
                if !is_idle(&self.groups[id], &self.detector) {
                    self.wake(id);
                }
            }
        }
        self.flush(io)?;
        let mut falling_asleep = Vec::new();
        for id in self.awake.clone() {
            let sleeps = self.tick(id, io);
            // `shrink_to_fit` frees only the entries that a snapshot has replaced.
            if sleeps || self.groups[id].replica.wants_snapshot() {
                self.groups[id].take_snapshot();
            }
            falling_asleep.extend(sleeps.then_some(id));
        }
        self.flush(io)?;
        for id in falling_asleep {
            self.awake.remove(&id);
            self.groups[id].deadline = None;
            self.groups[id].replica.shrink_to_fit();
        }
        Ok(())
    }
}

/// Returns whether a replica can do without its timer. A host that is down keeps no leader awake.
fn is_idle(group: &Group, detector: &Detector) -> bool {
    let node = group.replica.node();
    let last = node.log().last_position().index;
    let needs_nothing = |id| !detector.is_up(id) || node.match_index(id) == Some(last);
    let is_settled = match node.role().is_leader() {
        true => node.peers().all(needs_nothing),
        false => node.leader_id().is_some_and(|id| detector.is_up(id)),
    };
    is_settled && group.replica.applied() == last
}
