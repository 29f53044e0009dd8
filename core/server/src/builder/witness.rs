//! The settings of a server whose cluster has a witness.

use std::sync::Arc;

use raftbare_service::StateMachine;

use super::Builder;

impl<M: StateMachine + Send> Builder<M> {
    /// Adds a witness: a third voter that stores no data, so that a cluster of two servers survives the loss of either
    /// server.
    ///
    /// `endpoint` is the serial port of a board with the witness firmware, such as `/dev/ttyACM0` or `COM3`, or the
    /// `HOST:PORT` of a [`Witness`](crate::Witness). Configure the witness on both servers, with a node ID that was never
    /// used, and leave it out of `first_nodes`. The cluster adds the witness as soon as it responds and all servers are up.
    ///
    /// **While one server is down, new writes are on one disk.** The other server cannot take over until it has them.
    #[doc(alias("arbiter", "tiebreaker"))]
    pub fn witness(mut self, id: u64, endpoint: impl Into<String>) -> Self {
        self.settings.witnesses.push((id, endpoint.into()));
        self
    }

    /// Sets whether this node, as the leader of a cluster with a [witness](Self::witness), slows down to the pace of the other
    /// server while that server makes progress. Default: `true`.
    ///
    /// A write waits at most 1.5 s for the other server, or three quarters of a shorter [timeout](Self::timeout). With `false`,
    /// the witness stands in for a server that is 0.3 to 0.6 s behind, and **a slower server may never catch up**.
    ///
    /// While the other server lags, the leader commits one write for every two that it stores. So the witness is idle again once
    /// that server has stored twice its lag.
    ///
    /// | The leader does not wait | Because |
    /// |---|---|
    /// | for a follower that is silent for 0.3 s, or neither receives nor stores entries for 1 s | it may never return |
    /// | while it sends a snapshot | slower writes would not speed that up |
    /// | longer than 1.5 s for a write, or three quarters of a shorter `Builder::timeout` | the write must not time out |
    /// | while 512 writes or 32 MiB are uncommitted | more writes can be waiting behind them |
    ///
    /// So a follower can still stay behind: if its fsync takes over 0.5 s, or if it needs over 0.7 s for the writes that your
    /// clients have open at one time.
    #[doc(alias("flow_control", "backpressure"))]
    pub fn throttle_writes(mut self, throttles: bool) -> Self {
        self.settings.throttles_writes = throttles;
        self
    }

    /// Sets how this node finds out whether it has a network, for example by connecting to the gateway. Default: the carrier
    /// of the interface that leads to the other server.
    ///
    /// A leader that has lost the other server runs the check before it relies on the [witness](Self::witness). If the check
    /// returns `false`, the leader gives way, so that the other server can take over. A new leader repeats the check twice
    /// a second until it passes, and does not give way before that.
    ///
    /// The check runs on a thread of its own, and may block. If it panics or takes over a second, it has failed.
    ///
    /// A leader that has given way starts no election for 1.6 s.
    ///
    /// - A leader does not step down once it has used the witness, because the follower could no longer be elected. So the check
    ///   must fail within 0.3 s of the loss, and some network drivers report the carrier later.
    /// - A leader does not step down unless its check has passed since its election. So a broken cable between the two servers
    ///   changes the leader once. Such a leader reports the problem `connectivity_check_fails`. If both servers lose their
    ///   network, repair both links: the server that then leads is the only one that can.
    #[doc(alias("ping", "gateway", "carrier"))]
    pub fn connectivity_check(mut self, check: impl Fn() -> bool + Send + Sync + 'static) -> Self {
        self.settings.connectivity_check = Some(Arc::new(check));
        self
    }
}
