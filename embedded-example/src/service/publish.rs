//! The end of a turn: publishes the state to watchers, the status to tasks, and the role on the LED.

use raftbare::Role;
use raftbare::replica::Problem;
use raftbare_service::StateMachine;
use raftbare_service::engine::Fault;

use super::bootstrap::Standing;
use super::config::bit;
use super::event_loop::EventLoop;
use super::freshness::Freshness;
use super::liveness::Heard;
use super::panics::noted;
use super::status::Panic;
use super::versions::Versions;
use crate::board::{Board, Light};
use crate::link::Network;
use crate::note::{Command, Note};
use crate::options::address;

/// The state is measured at most this often.
const MEASURE_MS: u64 = 1_000;

impl<M: StateMachine, N: Network, B: Board> EventLoop<'_, M, N, B> {
    #[inline(never)]
    pub(super) fn show(&mut self, now_ms: u64) {
        if self.engine.stall().is_some() {
            self.freshness = Freshness::default();
        }
        let (is_current, heard) = (self.freshness.is_current(now_ms), self.heard(now_ms));
        let (engine, service) = (&self.engine, self.parts.service);
        let applied = engine.applied();
        self.limits.avoided.take_if(|index| applied >= *index);
        let is_due = applied != self.measured.0 && now_ms >= self.measured.1;
        let usage = noted::<B, _>(&Note::state(applied), || {
            service.shown.show(engine.machine(), applied, is_current);
            is_due.then(|| self.limits.measure(engine.replicated(), engine.replica()))
        });
        if is_due {
            self.measured = (applied, now_ms + MEASURE_MS);
        }
        self.limits.is_watched = service.shown.is_watched();
        let (versions, light, panic) = (Versions::of(engine), self.light(), self.panic());
        service.versions.lock(|it| it.set(versions));
        service.heard.lock(|it| it.set(heard));
        service.status.lock(|status| {
            let mut status = status.borrow_mut();
            (status.light, status.applied, status.panic) = (light, applied, panic);
            status.leader = engine.replica().node().leader_id().map(address);
            status.usage = usage.unwrap_or(status.usage);
            status.erases = self.parts.flash.laps();
        });
        self.parts.lamp.set(light);
    }

    fn light(&self) -> Light {
        match self.engine.replica().node().role() {
            _ if self.standing() == Standing::New => Light::NoStore,
            Role::Follower => Light::Follower,
            Role::Candidate => Light::Candidate,
            Role::Leader => Light::Leader,
        }
    }

    /// Returns the leader's view of the members. A member that responds but has no current state is of no use to the
    /// application, so it counts as absent.
    fn heard(&mut self, now_ms: u64) -> Option<Heard> {
        let replica = self.engine.replica();
        let mut heard = self.hearing.findings(replica.node(), now_ms)?;
        for problem in self.engine.problems().chain(replica.problems()) {
            if let Problem::MemberStalled { node } | Problem::MemberLostData(node) = problem {
                heard.absent |= bit(address(node))?;
            }
        }
        heard.present &= !heard.absent;
        self.engine.is_current().then_some(heard)
    }

    /// Returns the index of the poison entry at which apply is halted, if any.
    pub(super) fn panicked_at(&self) -> Option<u64> {
        let stall = self.engine.stall()?;
        (stall.fault == Fault::Panicked).then_some(stall.index)
    }

    fn panic(&self) -> Option<Panic> {
        let index = self.panicked_at();
        let command = match index {
            Some(_) => self
                .engine
                .stalled_command()
                .and_then(|it| Command::from_slice(it.1).ok()),
            None => Some(self.limits.banned.clone()?),
        };
        Some(Panic {
            place: self.parts.board.start_reason(),
            index,
            command,
        })
    }
}
