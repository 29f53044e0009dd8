//! Everything that the documentation of [`Node`] allows a runtime, and that a usual runtime rarely does.

use alloc::collections::BTreeMap;

use raftbare::{Node, NodeId, StableLeadership};

use super::{Event, Simulation};
use crate::checker::Verdict;
use crate::integration::{Content, Integration};
use crate::random::Random;

/// How often one run takes each liberty. Probabilities are per mille, and times in microseconds.
#[derive(Debug, Clone)]
pub(super) struct Liberties {
    /// The mean time between two [`Liberty`]s.
    every_us: u64,
    /// The weight of each of [`Liberty::ALL`]. A run omits some, so that the others meet more often.
    weights: [u64; Liberty::ALL.len()],
    /// The longest time for which anything is late.
    longest_us: u64,
    /// The probability that a packet arrives once more, much later. The copy can be repeated too.
    repeats: u64,
    /// The probability that a transfer of a snapshot begins late.
    late_transfers: u64,
    /// The probability that the state after an entry later reaches a random server as a snapshot.
    stray_snapshots: u64,
    /// Until when each link delivers nothing, by sender and receiver.
    held_links: BTreeMap<(NodeId, NodeId), u64>,
}

/// Something that happens to a random server.
#[derive(Debug, Clone, Copy)]
enum Liberty {
    /// Its timer and each link to it are held, each for a time of its own.
    Lag,
    /// It gets inputs, but executes no actions for a long time.
    Busy,
    /// Its timer fires early, together with those of some other servers.
    Timeouts,
    /// It sends its state to some other servers as a snapshot, whatever their roles and terms.
    Snapshots,
    /// It is asked for a heartbeat, whatever its role.
    Heartbeat,
    /// Its node gets other options.
    NodeOptions,
    /// It compacts its log.
    Compaction,
    /// The membership changes. Snapshots then differ in their configurations.
    Membership,
}

impl Liberty {
    const ALL: [Self; 8] = [
        Self::Lag,
        Self::Busy,
        Self::Timeouts,
        Self::Snapshots,
        Self::Heartbeat,
        Self::NodeOptions,
        Self::Compaction,
        Self::Membership,
    ];
}

impl Liberties {
    fn draw(random: &mut Random) -> Self {
        let mut some = |most: u64| match random.chance(750) {
            true => random.between(1, most),
            false => 0,
        };
        Self {
            weights: Liberty::ALL.map(|_| some(10)),
            repeats: some(200),
            late_transfers: some(1_000),
            stray_snapshots: some(300),
            every_us: random.between(5_000, 100_000),
            longest_us: random.between(200_000, 2_000_000),
            held_links: BTreeMap::new(),
        }
    }

    fn pick(&self, random: &mut Random) -> Option<Liberty> {
        let mut rest = random.below(self.weights.iter().sum());
        for (liberty, weight) in Liberty::ALL.into_iter().zip(self.weights) {
            match rest.checked_sub(weight) {
                Some(less) => rest = less,
                None => return Some(liberty),
            }
        }
        None
    }

    /// Returns a delay of any order of magnitude, so that it can end within a round trip, or several terms later.
    fn delay(&self, random: &mut Random) -> u64 {
        random.below(self.longest_us) >> random.below(6)
    }
}

impl<I: Integration> Simulation<I> {
    /// From now until [`heal`](Self::heal), also does what the documentation of [`Node`] allows a runtime, but a usual
    /// runtime rarely does. The seed selects a mixture of these liberties:
    ///
    /// - A transfer of a snapshot begins late, also after its sender's term, and then carries the sender's newest state.
    /// - A snapshot of any committed index reaches any server, in any role and term.
    /// - A packet arrives many times, over several terms.
    /// - The timer of a server and single links to it stand still, or several timers fire at once.
    /// - A server gets inputs for several election timeouts before it executes its actions.
    /// - [`Node::heartbeat`] and [`Node::set_options`] are called at any time.
    /// - The servers take [liberties of their own](Integration::take_liberties).
    ///
    /// The first two need [`Integration::snapshot`]. If the options include snapshots and membership changes, those
    /// become more frequent.
    pub fn take_liberties(&mut self) {
        if self.liberties.is_some() {
            return;
        }
        self.liberties = Some(Liberties::draw(&mut self.random));
        self.servers.iter_mut().for_each(I::take_liberties);
        self.schedule(0, Event::Liberty);
    }

