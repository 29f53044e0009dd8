//! [`Clock`]: the cluster time, as far as this node knows it.

/// A point at which the cluster time was known. From there on it runs with the time of this node.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Clock {
    cluster_ms: u64,
    local_ms: u64,
}

impl Clock {
    /// Returns the cluster time at a time of this node.
    pub(crate) fn cluster_time(&self, local_ms: u64) -> u64 {
        let passed = local_ms.saturating_sub(self.local_ms);
        self.cluster_ms.saturating_add(passed)
    }

    /// Returns the time of this node at a cluster time.
    pub(crate) fn local_time(&self, cluster_ms: u64) -> u64 {
        let rest = cluster_ms.saturating_sub(self.cluster_ms);
        self.local_ms.saturating_add(rest)
    }

    /// Takes note of the cluster time at a time of this node.
    pub(crate) fn set(&mut self, cluster_ms: u64, local_ms: u64) {
        *self = Self {
            cluster_ms,
            local_ms,
        };
    }
}
