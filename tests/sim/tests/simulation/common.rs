//! What the tests of `Node` and of `Replica` share.

use raftbare_sim::integration::Integration;
use raftbare_sim::simulation::Simulation;

/// The number of seeds of the main search outside a long run. They must find each planted bug.
pub(crate) const SHORT_RUN_SEEDS: u64 = 500;

/// Lets a quarter of the seeds take liberties. Returns the flag that does the same in `cargo xtask simulate`.
pub(crate) fn take_liberties<I: Integration>(
    seed: u64,
    simulation: &mut Simulation<I>,
) -> &'static str {
    if seed % 8 < 6 {
        return "";
    }
    simulation.take_liberties();
    " --liberties"
}
