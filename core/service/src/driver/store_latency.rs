//! [`StoreLatency`]: extends election timeouts on slow disks, so that a node does not give up an election while votes
//! are being stored.

/// The recent write latency of the store.
#[derive(Debug, Default)]
pub(super) struct StoreLatency {
    now_ms: u64,
    /// When the current batch began. `None` while the store is idle.
    pub(super) began_ms: Option<u64>,
    /// The highest latency of a batch, which decays with each timeout.
    store_ms: u64,
}

impl StoreLatency {
    /// Caps the latency, so that a hung disk does not delay an election for long.
    const MAX_MS: u64 = 3_000;

    pub(super) fn set_time(&mut self, now_ms: u64) {
        self.now_ms = now_ms;
    }

    pub(super) fn begin(&mut self) {
        self.began_ms = Some(self.now_ms);
    }

    /// Records the end of the current batch, if there is any.
    pub(super) fn end(&mut self) {
        self.store_ms = self.store_ms();
        self.began_ms = None;
    }

    fn store_ms(&self) -> u64 {
        let begun = self.began_ms.unwrap_or(self.now_ms);
        self.now_ms.saturating_sub(begun).max(self.store_ms)
    }

    /// Returns the time to add to an election timeout: twice the latency, because a vote can wait for a batch and is
    /// then stored itself. Each call decays the latency a little.
    pub(super) fn extra_timeout_ms(&mut self) -> u64 {
        let extra_timeout_ms = self.store_ms().min(Self::MAX_MS).saturating_mul(2);
        self.store_ms = self.store_ms.saturating_sub(self.store_ms.div_ceil(64));
        extra_timeout_ms
    }
}
