//! A pump that runs on one board at a time. The boards write only when one of them comes or goes.

use alloc::string::String;

use embassy_futures::join::join;
use embassy_time::{Duration, Instant, with_deadline};
use raftbare_embedded::service::{Presence, Roll, STALE_MS, Service};
use raftbare_embedded::{Context, StateMachine};
use serde::{Deserialize, Serialize};

/// How long a board waits before it takes over. The last one can be cut off, and notices that after `STALE_MS`. Another
/// half second is for a chip that stands still while it erases its flash.
const PAUSE: Duration = Duration::from_millis(STALE_MS + 500);

/// The board that has been there for the longest time runs the pump.
#[derive(Default, Clone, Serialize, Deserialize)]
pub(crate) struct Pump(pub(crate) Presence);

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Command {
    /// Version 0 renewed a lease every second. An old log can still contain this command.
    Lease(String, String, u64),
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
        let (mut turn, mut start) = (None, Instant::MAX);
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
                (turn, start) = (own, own.map_or(Instant::MAX, |_| Instant::now() + PAUSE));
            }
        }
    };
    join(drive, pump.track_presence(|pump| &pump.0, Command::Roll)).await;
}
