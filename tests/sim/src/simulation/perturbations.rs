//! Perturbations: what the documentation of [`Node`] allows a runtime, but a usual runtime rarely does.
//!
//! The public API calls them liberties.

use alloc::collections::BTreeMap;

use raftbare::{Node, NodeId, StableLeadership};

use super::{Event, Simulation};
use crate::checker::Verdict;
use crate::integration::{Content, Integration};
use crate::random::Random;

/// How often one run applies each perturbation. Probabilities are per mille, and times in microseconds.
#[derive(Debug, Clone)]
pub(super) struct Perturbations<P> {
    /// The mean time between two [`Perturbation`]s.
    every_us: u64,
    /// The weight of each of [`Perturbation::ALL`]. A run omits some, so that the others meet more often.
    weights: [u64; Perturbation::ALL.len()],
    /// The longest time for which anything is late.
    max_delay_us: u64,
    /// The probability that a packet arrives once more, much later. The copy can be repeated too.
    late_duplicates: u64,
    /// The probability that a transfer of a snapshot begins late.
    late_transfers: u64,
    /// The probability that the state after an entry reaches a server as a snapshot.
    stray_snapshots: u64,
    /// The probability that a link delivers its last message again in a [redelivery](Perturbation::Redelivery).
    redeliveries: u64,
    /// The probability that a new candidate [lags](Perturbation::Lag). Otherwise that role is too short for much to happen.
    lagging_candidates: u64,
    /// Until when each link delivers nothing, by sender and receiver.
    held_links: BTreeMap<(NodeId, NodeId), u64>,
    /// The message that each link has delivered last, by sender and receiver.
    last_messages: BTreeMap<(NodeId, NodeId), P>,
}

/// Something that happens to a random server.
#[derive(Debug, Clone, Copy)]
enum Perturbation {
    /// Its timer and some links to it are held, each for a time of its own.
    Lag,
    /// It gets inputs, but executes no actions for a long time.
    Busy,
    /// Its timer fires early, together with those of some other servers.
    Timeouts,
    /// It sends its state to some other servers as a snapshot, whatever their roles and terms.
    Snapshots,
    /// Some links to it deliver their last message again. This also follows each snapshot, which changes what they mean.
    Redelivery,
    /// It is asked for a heartbeat, whatever its role.
    Heartbeat,
    /// Its node gets other options.
    NodeOptions,
    /// It compacts its log.
    Compaction,
    /// The membership changes. Snapshots then differ in their configurations.
    Membership,
}

impl Perturbation {
    const ALL: [Self; 9] = [
        Self::Lag,
        Self::Busy,
        Self::Timeouts,
        Self::Snapshots,
        Self::Heartbeat,
        Self::NodeOptions,
        Self::Compaction,
        Self::Membership,
        Self::Redelivery,
    ];
}

impl<P> Perturbations<P> {
    fn draw(random: &mut Random) -> Self {
        let mut rate_or_zero = |max: u64| {
            if random.chance(750) {
                random.between(1, max)
            } else {
                0
            }
        };
        Self {
            weights: Perturbation::ALL.map(|_| rate_or_zero(10)),
            late_duplicates: rate_or_zero(200),
            late_transfers: rate_or_zero(1_000),
            stray_snapshots: rate_or_zero(1_000),
            redeliveries: rate_or_zero(1_000),
            lagging_candidates: rate_or_zero(600),
            // A power of two from 2 to 128 ms.
            every_us: 128_000 >> random.below(7),
            max_delay_us: random.between(200_000, 2_000_000),
            held_links: BTreeMap::new(),
            last_messages: BTreeMap::new(),
        }
    }

    fn pick(&self, random: &mut Random) -> Option<Perturbation> {
        let mut rest = random.below(self.weights.iter().sum());
        for (perturbation, weight) in Perturbation::ALL.into_iter().zip(self.weights) {
            match rest.checked_sub(weight) {
                Some(less) => rest = less,
                None => return Some(perturbation),
            }
        }
        None
    }

