//! [`Clock`]: this node's estimate of the cluster time.

/// The last known pair of cluster time and local time. From there, the cluster time advances with the local clock.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Clock {
    cluster_ms: u64,
    local_ms: u64,
}

impl Clock {
    /// Converts a local time to the cluster time.
    pub(crate) fn cluster_time(&self, local_ms: u64) -> u64 {
        let passed = local_ms.saturating_sub(self.local_ms);
        self.cluster_ms.saturating_add(passed)
    }

    /// Converts a cluster time to the local time.
    pub(crate) fn local_time(&self, cluster_ms: u64) -> u64 {
        let rest = cluster_ms.saturating_sub(self.cluster_ms);
        self.local_ms.saturating_add(rest)
    }

    /// Synchronizes the clock.
    pub(crate) fn set(&mut self, cluster_ms: u64, local_ms: u64) {
        *self = Self {
            cluster_ms,
            local_ms,
        };
    }
}