    /// Takes a random liberty.
    pub(super) fn act_with_liberty(&mut self) -> Verdict {
        let Some(liberties) = &self.liberties else {
            return Ok(());
        };
        let liberty = liberties.pick(&mut self.random);
        let longest_us = liberties.longest_us;
        let next_us = self.random.between(1, 2 * liberties.every_us);
        self.schedule(next_us, Event::Liberty);
        let id = self.random_id();
        match liberty {
            Some(Liberty::Lag) => self.lag(id, longest_us),
            Some(Liberty::Busy) => {
                let time_us = self.random.below(longest_us);
                self.machines[Self::index_of(id)].busy_until = self.now + time_us;
            }
            Some(Liberty::Timeouts) => {
                for other in self.ids() {
                    if other == id || self.random.chance(300) {
                        self.server_mut(other).handle_timeout();
                        self.follow_input(other)?;
                    }
                }
            }
            Some(Liberty::Snapshots) if self.options.snapshots => {
                for to in self.ids() {
                    if self.random.chance(500) {
                        self.transfer_snapshot(id, to);
                    }
                }
            }
            Some(Liberty::Heartbeat) => {
                self.server_mut(id).node_mut().map(Node::heartbeat);
                return self.follow_input(id);
            }
            Some(Liberty::NodeOptions) => self.change_node_options(id),
            Some(Liberty::Compaction) if self.options.snapshots => return self.compact(id),
            Some(Liberty::Membership) if self.options.membership => {
                return self.change_membership();
            }
            _ => {}
        }
        Ok(())
    }

    fn random_id(&mut self) -> NodeId {
        NodeId::new(self.random.between(1, self.options.servers))
    }

    fn lag(&mut self, id: NodeId, longest_us: u64) {
        let ids = self.ids();
        let Some(liberties) = &mut self.liberties else {
            return;
        };
        let mut until = || self.now + self.random.below(longest_us);
        self.machines[Self::index_of(id)].timer_held_until = until();
        for from in ids {
            liberties.held_links.insert((from, id), until());
        }
    }

    fn change_node_options(&mut self, id: NodeId) {
        let server = &mut self.servers[Self::index_of(id)];
        let Some(mut options) = server.node().map(|node| *node.options()) else {
            return;
        };
        let is_stable = self.random.chance(500);
        options.stable_leadership = is_stable.then(StableLeadership::default);
        options.never_leads = self.random.chance(100);
        options.refuses_lost_tail = self.random.chance(500);
        options.events = self.random.chance(700);
        server.set_node_options(options);
    }

    /// Sends the present state of `from`. A snapshot travels apart from the messages, so no link holds it back.
    pub(super) fn transfer_snapshot(&mut self, from: NodeId, to: NodeId) {
        if let Some(packet) = self.server_mut(from).snapshot() {
            self.counts.messages += 1;
            let delay = self.random.below(self.options.delay_us);
            self.schedule(delay, Event::Arrival { to, packet });
        }
    }

    /// Returns whether this packet is a snapshot whose transfer begins later instead.
    pub(super) fn defers_transfer(&mut self, from: NodeId, to: NodeId, packet: &I::Packet) -> bool {
        let Some(liberties) = &self.liberties else {
            return false;
        };
        let is_deferred = matches!(I::content(packet), Content::Snapshot(_))
            && self.random.chance(liberties.late_transfers)
            && self.servers[Self::index_of(from)].snapshot().is_some();
        if is_deferred {
            let delay = liberties.delay(&mut self.random);
            self.schedule(delay, Event::Transfer { from, to });
        }
        is_deferred
    }

    /// A server has applied an entry: its state can become a snapshot that arrives anywhere, even at that server.
    pub(super) fn scatter_snapshot(&mut self, id: NodeId) {
        if let Some(liberties) = &self.liberties
            && self.options.snapshots
            && self.random.chance(liberties.stray_snapshots)
            && let Some(packet) = self.servers[Self::index_of(id)].snapshot()
        {
            let delay = liberties.delay(&mut self.random);
            let to = self.random_id();
            self.schedule(delay, Event::Arrival { to, packet });
        }
    }

    /// Schedules late copies of a packet.
    pub(super) fn repeat_late(&mut self, to: NodeId, packet: &I::Packet) {
        while let Some(liberties) = &self.liberties
            && self.random.chance(liberties.repeats)
        {
            let delay = liberties.delay(&mut self.random);
            let packet = packet.clone();
            self.schedule(delay, Event::Arrival { to, packet });
        }
    }

    /// Returns for how much longer a link is held.
    pub(super) fn held_us(&self, from: NodeId, to: NodeId) -> u64 {
        let liberties = self.liberties.as_ref();
        let until = liberties.and_then(|it| it.held_links.get(&(from, to)));
        until.map_or(0, |until| until.saturating_sub(self.now))
    }

    /// Lets a running server campaign again, because a cluster can need it as its leader.
    pub(super) fn allow_leading(&mut self, id: NodeId) {
        let server = self.server_mut(id);
        if let Some(mut options) = server.node().map(|node| *node.options()) {
            options.never_leads = false;
            server.set_node_options(options);
        }
    }
}
