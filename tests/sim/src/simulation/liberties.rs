//! Everything that the documentation of [`Node`] allows a runtime, and that a usual runtime rarely does.

use alloc::collections::BTreeMap;

use raftbare::{Node, NodeId, StableLeadership};

use super::{Event, Simulation};
use crate::checker::Verdict;
use crate::integration::{Content, Integration};
use crate::random::Random;

/// How often one run takes each liberty. Probabilities are per mille, and times in microseconds.
#[derive(Debug, Clone)]
pub(super) struct Liberties<P> {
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
    /// The probability that the state after an entry reaches a server as a snapshot.
    stray_snapshots: u64,
    /// The probability that a link delivers its last message again in an [echo](Liberty::Echo).
    echoes: u64,
    /// The probability that a new candidate [lags](Liberty::Lag). Otherwise that role is too short for much to happen.
    lagging_candidates: u64,
    /// Until when each link delivers nothing, by sender and receiver.
    held_links: BTreeMap<(NodeId, NodeId), u64>,
    /// The message that each link has delivered last, by sender and receiver.
    last_messages: BTreeMap<(NodeId, NodeId), P>,
}

/// Something that happens to a random server.
#[derive(Debug, Clone, Copy)]
enum Liberty {
    /// Its timer and some links to it are held, each for a time of its own.
    Lag,
    /// It gets inputs, but executes no actions for a long time.
    Busy,
    /// Its timer fires early, together with those of some other servers.
    Timeouts,
    /// It sends its state to some other servers as a snapshot, whatever their roles and terms.
    Snapshots,
    /// Some links to it deliver their last message again. This also follows each snapshot, which changes what they mean.
    Echo,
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
    const ALL: [Self; 9] = [
        Self::Lag,
        Self::Busy,
        Self::Timeouts,
        Self::Snapshots,
        Self::Heartbeat,
        Self::NodeOptions,
        Self::Compaction,
        Self::Membership,
        Self::Echo,
    ];
}

impl<P> Liberties<P> {
    fn draw(random: &mut Random) -> Self {
        let mut some = |most: u64| match random.chance(750) {
            true => random.between(1, most),
            false => 0,
        };
        Self {
            weights: Liberty::ALL.map(|_| some(10)),
            repeats: some(200),
            late_transfers: some(1_000),
            stray_snapshots: some(1_000),
            echoes: some(1_000),
            lagging_candidates: some(600),
            every_us: 128_000 >> random.below(7),
            longest_us: random.between(200_000, 2_000_000),
            held_links: BTreeMap::new(),
            last_messages: BTreeMap::new(),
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
        random.below(self.longest_us) >> random.below(14)
    }
}

impl<I: Integration> Simulation<I> {
    /// From now until [`heal`](Self::heal), also does what the documentation of [`Node`] allows a runtime, but a usual
    /// runtime rarely does. The seed selects a mixture of these liberties:
    ///
    /// - A transfer of a snapshot begins late, also after its sender's term, and then carries the sender's newest state.
    /// - A snapshot of any committed index reaches any server, in any role and term.
    /// - A packet arrives many times, over several terms, and again right after a snapshot.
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
            Some(Liberty::Echo) => self.echo(id),
            Some(Liberty::Heartbeat) => {
                self.server_mut(id).node_mut().map(Node::heartbeat);
                return self.follow_input(id);
            }
            Some(Liberty::NodeOptions) => self.change_node_options(id),
            Some(Liberty::Compaction) if self.options.snapshots => return self.compact(id),
            Some(Liberty::Membership) if self.options.membership => {
                return self.resize_cluster();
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
        self.machines[Self::index_of(id)].timer_held_until =
            self.now + self.random.below(longest_us);
        for from in ids {
            if self.random.chance(500) {
                let until = self.now + self.random.below(longest_us);
                liberties.held_links.insert((from, id), until);
            }
        }
    }

    /// A server has become a candidate.
    pub(super) fn lag_by_chance(&mut self, id: NodeId) {
        if let Some(liberties) = &self.liberties
            && self.random.chance(liberties.lagging_candidates)
        {
            self.lag(id, liberties.longest_us);
        }
    }

    /// Some links to a server deliver their last message again.
    pub(super) fn echo(&mut self, to: NodeId) {
        for from in self.ids() {
            if let Some(liberties) = &self.liberties
                && let Some(packet) = liberties.last_messages.get(&(from, to))
                && self.random.chance(liberties.echoes)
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
        let (id, mut config) = (leader.id(), leader.config().clone());
        let share = self.random.between(200, 800);
        let all = self.ids().into_iter();
        let voters = all.filter(|&other| other == id || self.random.chance(share));
        config.new_voters = voters.collect();
        config.non_voters = &config.non_voters - &config.new_voters;
        if !self.server_mut(id).propose_config(config).is_invalid() {
            self.counts.config_changes += 1;
        }
        self.follow_input(id)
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

    /// A server has applied an entry. The state of a leader then goes to random servers as a snapshot, also to itself.
    pub(super) fn scatter_snapshot(&mut self, id: NodeId) {
        let server = &self.servers[Self::index_of(id)];
        if self.liberties.is_none()
            || !self.options.snapshots
            || !server.node().is_some_and(|node| node.role().is_leader())
        {
            return;
        }
        for to in self.ids() {
            if let Some(liberties) = &self.liberties
                && self.random.chance(liberties.stray_snapshots)
                && let Some(packet) = self.servers[Self::index_of(id)].snapshot()
            {
                let delay = liberties.delay(&mut self.random);
                self.schedule(delay, Event::Arrival { to, packet });
            }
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

    /// Returns whether this packet is a message on a held link, and arrives later instead.
    pub(super) fn defers_arrival(&mut self, to: NodeId, packet: &I::Packet) -> bool {
        let Some(liberties) = &mut self.liberties else {
            return false;
        };
        let Content::Message(message) = I::content(packet) else {
            return false;
        };
        let link = (message.from(), to);
        let held_until = liberties.held_links.get(&link).copied().unwrap_or(0);
        let (is_held, packet) = (held_until > self.now, packet.clone());
        if is_held {
            self.schedule(held_until - self.now, Event::Arrival { to, packet });
        } else {
            liberties.last_messages.insert(link, packet);
        }
        is_held
    }
}
