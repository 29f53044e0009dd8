//! [`Window`]: the congestion window for the entries or the snapshot chunks to one follower.

/// The amount of data that a follower has acknowledged during the last four heartbeats of the leader: calls for entries,
/// and bytes for a snapshot.
///
/// The leader may have one message more than this in flight. So the amount doubles with every round trip until the link
/// is busy, and a heartbeat never waits much longer than four heartbeats behind other messages.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Window {
    /// The amount acknowledged in each heartbeat interval, newest first.
    acknowledged: [u32; 4],
}

impl Window {
    /// Returns the acknowledged amount.
    pub(crate) fn size(&self) -> u64 {
        self.acknowledged
            .iter()
            .map(|&amount| u64::from(amount))
            .sum()
    }

    /// Records an acknowledgement.
    pub(crate) fn record_acknowledged(&mut self, amount: u64) {
        let [newest, ..] = &mut self.acknowledged;
        *newest = newest.saturating_add(u32::try_from(amount).unwrap_or(u32::MAX));
    }

    /// Records the leader's next heartbeat.
    pub(crate) fn on_timeout(&mut self) {
        self.acknowledged.rotate_right(1);
        let [newest, ..] = &mut self.acknowledged;
        *newest = 0;
    }

    /// Records a loss: the next message is sent alone.
    pub(crate) fn record_loss(&mut self) {
        *self = Self::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn acknowledgements_count_for_four_heartbeats() {
        let mut window = Window::default();
        window.record_acknowledged(5);
        window.on_timeout();
        window.record_acknowledged(7);
        assert_eq!(window.size(), 12);
        for size in [12, 12, 7, 0] {
            window.on_timeout();
            assert_eq!(window.size(), size);
        }
    }

    #[test]
    fn a_loss_closes_the_window() {
        let mut window = Window::default();
        window.record_acknowledged(u64::MAX);
        window.record_loss();
        assert_eq!(window.size(), 0);
    }
}
