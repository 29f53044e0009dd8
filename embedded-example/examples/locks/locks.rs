//! Locks with leases, and a pump that runs on one board at a time.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;

use embassy_time::{Duration, Timer, with_timeout};
use raftbare_embedded::service::Service;
use raftbare_embedded::{Context, StateMachine};
use serde::{Deserialize, Serialize};

/// The owner of each lock, and the time at which the lock expires.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Locks(pub(crate) BTreeMap<String, (String, u64)>);

#[derive(Serialize, Deserialize)]
pub(crate) enum Command {
    Take {
        lock: String,
        owner: String,
        lease_ms: u64,
    },
    Release {
        lock: String,
        owner: String,
    },
}

impl StateMachine for Locks {
    type Command = Command;
    type Answer = bool;

    /// Returns whether `owner` held the lock or got it.
    fn apply(&mut self, command: Command, context: &Context) -> bool {
        self.0
            .retain(|_, (_, expires_at)| *expires_at > context.time_ms);
        let (Command::Take { lock, owner, .. } | Command::Release { lock, owner }) = &command;
        let is_mine = self.0.get(lock).is_none_or(|(holder, _)| holder == owner);
        match command {
            _ if !is_mine => {}
            Command::Take {
                lock,
                owner,
                lease_ms,
            } => drop(self.0.insert(lock, (owner, context.time_ms + lease_ms))),
            Command::Release { lock, .. } => drop(self.0.remove(&lock)),
        }
        is_mine
    }
}

/// Runs the pump while this board has the lock. When the board dies, another one takes over.
///
/// Three writes a second are too many for most flashes: `examples/pump` does the same without them. It also allows for a
/// board that hangs with its pump on, which this lease is too short for.
pub(crate) async fn pump(locks: &Service<Locks>, id: u8, mut set_pin: impl FnMut(bool)) {
    loop {
        // The pump stops before the lease ends: at most 1 s here and 1 s below pass without a renewal.
        let lock = "pump".into();
        let owner = format!("board {id}");
        let take = locks.write(Command::Take {
            lock,
            owner,
            lease_ms: 5_000,
        });
        let is_mine = with_timeout(Duration::from_secs(1), take).await == Ok(Ok(true));
        set_pin(is_mine);
        Timer::after_secs(1).await;
    }
}
