//! [`Config`]: the hardware and the software of a simulated host.

use core::cell::Cell;

use raftbare::StableLeadership;
use raftbare_service::control_plane::Subscribers;
use raftbare_service::engine::{Options, WitnessPolicy};

/// The settings of a host. Changes to `disk_ms`, `is_disk_full`, `lacks_store`, `is_connected`, `subscribers` and `binary`
/// apply at once, the others from the next start on.
#[derive(Debug, Clone)]
pub struct Config {
    /// The seed is replaced at each start.
    pub options: Options,
    pub binary: Binary,
    /// How many milliseconds pass on the host's clock in a simulated second.
    pub clock_rate: u64,
    /// The time to store a batch.
    pub disk_ms: u64,
    /// The time to load a snapshot. Other jobs take no time.
    pub load_ms: u64,
    /// Every job takes a random time up to `disk_ms` instead, so jobs overtake each other.
    pub has_disk_jitter: bool,
    /// Storing a batch fails.
    pub is_disk_full: bool,
    /// The server reports that its store was deleted.
    pub lacks_store: bool,
    /// The node runs the `ControlPlane` of a server, and catches panics. Otherwise it runs only the engine, as firmware does.
    pub is_server: bool,
    /// The node computes checksums for the consistency check. This needs a server with a second copy of the state.
    pub has_checksums: bool,
    /// The node is quarantined while it has diverged.
    pub has_quarantine: bool,
    /// The node holds upgrades. This needs a server.
    pub holds_upgrades: bool,
    /// The watches and leases of a server, for which it probes its quorum.
    pub subscribers: Subscribers,
    /// The node treats [`WITNESS`](super::WITNESS) as a witness.
    pub has_witness: bool,
    /// The argument of `WitnessPolicy::new`. Servers run that policy.
    pub max_throttle_ms: Option<u64>,
    /// The result of the node's connectivity check. `None`: the check hangs.
    pub is_connected: Option<bool>,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            options: Options::new(0),
            binary: Binary::default(),
            clock_rate: 1_000,
            disk_ms: 0,
            load_ms: 0,
            has_disk_jitter: false,
            is_disk_full: false,
            lacks_store: false,
            is_server: false,
            has_checksums: false,
            has_quarantine: false,
            holds_upgrades: false,
            subscribers: Subscribers::default(),
            has_witness: false,
            max_throttle_ms: Some(WitnessPolicy::MAX_DELAY_MS),
            is_connected: Some(true),
        }
    }
}

impl Config {
    /// As on servers, a leader waits for slow disks.
    #[must_use]
    pub fn with_stable_leadership() -> Self {
        let mut this = Self::default();
        let silent_timeouts = 60;
        let node = &mut this.options.driver.replica.node;
        node.stable_leadership = Some(StableLeadership { silent_timeouts });
        this
    }
}

/// The build of the state machine that a host runs.
#[derive(Debug, Clone, Copy, Default)]
pub struct Binary {
    pub version: u32,
    pub oldest: u32,
    /// Whether it has a bug that makes some commands panic.
    pub panics: bool,
}

std::thread_local! {
    pub(super) static BINARY: Cell<Binary> = Cell::default();
}

impl Binary {
    /// Returns the binary of the host whose code is running. The engine creates states with `Default`, so that is where
    /// a state machine with several builds calls this.
    #[must_use]
    pub fn current() -> Self {
        BINARY.get()
    }
}
