//! [`PolicyRunner`]: runs the engine's [`WitnessPolicy`], and the connectivity checks that the policy requests.

use std::sync::Arc;
use std::thread::{self, JoinHandle};

use raftbare::NodeId;
use raftbare_service::StateMachine;
use raftbare_service::engine::{Engine, WitnessPolicy};
use tracing::warn;

use crate::Problem;
use crate::cluster::problem_table::CHECK_FAILS;
use crate::net::carrier::Carrier;
use crate::net::links::Links;
use crate::storage::log::Payload;
use crate::util::tasks::job;

/// The user's check of the network.
pub(crate) type ConnectivityCheck = Arc<dyn Fn() -> bool + Send + Sync>;

pub(crate) struct PolicyRunner {
    pub(super) policy: WitnessPolicy,
    user_check: Option<ConnectivityCheck>,
    carrier: Carrier,
    /// The running check, and when it began. There is only one at a time, even if it hangs.
    running: Option<(JoinHandle<(bool, Carrier)>, u64)>,
}

impl PolicyRunner {
    pub(crate) fn new(policy: WitnessPolicy, user_check: Option<ConnectivityCheck>) -> Self {
        Self {
            policy,
            user_check,
            carrier: Carrier::default(),
            running: None,
        }
    }

    /// Returns whether the next turn should come soon, because writes may wait for a check.
    pub(super) fn awaits_check(&self) -> bool {
        self.policy.wants_check()
    }

    /// Call this before each turn.
    pub(super) fn step<M: StateMachine>(
        &mut self,
        engine: &mut Engine<M, Payload>,
        links: &Links,
        now_ms: u64,
    ) {
        self.collect_result(now_ms);
        if self.policy.step(engine, now_ms) {
            warn!(
                "this leader has lost the other server and its own network, so it gives way: check its cable"
            );
        }
        if self.policy.wants_check() && self.running.is_none() {
            let mut servers = engine.replica().servers();
            self.begin_check(servers.find_map(|id| links.address(id.get())), now_ms);
        }
    }

    fn begin_check(&mut self, peer: Option<String>, now_ms: u64) {
        let (mut carrier, user_check) =
            (std::mem::take(&mut self.carrier), self.user_check.clone());
        let check = move || {
            let is_connected = match user_check {
                Some(check) => check(),
                None => peer.is_none_or(|it| carrier.is_up(&it)),
            };
            (is_connected, carrier)
        };
        let thread = thread::Builder::new()
            .name("connectivity".into())
            .spawn(job(check));
        self.running = thread.ok().map(|it| (it, now_ms));
    }

    fn collect_result(&mut self, now_ms: u64) {
        let Some((thread, began_ms)) = self.running.take_if(|it| it.0.is_finished()) else {
            return;
        };
        // A check that panics has failed.
        let (is_connected, carrier) = thread.join().unwrap_or_default();
        self.carrier = carrier;
        self.policy.on_check(is_connected, began_ms, now_ms);
    }

    pub(super) fn problem(&self, node: NodeId) -> Option<Problem> {
        let trouble = CHECK_FAILS;
        self.policy
            .ignores_check()
            .then_some(Problem::Troubled { node, trouble })
    }
}
