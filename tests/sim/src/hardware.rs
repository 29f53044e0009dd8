//! [`Hardware`]: links with limited bandwidth, and long-lasting faults.

/// The hardware of a simulation. By default, packets of any length take the same time, and every fault ends soon.
///
/// ```
/// use raftbare_sim::hardware::Hardware;
///
/// let mut hardware = Hardware::default();
/// hardware.bytes_per_s = 1_000_000;
/// ```
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Hardware {
    /// Number of bytes per second that each link carries in each direction; 0 for no limit. A packet waits for those
    /// that were sent before it on the same link. Only [stragglers](crate::options::Options::straggling) are overtaken.
    pub bytes_per_s: u64,
    /// Probability that a fault lasts for 1 to 60 seconds, in parts of a thousand. Either the disk of a server needs 50
    /// to 400 ms for each step, or a server restarts, runs for 0.5 to 3 seconds, and fails again.
    pub lasting_faults: u64,
}
