//! Target `schedule`: the bytes say what happens next to a cluster of three, with a fourth node to spare.
//!
//! Every three bytes are one event: its kind, and two arguments. So a changed byte changes one event, and deleting three bytes
//! removes one. The first byte also selects the options of the nodes and their disks. After the last byte all faults end, and
//! the cluster must agree.

use raftbare::{ClusterConfig, Node, NodeId, NodeOptions, StableLeadership};
use raftbare_sim::async_storage::AsyncStorageServer;
use raftbare_sim::checker::Verdict;
use raftbare_sim::integration::Integration;
use raftbare_sim::server::{Payload, Server};

use crate::Tell;

mod effects;
mod healing;
mod world;

use world::World;

// The setups that turn on further options. The other five of the eight setups turn on none.
const ASYNCHRONOUS_STORAGE: u8 = 3;
const STABLE_LEADERSHIP: u8 = 7;
/// Both of the above, and a `campaign_delay` on one node.
const ALL_OPTIONS: u8 = 4;

/// Plays the events that the bytes stand for, then heals the cluster. Calls `tell` with the name of each situation that the
/// run has reached, such as `"crash"`, so that a test can check what its inputs cover.
///
/// # Panics
///
/// If the simulator's checker finds that a guarantee of Raft is broken, or the healed cluster does not agree.
pub fn run(bytes: &[u8], tell: Tell<'_>) {
    let mut options = NodeOptions::default();
    // These disks never lose an acknowledged entry, so this option must never refuse a follower.
    options.refuses_lost_tail = true;
    options.events = true;
    options.transfer_timeouts = 2;
    // An event's kind takes only five bits, so the upper three bits of the first byte are free to select the options.
    let setup = bytes.first().map_or(0, |byte| byte / 32);
    let has_all_options = setup == ALL_OPTIONS;
    options.asynchronous_storage = setup == ASYNCHRONOUS_STORAGE || has_all_options;
    if setup == STABLE_LEADERSHIP || has_all_options {
        options.stable_leadership = Some(StableLeadership::default());
    }
    if options.asynchronous_storage {
        let new = |id, options| AsyncStorageServer::new(id, bytes[0].into(), options, None);
        play_all(World::new(options, has_all_options, new), bytes, tell);
    } else {
        let new = |id, _| Server::new(id, None);
        play_all(World::new(options, false, new), bytes, tell);
    }
}

fn play_all<S: Integration<Packet = Box<Payload>>>(
    mut world: World<S>,
    bytes: &[u8],
    tell: Tell<'_>,
) {
    let (events, _) = bytes.as_chunks();
    let verdict = events
        .iter()
        .try_for_each(|&[kind, first, second]| {
            play(&mut world, kind % 32, first, second)?;
            world.let_disks_work(second)
        })
        .and_then(|()| world.heal());
    if let Err(violation) = verdict {
        panic!("{violation}");
    }
    world.tell(tell);
}

/// Plays one event. `first` selects the packet, the server or the leader to which it happens. The server usually executes the
/// resulting actions at once. If `second` is high, most kinds of event leave the actions queued for a later event.
fn play<S: Integration<Packet = Box<Payload>>>(
    world: &mut World<S>,
    kind: u8,
    first: u8,
    second: u8,
) -> Verdict {
    let server = world::id(first);
    let leader = world.leader(first).unwrap_or(server);
    let defers = second >= 192;
    match kind {
        0..=12 => return world.deliver(first, defers),
        13 => world.repeat(first),
        14 => world.lose(first),
        15 => world.cut(first, second),
        16..=17 => return world.ask(server, defers, Node::handle_election_timeout),
        18 => return world.ask(leader, defers, Node::handle_election_timeout),
        19..=21 => return world.propose(leader, 1 + second % 4, defers),
        22 => return world.read(leader, defers),
        23 => {
            return world.ask(leader, defers, |node| {
                node.heartbeat();
            });
        }
        24..=25 => return world.take(server, (second % 6).into()),
        26 => return world.take(server, usize::MAX),
        27 => return world.crash(server, second),
        28..=29 if world.is_down(server) => return world.restart(server),
        // A running server needs no restart, so these kinds begin or abort a leadership transfer instead.
        28..=29 => match second % 8 {
            0..=4 => return world.transfer(leader, Some(world::id(second / 8))),
            5 => return world.transfer(leader, None),
            _ => {}
        },
        30 => return world.take_snapshot(server, defers),
        _ => {
            return world.ask(leader, false, |node| {
                let next = next_config(node.config(), second);
                node.propose_config(next);
            });
        }
    }
    Ok(())
}

/// Returns the next configuration. The low four bits select its voters, and the high four bits its learners.
fn next_config(config: &ClusterConfig, bits: u8) -> ClusterConfig {
    let chosen = |bits: u8| {
        let ids = 1..=world::SERVERS;
        ids.filter(move |id| bits >> (id - 1) & 1 == 1)
            .map(NodeId::new)
    };
    let mut next = config.clone();
    next.new_voters = chosen(bits).collect();
    next.non_voters = chosen(bits >> 4)
        .filter(|id| !next.voters.contains(id) && !next.new_voters.contains(id))
        .collect();
    next
}
