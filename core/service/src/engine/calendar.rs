//! The calendar time that a leader adds to its entries. The conditions are constant, so only services that opt in contain
//! this code.

use raftbare::replica::Payload;

use super::Engine;
use crate::raw::RawMachine;
use crate::state::entry::Entry;

impl<M: RawMachine, P: Payload> Engine<M, P> {
    /// Sets the source of [`Context::unix_time_ms`](crate::Context::unix_time_ms). The function gets the cluster time, from
    /// which a simulator can derive its date.
    pub fn set_calendar(&mut self, calendar: fn(u64) -> u64) {
        self.calendar = Some(calendar);
    }

    /// Returns the calendar time for the next command or timer of this leader.
    pub(super) fn date(&self, time_ms: u64) -> Option<u64> {
        let since = M::calendar_time_since_raw().filter(|_| self.is_leader())?;
        let last = self.replica().node().log().last_position().index.get();
        let finalizes = |index| matches!(self.entry_at(index), Some(Entry::Version { version, .. } | Entry::Migrate { version, .. }) if version >= since);
        let is_in_log =
            self.replicated().version() >= since || (self.applied()..=last).any(finalizes);
        self.date_in_version(since, time_ms).filter(|_| is_in_log)
    }

    /// Returns the calendar time for an entry that finalizes this version, or is applied in it.
    pub(super) fn date_in_version(&self, version: u32, time_ms: u64) -> Option<u64> {
        let is_on =
            M::calendar_time_since_raw()? <= version && !self.machine().flags_raw().needs_upgrade;
        self.calendar
            .filter(|_| is_on)
            .map(|calendar| calendar(time_ms))
    }
}
