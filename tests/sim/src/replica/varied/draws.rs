//! Draws the options that [`Manner::drawn`](crate::replica::Manner::drawn) must leave alone, because users have saved its seeds.

use raftbare::NodeOptions;
use raftbare::replica::ReplicaOptions;

use crate::options::Options;
use crate::random::Random;

/// Returns a size of any order of magnitude, from less than one entry to more than most logs.
pub(super) fn log_bytes(random: &mut Random) -> usize {
    (random.below(1 << 16) >> random.below(11)) as usize
}

/// Draws the options that all nodes of a cluster share.
pub(super) fn cluster_options(options: &mut ReplicaOptions, faults: &Options, random: &mut Random) {
    options.catch_up_bytes = match random.below(4) {
        0 => 0,
        1 => usize::MAX,
        _ => log_bytes(random),
    };
    if random.chance(400) {
        options.snapshot_after_bytes = log_bytes(random);
    }
    if random.chance(500) {
        options.max_snapshot_bytes_in_flight =
            random.below(8 * options.chunk_bytes as u64) as usize;
    }
    if random.chance(300) {
        options.max_calls_in_flight = random.between(1, 16) as usize;
    }
    if random.chance(400) {
        options.limits.entries = random.between(2, 12);
        options.limits.terms_and_configs = random.between(1, 4) as usize;
        options.limits.members = random.between(faults.voters, faults.servers) as usize;
        // The shortest envelope that `max_call_bytes` allows.
        options.limits.bytes = 0;
        options.limits.bytes = options.max_envelope_bytes();
        // Backpressure fits the load to the short calls. Otherwise the backlog would grow without any fault.
        options.max_uncommitted = options.max_uncommitted.min(10 * options.limits.entries);
    }
}

/// Draws the options in which the nodes of a cluster can differ.
pub(super) fn node_options(options: &mut NodeOptions, random: &mut Random) {
    if let Some(stable) = &mut options.stable_leadership {
        stable.silent_timeouts = random.between(2, 12) as u8;
    }
    if random.chance(150) {
        options.campaign_delay = random.between(1, 3) as u8;
    }
    options.never_leads = random.chance(70);
    options.transfer_timeouts = random.between(0, 10) as u8;
    options.refuses_lost_tail = random.chance(700);
    options.asynchronous_storage ^= random.chance(100);
    options.events = random.chance(700);
}
