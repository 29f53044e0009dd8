//! A pump that runs on one board at a time. The boards write only when one of them comes or goes.

use alloc::vec::Vec;

use embassy_futures::join::join;
use embassy_time::{Duration, Instant, with_deadline};
use raftbare_embedded::service::{Presence, Roll, Service};
use raftbare_embedded::watchdog::min_takeover_ms;
use raftbare_embedded::{Context, StateMachine};
use serde::{Deserialize, Serialize};

/// The watchdog period that all boards must use.
pub(crate) const WATCHDOG_MS: u32 = 1_500;

/// How long a board waits before it takes over. The previous board can be cut off or hung, with its pump still running.
const TAKEOVER: Duration = Duration::from_secs(4);

const _: () = assert!(TAKEOVER.as_millis() >= min_takeover_ms(WATCHDOG_MS));

/// The board that has been there for the longest time runs the pump.
#[derive(Default, Clone, Serialize, Deserialize)]
pub(crate) struct Pump(pub(crate) Presence);

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Command {
    /// Version 0 renewed a lease every second. An old log can still contain this command. Its two strings are read as bytes,
    /// because the `Debug` of `String` takes 4 kB of flash.
    Lease(Vec<u8>, Vec<u8>, u64),
    Roll(Roll),
}

impl StateMachine for Pump {
    type Command = Command;
    type Answer = ();
    const VERSION: u32 = 1;

    fn apply(&mut self, command: Command, context: &Context) {
        if let Command::Roll(roll) = command {
            self.0.apply(roll, context);
        }
    }

    fn needs_version(command: &Command) -> u32 {
        matches!(command, Command::Roll(_)).into()
    }

    fn upgrade(_version: u32, _leases: &[u8]) -> Option<Self> {
        Some(Self::default())
    }
}

/// Runs the pump while it is the turn of this board. When the board dies, another one takes over.
pub(crate) async fn run(pump: &Service<Pump>, id: u8, mut set_pin: impl FnMut(bool)) {
    let drive = async {
        let mut watcher = pump.watch();
        let mut turn = None;
        let mut start = Instant::MAX;
        loop {
            let Ok(view) = with_deadline(start, watcher.changed()).await else {
                set_pin(true);
                start = Instant::MAX;
                continue;
            };
            let first = view.current().and_then(|pump| pump.0.present().next());
            let own = first.filter(|(board, _since)| *board == id);
            if own != turn {
                set_pin(false);
                turn = own;
                start = own.map_or(Instant::MAX, |_| Instant::now() + TAKEOVER);
            }
        }
    };
    join(drive, pump.track_presence(|pump| &pump.0, Command::Roll)).await;
}