    /// Returns a delay of any order of magnitude, so that it can end within a round trip, or several terms later.
    fn delay(&self, random: &mut Random) -> u64 {
        random.below(self.max_delay_us) >> random.below(14)
    }
}

impl<I: Integration> Simulation<I> {
    /// From now until [`heal`](Self::heal), also does what the documentation of [`Node`] allows a runtime, but a usual
    /// runtime rarely does. The seed selects a mixture of these perturbations:
    ///
    /// - A transfer of a snapshot begins late, also after its sender's term, and then carries the sender's newest state.
    /// - A snapshot of any committed index reaches any server, in any role and term.
    /// - A packet arrives many times, over several terms, and again right after a snapshot.
    /// - The timer of a server and single links to it stand still, or several timers fire at once.
    /// - A server gets inputs for several election timeouts before it executes its actions.
    /// - [`Node::heartbeat`] and [`Node::set_options`] are called at any time.
    /// - The servers add [perturbations of their own](Integration::take_liberties).
    ///
    /// The first two need [`Integration::snapshot`]. If the options include snapshots and membership changes, those
    /// become more frequent.
    pub fn take_liberties(&mut self) {
        if self.perturbations.is_some() {
            return;
        }
        self.perturbations = Some(Perturbations::draw(&mut self.random));
        self.servers.iter_mut().for_each(I::take_liberties);
        self.schedule(0, Event::Perturbation);
    }

    /// Applies a random perturbation, and schedules the next.
    pub(super) fn perturb(&mut self) -> Verdict {
        let Some(perturbations) = &self.perturbations else {
            return Ok(());
        };
        let perturbation = perturbations.pick(&mut self.random);
        let max_delay_us = perturbations.max_delay_us;
        let next_us = self.random.between(1, 2 * perturbations.every_us);
        self.schedule(next_us, Event::Perturbation);
        let id = self.random_id();
        match perturbation {
            Some(Perturbation::Lag) => self.lag(id, max_delay_us),
            Some(Perturbation::Busy) => {
                let time_us = self.random.below(max_delay_us);
                self.machines[Self::index_of(id)].busy_until = self.now + time_us;
            }
            Some(Perturbation::Timeouts) => {
                for other in self.ids() {
                    if other == id || self.random.chance(300) {
                        self.server_mut(other).handle_timeout();
                        self.after_input(other)?;
                    }
                }
            }
            Some(Perturbation::Snapshots) if self.options.snapshots => {
                for to in self.ids() {
                    if self.random.chance(500) {
                        self.transfer_snapshot(id, to);
                    }
                }
            }
            Some(Perturbation::Redelivery) => self.redeliver(id),
            Some(Perturbation::Heartbeat) => {
                self.server_mut(id).node_mut().map(Node::heartbeat);
                return self.after_input(id);
            }
            Some(Perturbation::NodeOptions) => self.change_node_options(id),
            Some(Perturbation::Compaction) if self.options.snapshots => return self.compact(id),
            Some(Perturbation::Membership) if self.options.membership => {
                return self.resize_cluster();
            }
            _ => {}
        }
        Ok(())
    }

    fn random_id(&mut self) -> NodeId {
        NodeId::new(self.random.between(1, self.options.servers))
    }

    fn lag(&mut self, id: NodeId, max_delay_us: u64) {
        let ids = self.ids();
        let Some(perturbations) = &mut self.perturbations else {
            return;
        };
        self.machines[Self::index_of(id)].timer_held_until =
            self.now + self.random.below(max_delay_us);
        for from in ids {
            if self.random.chance(500) {
                let until = self.now + self.random.below(max_delay_us);
                perturbations.held_links.insert((from, id), until);
            }
        }
    }

    /// A server has become a candidate.
    pub(super) fn maybe_lag(&mut self, id: NodeId) {
        if let Some(perturbations) = &self.perturbations
            && self.random.chance(perturbations.lagging_candidates)
        {
            self.lag(id, perturbations.max_delay_us);
        }
    }

