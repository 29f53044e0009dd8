//! Decodes the arguments that several classes share. May import `codes`.

use crate::codes::NodeSwitch;
use raftbare::codec::{self, Limits};
use raftbare::{Log, NodeOptions, StableLeadership};

/// No limits for bytes from the JavaScript side, which checks their length itself.
pub(crate) const LIMITS: Limits = Limits {
    bytes: usize::MAX,
    entries: u64::MAX,
    terms_and_configs: usize::MAX,
    members: usize::MAX,
};

/// Decodes a log: a configuration of `config_len` bytes, followed by the entries.
pub(crate) fn decode_log(bytes: &[u8], config_len: usize) -> Option<Log> {
    let (config, entries) = bytes.split_at_checked(config_len)?;
    let config = codec::decode_config(config, &LIMITS).ok()?;
    let entries = codec::decode_entries(entries, &LIMITS).ok()?;
    Some(Log::new(config, entries))
}

/// Decodes the options of a node. `silent_timeouts` is 0 without stable leadership. `switches` has one bit for each
/// [`NodeSwitch`].
pub(crate) fn node_options(
    silent_timeouts: u8,
    switches: u8,
    transfer_timeouts: u8,
    campaign_delay: u8,
) -> NodeOptions {
    let is_on = |switch: NodeSwitch| switches & (1 << switch as u8) != 0;
    let mut options = NodeOptions::default();
    options.stable_leadership =
        (silent_timeouts > 0).then_some(StableLeadership { silent_timeouts });
    options.transfer_timeouts = transfer_timeouts;
    options.campaign_delay = campaign_delay;
    options.never_leads = is_on(NodeSwitch::NeverLeads);
    options.refuses_lost_tail = is_on(NodeSwitch::RefusesLostTail);
    options.asynchronous_storage = is_on(NodeSwitch::AsynchronousStorage);
    options.events = is_on(NodeSwitch::Events);
    options
}

/// The inverse of [`node_options`].
#[cfg(feature = "simulator")]
pub(crate) fn raw_node_options(options: &NodeOptions) -> [u8; 4] {
    let stable = options.stable_leadership;
    let bit = |switch: NodeSwitch, is_on: bool| u8::from(is_on) << switch as u8;
    let switches = bit(NodeSwitch::NeverLeads, options.never_leads)
        | bit(NodeSwitch::RefusesLostTail, options.refuses_lost_tail)
        | bit(
            NodeSwitch::AsynchronousStorage,
            options.asynchronous_storage,
        )
        | bit(NodeSwitch::Events, options.events);
    [
        stable.map_or(0, |stable| stable.silent_timeouts),
        switches,
        options.transfer_timeouts,
        options.campaign_delay,
    ]
}
