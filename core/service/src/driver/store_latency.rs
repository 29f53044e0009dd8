//! [`StoreLatency`]: how long the store takes, so that nodes do not give up an election while votes are being stored.

/// The time of the last batches.
#[derive(Debug, Default)]
pub(super) struct StoreLatency {
    now_ms: u64,
    /// When the present batch began.
    pub(super) began_ms: Option<u64>,
    store_ms: u64,
}

impl StoreLatency {
    /// A stall of the disk must not keep a node from electing a new leader for long.
    const MAX_MS: u64 = 3_000;

    pub(super) fn set_time(&mut self, now_ms: u64) {
        self.now_ms = now_ms;
    }

    pub(super) fn begin(&mut self) {
        self.began_ms = Some(self.now_ms);
    }

    /// Takes note of the end of the present batch, if there is one.
    pub(super) fn end(&mut self) {
        self.store_ms = self.store_ms();
        self.began_ms = None;
    }

    fn store_ms(&self) -> u64 {
        let begun = self.began_ms.unwrap_or(self.now_ms);
        self.now_ms.saturating_sub(begun).max(self.store_ms)
    }

    /// Returns how long a node should wait for others in addition to its usual timeout: a vote can wait for a batch, and is
    /// then stored itself. Each call forgets a little of what was slow.
    pub(super) fn extra_timeout_ms(&mut self) -> u64 {
        let extra_timeout_ms = self.store_ms().min(Self::MAX_MS).saturating_mul(2);
        self.store_ms = self.store_ms.saturating_sub(self.store_ms.div_ceil(64));
        extra_timeout_ms
    }
}
