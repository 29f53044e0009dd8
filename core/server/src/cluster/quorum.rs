//! [`Quorum`]: passes the results of the node's quorum probe to its watches and leases.

use std::time::{Duration, Instant};

use raftbare_service::control_plane::{QuorumContact, Subscribers};
use tokio::sync::watch;

/// The results of the probe, for any thread. The node probes only while a channel has a subscriber.
#[derive(Debug, Clone, Default)]
pub(crate) struct Quorum {
    /// See [`QuorumContact::is_lost`].
    pub(crate) is_lost: watch::Sender<bool>,
    /// See [`QuorumContact::leadership`].
    pub(crate) leadership: watch::Sender<Option<Leadership>>,
}

/// The probe's [`Leadership`](raftbare_service::control_plane::Leadership), with instants instead of the engine's clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Leadership {
    pub(crate) term: u64,
    pub(crate) since: Instant,
    pub(crate) confirmed: Instant,
}

impl Quorum {
    pub(crate) fn subscribers(&self) -> Subscribers {
        Subscribers {
            watches: !self.is_lost.is_closed(),
            leases: !self.leadership.is_closed(),
        }
    }

    /// `started` is the instant at which the engine's clock reads 0.
    pub(crate) fn publish(&self, contact: QuorumContact, started: Instant) {
        let leadership = contact.leadership.map(|leadership| Leadership {
            term: leadership.term,
            since: started + Duration::from_millis(leadership.since_ms),
            confirmed: started + Duration::from_millis(leadership.confirmed_ms),
        });
        send_if_new(&self.is_lost, contact.is_lost);
        send_if_new(&self.leadership, leadership);
    }
}

/// Wakes the subscribers only for a change.
fn send_if_new<T: Copy + PartialEq>(sender: &watch::Sender<T>, value: T) {
    sender.send_if_modified(|current| {
        let is_new = *current != value;
        *current = value;
        is_new
    });
}
