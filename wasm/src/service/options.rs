//! The engine's options for a node in a browser or in Node.js.

use alloc::string::String;

use raftbare::StableLeadership;
use raftbare_service::engine::{NodeInfo, Options};

/// The maximum length of a command, in bytes.
const MAX_COMMAND: usize = 1 << 20;
/// How much of the log before a snapshot stays in memory, for followers that lag.
pub(super) const KEEP_BYTES: usize = 1 << 20;

pub(super) fn engine_options(seed: u64, store: u64, is_dynamic: bool) -> Options {
    let mut options = Options::new(seed);
    options.set_max_command(MAX_COMMAND);
    // `js/src/service/members/command-queue.ts` has the same limit.
    options.max_requests = 4_096;
    // Dynamic members choose random IDs, so IDs need not be retired. A record of them would grow with each visitor.
    options.retires_numbers = !is_dynamic;
    options.about = (!is_dynamic).then_some(NodeInfo {
        address: String::new(),
        store,
    });
    // A page can be busy for a while, and a message to a tab in the background takes some milliseconds.
    options.driver.heartbeat_ms = 100;
    options.driver.election_ms = 500;
    let replica = &mut options.driver.replica;
    // This bounds the replay at a start. `js/src/service/runtime/snapshot-schedule.ts` usually asks earlier.
    replica.snapshot_after = 5_000;
    replica.keep_bytes = KEEP_BYTES;
    // The leader does not step down while writes to a store take up to two seconds.
    let silent_timeouts = 20;
    replica.node.stable_leadership = Some(StableLeadership { silent_timeouts });
    options
}
