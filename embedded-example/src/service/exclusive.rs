//! [`Service::drive_exclusive`]: an output that only one board may drive at a time.

use core::cell::Cell;
use core::marker::PhantomData;

use embassy_time::{Duration, Instant, Timer, with_deadline};
use raftbare_service::StateMachine;

use super::{BackgroundError, Service, View};
use crate::watchdog::min_takeover_ms_with_staleness;

/// What [`Service::drive_exclusive`] tells your code to do with an output.
#[derive(Debug, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub enum Drive<'a, M> {
    /// This board has the turn, and no other board can still drive its output. The state is [current](View::current).
    On(&'a M),
    /// The state is current, but this board has no turn, or waits for the takeover delay. Switch off.
    Off,
    /// This board has no current state. Switch off.
    Stale,
}

impl<M> Drive<'_, M> {
    /// Returns whether the output may be on.
    #[must_use]
    pub const fn is_on(&self) -> bool {
        matches!(self, Self::On(_))
    }
}

/// The times for which a board can keep its outputs on without a current state.
#[derive(Clone, Copy)]
pub(super) struct Overhang {
    pub(super) watchdog_ms: Option<u32>,
    pub(super) stale_ms: u32,
}

/// Switches the output off if the future is dropped. The node would go on feeding the watchdog.
struct Output<M, F: FnMut(Drive<'_, M>)>(F, PhantomData<fn(&M)>);

impl<M, F: FnMut(Drive<'_, M>)> Drop for Output<M, F> {
    fn drop(&mut self) {
        (self.0)(Drive::Stale);
    }
}

impl<M: StateMachine + Clone> Service<M> {
    /// Drives an output that only one board may drive at a time, forever. Run this on all boards, in the node's executor.
    ///
    /// `turn` says from the state whether this board has a turn, and which one. No state may give a turn to two boards whose
    /// outputs exclude each other. A board can skip states, so each of its turns needs another value, such as its start time.
    ///
    /// `drive` is called with each view of the state, and must set the output at once. It gets [`Drive::On`] when this board
    /// has seen the same turn for the `takeover` delay. It gets [`Drive::Stale`] first, and when you drop the future.
    ///
    /// ```
    /// # use embassy_time::Duration;
    /// # use raftbare_embedded::service::{Drive, Presence, Service};
    /// # use raftbare_embedded::{Context, StateMachine};
    /// # #[derive(Default, Clone, serde::Serialize, serde::Deserialize)]
    /// # struct Garden { boards: Presence, is_dry: bool }
    /// # impl StateMachine for Garden {
    /// #     type Command = bool;
    /// #     type Answer = ();
    /// #     fn apply(&mut self, is_dry: bool, _: &Context) { self.is_dry = is_dry; }
    /// # }
    /// async fn water(garden: &Service<Garden>, id: u8, mut set_valve: impl FnMut(bool)) {
    ///     let turn = |garden: &Garden| garden.boards.turn_of(id);
    ///     let drive = |drive: Drive<'_, Garden>| set_valve(matches!(drive, Drive::On(garden) if garden.is_dry));
    ///     garden.drive_exclusive(Duration::from_secs(4), turn, drive).await
    /// }
    /// ```
    ///
    /// The delay must be at least [`min_takeover_ms_with_staleness`] for [this board's watchdog](crate::Board::watchdog_ms)
    /// and [staleness](super::Config::max_staleness). Otherwise the output stays off, and the board reports
    /// [`BackgroundError::Takeover`]. A longer delay is accepted: during a change of firmware, it must cover the other boards too.
    ///
    /// **This does not replace a hardware interlock where people can be hurt.** Read [its assumptions](crate::watchdog).
    #[doc(alias("interlock", "takeover", "failover"))]
    pub async fn drive_exclusive<T: PartialEq>(
        &self,
        takeover: Duration,
        mut turn: impl FnMut(&M) -> Option<T>,
        drive: impl FnMut(Drive<'_, M>),
    ) -> ! {
        let mut output = Output(drive, PhantomData);
        (output.0)(Drive::Stale);
        let mut watcher = self.watch();
        self.require_delay(takeover).await;
        // The turn of this board, and when its delay ends.
        let mut own: Option<T> = None;
        let mut start = Instant::MAX;
        let mut is_on = false;
        loop {
            let deadline = if is_on { Instant::MAX } else { start };
            let Ok(view) = with_deadline(deadline, watcher.changed()).await else {
                watcher.repeat();
                continue;
            };
            let now = Instant::now();
            let seen = view.current().and_then(&mut turn);
            if seen != own {
                let end = seen.as_ref().and_then(|_| now.checked_add(takeover));
                (own, start) = (seen, end.unwrap_or(Instant::MAX));
            }
            is_on = now >= start;
            (output.0)(drive_for(&view, is_on));
        }
    }

    /// Returns once the node runs, unless the delay is too short for this board.
    async fn require_delay(&self, takeover: Duration) {
        loop {
            if let Some(Overhang {
                watchdog_ms,
                stale_ms,
            }) = self.overhang.lock(Cell::get)
            {
                let min_ms =
                    watchdog_ms.map(|ms| min_takeover_ms_with_staleness(ms, stale_ms.into()));
                if min_ms.is_some_and(|ms| takeover >= Duration::from_millis(ms)) {
                    return;
                }
                // Raised again and again, because another error can hide it for a while.
                let min_ms = min_ms.map(|ms| u32::try_from(ms).unwrap_or(u32::MAX));
                self.raise_error(BackgroundError::Takeover { min_ms });
            }
            Timer::after_millis(250).await;
        }
    }
}

fn drive_for<M>(view: &View<M>, is_on: bool) -> Drive<'_, M> {
    match view.current() {
        Some(state) if is_on => Drive::On(state),
        Some(_) => Drive::Off,
        None => Drive::Stale,
    }
}
