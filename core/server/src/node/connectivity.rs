//! [`ConnectivityChecker`]: runs the checks of the network that the [`WitnessPolicy`] asks for, on a thread of their own.

use std::sync::Arc;
use std::thread::{self, JoinHandle};

use raftbare_service::engine::WitnessPolicy;

use crate::net::carrier::Carrier;
use crate::util::tasks::job;

/// The user's check of the network.
pub(crate) type ConnectivityCheck = Arc<dyn Fn() -> bool + Send + Sync>;

pub(super) struct ConnectivityChecker {
    /// Replaces the check of the carrier.
    user_check: Option<ConnectivityCheck>,
    /// A running check takes this, and returns it with what it has learned.
    carrier: Carrier,
    /// There is only one check at a time, even if it hangs.
    running: Option<RunningCheck>,
}

struct RunningCheck {
    thread: JoinHandle<CheckResult>,
    began_ms: u64,
}

/// The default is the result of a check that has panicked, and so has failed.
#[derive(Default)]
struct CheckResult {
    is_connected: bool,
    carrier: Carrier,
}

impl ConnectivityChecker {
    pub(super) fn new(user_check: Option<ConnectivityCheck>) -> Self {
        Self {
            user_check,
            carrier: Carrier::default(),
            running: None,
        }
    }

    /// Passes the result of a finished check to the policy. Call this before each turn.
    pub(super) fn collect(&mut self, policy: &mut WitnessPolicy, now_ms: u64) {
        let Some(check) = self.running.take_if(|it| it.thread.is_finished()) else {
            return;
        };
        let result = check.thread.join().unwrap_or_default();
        self.carrier = result.carrier;
        policy.on_check(result.is_connected, check.began_ms, now_ms);
    }

    /// Begins to check the link towards the address `peer`, unless a check is running.
    pub(super) fn begin(&mut self, peer: Option<String>, began_ms: u64) {
        if self.running.is_some() {
            return;
        }
        let mut carrier = std::mem::take(&mut self.carrier);
        let user_check = self.user_check.clone();
        let check = move || CheckResult {
            is_connected: match user_check {
                Some(check) => check(),
                None => peer.is_none_or(|address| carrier.is_up(&address)),
            },
            carrier,
        };
        let thread = thread::Builder::new()
            .name("connectivity".into())
            .spawn(job(check));
        self.running = thread.ok().map(|thread| RunningCheck { thread, began_ms });
    }
}
