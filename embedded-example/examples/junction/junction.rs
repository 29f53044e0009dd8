//! The traffic lights where two roads cross. They are never green for both, even if boards hang or lose power or wires.

use embassy_futures::join::join;
use embassy_time::{Duration, Instant, with_deadline, with_timeout};
use raftbare_embedded::service::{Drive, Service};
use raftbare_embedded::{Context, StateMachine};
use serde::{Deserialize, Serialize};

/// How long one road has green.
const GREEN: Duration = Duration::from_secs(5);

/// The watchdog period that all boards must use.
pub(crate) const WATCHDOG_MS: u32 = 1_500;

/// How long both roads have red between. A board that is cut off or hung can show its old light for most of this time.
const RED: Duration = Duration::from_secs(4);

/// A board ends a phase this much later than the board with the next lower ID, which is usually faster.
const STEP: Duration = Duration::from_millis(300);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Light {
    Red,
    Green,
    /// Drivers must look themselves.
    Blinking,
}

/// The number of the phase. Road 0 has green in phase 0, road 1 in phase 2, and so on in turns. An odd phase belongs to the
/// next one. A turn begins with red for both, which each board times itself, so it needs no write.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Junction(pub(crate) u32);

/// Ends the phase with this number.
#[derive(Serialize, Deserialize)]
pub(crate) struct End(u32);

impl StateMachine for Junction {
    type Command = End;
    type Answer = ();
    const VERSION: u32 = 1;

    fn apply(&mut self, End(phase): End, context: &Context) {
        // Another board may have been faster.
        if self.0 == phase {
            self.0 = match context.version {
                0 => phase.wrapping_add(1),
                // Only odd phases, with numbers that take two bytes in the flash.
                _ => (phase.wrapping_add(1) | 1) % (1 << 14),
            };
        }
    }
}

impl Junction {
    /// The number of the green that this phase leads to. The roads take turns.
    fn turn(self) -> u32 {
        self.0.div_ceil(2)
    }
}

/// Runs the lights of one board, which stands at this road.
pub(crate) async fn run(
    junction: &Service<Junction>,
    id: u8,
    road: u32,
    mut show: impl FnMut(Light),
) {
    let turn = |junction: &Junction| Some(junction.turn()).filter(|turn| turn % 2 == road);
    let lights = junction.drive_exclusive(RED, turn, |drive| {
        show(match drive {
            Drive::On(_) => Light::Green,
            Drive::Off => Light::Red,
            Drive::Stale => Light::Blinking,
        });
    });
    join(lights, end_phases(junction, id)).await;
}

/// Ends each phase in time, unless another board does. The time begins when this board has seen the phase, so the other boards
/// have seen it or will notice that they are cut off.
async fn end_phases(junction: &Service<Junction>, id: u8) {
    let mut watcher = junction.watch();
    let mut phase = None;
    let mut end = Instant::now();
    loop {
        match with_deadline(end, watcher.changed()).await {
            Ok(view) => {
                if let Some(&now) = view.current()
                    && phase != Some(now)
                {
                    phase = Some(now);
                    end = Instant::now() + RED + GREEN + STEP * u32::from(id);
                }
            }
            Err(_) => {
                if let Some(Junction(number)) = phase {
                    // If this fails, the phase stays, and the next write ends it.
                    let _ = with_timeout(GREEN, junction.write(End(number))).await;
                }
                end = Instant::now() + STEP;
            }
        }
    }
}