    /// Some links to a server deliver their last message again.
    pub(super) fn redeliver(&mut self, to: NodeId) {
        for from in self.ids() {
            if let Some(perturbations) = &self.perturbations
                && let Some(packet) = perturbations.last_messages.get(&(from, to))
                && self.random.chance(perturbations.redeliveries)
            {
                let packet = packet.clone();
                self.schedule(0, Event::Arrival { to, packet });
            }
        }
    }

    /// A leader proposes any number of voters, and stays one of them, so that several changes fit into one term.
    fn resize_cluster(&mut self) -> Verdict {
        let leaders = self.nodes().filter(|node| node.role().is_leader());
        let Some(leader) = leaders.max_by_key(|node| node.current_term()) else {
            return Ok(());
        };
        let id = leader.id();
        let mut config = leader.config().clone();
        let share = self.random.between(200, 800);
        let all = self.ids().into_iter();
        let voters = all.filter(|&other| other == id || self.random.chance(share));
        config.new_voters = voters.collect();
        config.non_voters = &config.non_voters - &config.new_voters;
        if !self.server_mut(id).propose_config(config).is_invalid() {
            self.counts.config_changes += 1;
        }
        self.after_input(id)
    }

    fn change_node_options(&mut self, id: NodeId) {
        let server = &mut self.servers[Self::index_of(id)];
        let Some(mut options) = server.node().map(|node| *node.options()) else {
            return;
        };
        let is_stable = self.random.chance(500);
        options.stable_leadership = is_stable.then(StableLeadership::default);
        options.campaign_delay = if self.random.chance(100) { 3 } else { 0 };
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
        let Some(perturbations) = &self.perturbations else {
            return false;
        };
        let is_deferred = matches!(I::content(packet), Content::Snapshot(_))
            && self.random.chance(perturbations.late_transfers)
            && self.servers[Self::index_of(from)].snapshot().is_some();
        if is_deferred {
            let delay = perturbations.delay(&mut self.random);
            self.schedule(delay, Event::Transfer { from, to });
        }
        is_deferred
    }

    /// A server has applied an entry. The state of a leader then goes to random servers as a snapshot, also to itself.
    pub(super) fn send_stray_snapshots(&mut self, id: NodeId) {
        let server = &self.servers[Self::index_of(id)];
        if self.perturbations.is_none()
            || !self.options.snapshots
            || !server.node().is_some_and(|node| node.role().is_leader())
        {
            return;
        }
        for to in self.ids() {
            if let Some(perturbations) = &self.perturbations
                && self.random.chance(perturbations.stray_snapshots)
                && let Some(packet) = self.servers[Self::index_of(id)].snapshot()
            {
                let delay = perturbations.delay(&mut self.random);
                self.schedule(delay, Event::Arrival { to, packet });
            }
        }
    }

    /// Schedules late copies of a packet.
    pub(super) fn duplicate_late(&mut self, to: NodeId, packet: &I::Packet) {
        while let Some(perturbations) = &self.perturbations
            && self.random.chance(perturbations.late_duplicates)
        {
            let delay = perturbations.delay(&mut self.random);
            let packet = packet.clone();
            self.schedule(delay, Event::Arrival { to, packet });
        }
    }

    /// Returns whether this packet is a message on a held link, and arrives later instead.
    pub(super) fn defers_arrival(&mut self, to: NodeId, packet: &I::Packet) -> bool {
        let Some(perturbations) = &mut self.perturbations else {
            return false;
        };
        let Content::Message(message) = I::content(packet) else {
            return false;
        };
        let link = (message.from(), to);
        let held_until = perturbations.held_links.get(&link).copied().unwrap_or(0);
        let is_held = held_until > self.now;
        let packet = packet.clone();
        if is_held {
            self.schedule(held_until - self.now, Event::Arrival { to, packet });
        } else {
            perturbations.last_messages.insert(link, packet);
        }
        is_held
    }
}
