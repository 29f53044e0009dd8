//! A harness in simulated time: replicas with timers, links with latency and bandwidth, and disks that
//! take time to sync.

use std::collections::{BTreeMap, BTreeSet};

use raftbare::replica::{
    Batch, Change, ChangeOutcome, Output, Replica, ReplicaOptions, Stored, Ticket,
};
use raftbare::{ClusterConfig, LogIndex, LogPosition, Message, Role};
use raftbare_sim::random::Random;
use raftbare_tests::values::{id, ids};

/// The first byte of an envelope with a chunk of a snapshot.
const CHUNK: u8 = 0x26;

/// How a node is connected to all others, and how fast its disk is.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Site {
    /// The one-way latency, without the transmission time.
    pub(crate) delay_us: u64,
    /// How many bytes the link carries in a millisecond, in each direction.
    pub(crate) bytes_per_ms: u64,
    /// How many of a thousand envelopes get lost.
    pub(crate) loss_per_mille: u64,
    /// How many of a thousand envelopes take twice as long, so that others overtake them.
    pub(crate) late_per_mille: u64,
    /// How many of a thousand envelopes arrive again, after twice the time.
    pub(crate) duplicates_per_mille: u64,
    pub(crate) sync_us: u64,
    /// Whether the node drops snapshot chunks that arrive while its disk is busy.
    pub(crate) drops_chunks: bool,
}

impl Site {
    /// On the same machine as the others, with a disk that takes no time.
    pub(crate) const NEAR: Self = Self {
        delay_us: 1_000,
        bytes_per_ms: 1_000_000,
        loss_per_mille: 0,
        late_per_mille: 0,
        duplicates_per_mille: 0,
        sync_us: 0,
        drops_chunks: false,
    };
}

pub(crate) struct Member {
    pub(crate) site: Site,
    /// `None` while the node is switched off.
    pub(crate) replica: Option<Replica<Vec<u8>>>,
    rows: BTreeMap<u64, Vec<u8>>,
    /// The time at which the current write completes, and its batch.
    writing: Option<(u64, Batch<Vec<u8>>)>,
    timer_us: u64,
    /// Until when the outbound and the inbound link are busy.
    busy_us: [u64; 2],
    /// Number of snapshots that were loaded.
    pub(crate) loads: usize,
}

/// The outcome of a proposal.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Outcome {
    Applied,
    Config(ClusterConfig),
    Unknown,
    Rejected,
}

/// The outputs that clients see, by node.
#[derive(Default)]
pub(crate) struct History {
    pub(crate) commands: BTreeMap<u64, Vec<Vec<u8>>>,
    pub(crate) outcomes: BTreeMap<(u64, Ticket), Outcome>,
}

impl History {
    fn record(&mut self, node: u64, output: Output<'_, Vec<u8>>) {
        let (ticket, outcome) = match output {
            Output::Apply {
                payload, ticket, ..
            } => {
                self.commands.entry(node).or_default().push(payload.clone());
                (ticket, Outcome::Applied)
            }
            Output::ConfigCommitted {
                config, outcome, ..
            } => (outcome.map(ChangeOutcome::ticket), Outcome::Config(config)),
            Output::Unknown(ticket) => (Some(ticket), Outcome::Unknown),
            Output::Rejected(ticket) => (Some(ticket), Outcome::Rejected),
            other => panic!("{other:?}"),
        };
        if let Some(ticket) = ticket {
            let other = self.outcomes.insert((node, ticket), outcome);
            assert_eq!(other, None, "{ticket} ends twice");
        }
    }
}

/// A cluster with node IDs from 1. All snapshots have the same bytes.
pub(crate) struct Timed {
    pub(crate) members: BTreeMap<u64, Member>,
    /// Nodes that do not run, and neither send nor receive.
    pub(crate) paused: BTreeSet<u64>,
    /// Optional, because a history keeps every command.
    pub(crate) history: Option<History>,
    /// Whether nodes compact their logs without a snapshot.
    pub(crate) is_on_disk: bool,
    options: ReplicaOptions,
    pub(crate) random: Random,
    /// Envelopes by arrival time and sequence number: sender, receiver, bytes.
    in_flight: BTreeMap<(u64, u64), (u64, u64, Vec<u8>)>,
    sent: u64,
    pub(crate) now_us: u64,
    pub(crate) state: Vec<u8>,
    /// Chunks of snapshots that were sent, and their bytes.
    pub(crate) chunks: usize,
    pub(crate) chunk_bytes: usize,
    /// Calls with entries that were sent to each node, and the entries in them.
    pub(crate) calls: BTreeMap<u64, (usize, usize)>,
    /// The bytes of all envelopes that were sent to each node.
    pub(crate) bytes_to: BTreeMap<u64, usize>,
    /// Number of envelopes that were lost or late.
    pub(crate) faults: usize,
}

impl Timed {
    /// Nodes 1 to 3, led by node 1. Envelopes to and from node 3 take this long.
    pub(crate) fn new(options: &ReplicaOptions, delay_ms: u64) -> Self {
        let far = Site {
            delay_us: delay_ms * 1_000,
            ..Site::NEAR
        };
        Self::with_sites(options, &[Site::NEAR, Site::NEAR, far])
    }

    /// A cluster of nodes at these sites, led by node 1.
    pub(crate) fn with_sites(options: &ReplicaOptions, sites: &[Site]) -> Self {
        let mut this = Self {
            members: BTreeMap::new(),
            paused: BTreeSet::new(),
            history: None,
            is_on_disk: false,
            options: options.clone(),
            random: Random::new(1),
            in_flight: BTreeMap::new(),
            sent: 0,
            now_us: 0,
            state: vec![7; 100],
            chunks: 0,
            chunk_bytes: 0,
            calls: BTreeMap::new(),
            bytes_to: BTreeMap::new(),
            faults: 0,
        };
        for (node, &site) in (1..).zip(sites) {
            this.add(node, site);
        }
        let voters: Vec<u64> = this.members.keys().copied().collect();
        assert!(this.replica(1).create_cluster(&ids(&voters)));
        this.advance(700);
        assert_eq!(this.leader(), 1);
        this
    }

    /// Nodes 1 to 3 with default options, led by node 1, and a [`History`]. The seed decides later timeouts.
    pub(crate) fn with_history(seed: u64) -> Self {
        Self {
            history: Some(History::default()),
            random: Random::new(seed),
            ..Self::new(&ReplicaOptions::default(), 1)
        }
    }

    /// Starts a node with an empty disk.
    pub(crate) fn add(&mut self, node: u64, site: Site) {
        let member = Member {
            site,
            replica: Some(Replica::start(id(node), self.options.clone())),
            rows: BTreeMap::new(),
            writing: None,
            timer_us: u64::MAX,
            busy_us: [0; 2],
            loads: 0,
        };
        self.members.insert(node, member);
    }

    pub(crate) fn member(&mut self, node: u64) -> &mut Member {
        self.members.get_mut(&node).expect("a node")
    }

    pub(crate) fn replica(&mut self, node: u64) -> &mut Replica<Vec<u8>> {
        self.member(node).replica.as_mut().expect("it is on")
    }

    /// The only leader.
    #[track_caller]
    pub(crate) fn leader(&self) -> u64 {
        let is_leader = |member: &Member| {
            let replica = member.replica.as_ref();
            replica.is_some_and(|replica| replica.node().role().is_leader())
        };
        let mut leaders = self.members.iter().filter(|(_, member)| is_leader(member));
        let (&leader, _) = leaders.next().expect("there is a leader");
        assert!(leaders.next().is_none(), "there is one leader");
        leader
    }

    /// The leader of the newest term among the nodes that run.
    pub(crate) fn newest_leader(&self) -> Option<u64> {
        let members = self
            .members
            .iter()
            .filter(|(node, _)| !self.paused.contains(node));
        let nodes = members.filter_map(|(_, member)| Some(member.replica.as_ref()?.node()));
        let leaders = nodes.filter(|node| node.role().is_leader());
        Some(leaders.max_by_key(|node| node.current_term())?.id().get())
    }

    /// The configuration in force at this node.
    pub(crate) fn config(&self, node: u64) -> ClusterConfig {
        let replica = self.members[&node].replica.as_ref();
        replica.map_or(ClusterConfig::new(), |replica| {
            replica.node().config().clone()
        })
    }

    pub(crate) fn applied(&self, node: u64) -> u64 {
        let replica = self.members[&node].replica.as_ref();
        replica.map_or(0, |replica| replica.applied().get())
    }

    /// Sets the size of later snapshots.
    pub(crate) fn set_state_len(&mut self, len: usize) {
        self.state = (0..len).map(|at| (at * 31 + at / 251) as u8).collect();
    }

    #[track_caller]
    pub(crate) fn propose(&mut self, len: usize) {
        assert!(self.try_propose(len), "the leader accepts it");
    }

    /// Proposes a command. Returns whether a leader has accepted it.
    pub(crate) fn try_propose(&mut self, len: usize) -> bool {
        let mut replicas = self
            .members
            .values_mut()
            .filter_map(|member| member.replica.as_mut());
        let leader = replicas.find(|replica| replica.node().role().is_leader());
        leader.is_some_and(|replica| replica.propose(vec![1; len]).is_ok())
    }

    /// Switches a node off. Batches that are not synced are lost.
    pub(crate) fn switch_off(&mut self, node: u64) {
        let member = self.member(node);
        member.replica = None;
        member.writing = None;
        member.timer_us = u64::MAX;
    }

    /// Switches a node on again, with these options.
    pub(crate) fn switch_on(&mut self, node: u64, options: &ReplicaOptions) {
        let member = self.member(node);
        let mut stored = Stored::default();
        for (&key, row) in &member.rows {
            stored.load(key, row).expect("the rows are intact");
        }
        let start = stored.fitting_start();
        let replica = Replica::restart(id(node), options.clone(), stored, start);
        member.replica = Some(replica.expect("the store is consistent"));
    }

    /// Takes a snapshot at this node now.
    pub(crate) fn snapshot(&mut self, node: u64) {
        let state = std::mem::take(&mut self.state);
        let replica = self.replica(node);
        let mut new = replica.begin_snapshot().expect("something was applied");
        new.write(&state);
        assert!(replica.finish_snapshot(new));
        self.state = state;
    }

    /// Advances the simulated time.
    pub(crate) fn advance(&mut self, ms: u64) {
        for _ in 0..ms {
            self.now_us += 1_000;
            while let Some(entry) = self.in_flight.first_entry()
                && let &(arrival_us, _) = entry.key()
                && arrival_us <= self.now_us
            {
                let (from, to, bytes) = entry.remove();
                let is_paused = self.paused.contains(&from) || self.paused.contains(&to);
                let member = self.members.get_mut(&to).expect("a node");
                let is_busy = member.site.drops_chunks && member.writing.is_some();
                let is_dropped = is_paused || is_busy && bytes.first() == Some(&CHUNK);
                if let Some(replica) = member.replica.as_mut().filter(|_| !is_dropped) {
                    // A node with lower limits refuses what is too long for it.
                    let is_accepted = replica.receive(&bytes).is_ok();
                    assert!(
                        is_accepted || self.history.is_none(),
                        "an envelope is refused"
                    );
                }
            }
            let nodes: Vec<u64> = self.members.keys().copied().collect();
            nodes.into_iter().for_each(|node| self.run(node));
        }
    }

    /// Advances the time until `condition` holds. Returns the elapsed milliseconds.
    #[track_caller]
    pub(crate) fn advance_until(&mut self, max_ms: u64, condition: impl Fn(&Self) -> bool) -> u64 {
        for ms in 0..max_ms {
            if condition(self) {
                return ms;
            }
            self.advance(1);
        }
        panic!("the condition does not hold within {max_ms} ms");
    }

    fn run(&mut self, node: u64) {
        let now = self.now_us;
        let member = self.members.get_mut(&node).expect("a node");
        let (Some(replica), false) = (&mut member.replica, self.paused.contains(&node)) else {
            return;
        };
        if member.timer_us <= now {
            member.timer_us = u64::MAX;
            replica.handle_timeout();
        }
        let mut envelopes = Vec::new();
        loop {
            if replica.wants_snapshot() && self.is_on_disk {
                assert!(replica.compact_log(replica.applied()));
            } else if replica.wants_snapshot()
                && let Some(mut new) = replica.begin_snapshot()
            {
                new.write(&self.state);
                assert!(replica.finish_snapshot(new));
            }
            if member.writing.is_none()
                && let Some(batch) = replica.next_batch()
            {
                let writes = !batch.is_empty();
                let sync_us = if writes { member.site.sync_us } else { 0 };
                member.writing = Some((now + sync_us, batch));
            }
            let Some((_, batch)) = member.writing.take_if(|(done_us, _)| *done_us <= now) else {
                break;
            };
            store(&mut member.rows, &batch);
            for output in replica.persisted(batch) {
                let mut bytes = Vec::new();
                let to = match output {
                    Output::SetTimer(role) => {
                        let timeout_ms = match role {
                            Role::Leader => 50,
                            Role::Candidate => self.random.between(150, 300),
                            Role::Follower => self.random.between(300, 600),
                        };
                        member.timer_us = now + timeout_ms * 1_000;
                        continue;
                    }
                    Output::Send(to, envelope) => {
                        if let Some(Message::AppendEntriesCall { entries, .. }) = envelope.message()
                            && !entries.is_empty()
                        {
                            let (calls, sent_entries) = self.calls.entry(to.get()).or_default();
                            *calls += 1;
                            *sent_entries += entries.len();
                        }
                        envelope.encode(&mut bytes).expect("a Vec grows");
                        to.get()
                    }
                    Output::SendChunk(to, chunk) => {
                        self.chunks += 1;
                        self.chunk_bytes += chunk.len();
                        let start = usize::try_from(chunk.offset()).expect("small");
                        let part = &self.state[start..start + chunk.len()];
                        chunk.encode(part, &mut bytes).expect("a Vec grows");
                        to.get()
                    }
                    Output::LoadSnapshot(_) => {
                        member.loads += 1;
                        continue;
                    }
                    other => {
                        if let Some(history) = &mut self.history {
                            history.record(node, other);
                        }
                        continue;
                    }
                };
                envelopes.push((to, bytes));
            }
        }
        for (to, bytes) in envelopes {
            self.send(node, to, bytes);
        }
    }

    /// Puts an envelope on the links of both nodes, one after the other.
    fn send(&mut self, from: u64, to: u64, bytes: Vec<u8>) {
        if !self.members.contains_key(&to) {
            return;
        }
        *self.bytes_to.entry(to).or_default() += bytes.len();
        let mut time = self.now_us;
        for (node, direction) in [(from, 0), (to, 1)] {
            let member = self.members.get_mut(&node).expect("a node");
            let site = member.site;
            if self.random.chance(site.loss_per_mille) {
                self.faults += 1;
                return;
            }
            let start = time.max(member.busy_us[direction]);
            time = start + bytes.len() as u64 * 1_000 / site.bytes_per_ms;
            member.busy_us[direction] = time;
        }
        let [one, other] = [from, to].map(|node| self.members[&node].site);
        let delay_us = one.delay_us.max(other.delay_us);
        let mut happens = |per_mille| per_mille > 0 && self.random.chance(per_mille);
        let is_late = happens(one.late_per_mille + other.late_per_mille);
        if happens(one.duplicates_per_mille + other.duplicates_per_mille) {
            self.schedule(time + 2 * delay_us, (from, to, bytes.clone()));
        }
        if is_late {
            self.faults += 1;
            time += delay_us;
        }
        self.schedule(time + delay_us, (from, to, bytes));
    }

    fn schedule(&mut self, arrival_us: u64, envelope: (u64, u64, Vec<u8>)) {
        self.sent += 1;
        self.in_flight.insert((arrival_us, self.sent), envelope);
    }

    /// The lengths of the payloads after the start of the log, up to the snapshot. All are of the first term.
    pub(crate) fn retained_lengths(&mut self, node: u64) -> Vec<usize> {
        let replica = self.replica(node);
        let log = replica.node().log();
        let snapshot = log.snapshot_position();
        let range = replica.node().log_start().index.get() + 1..=snapshot.index.get();
        let payload_len = |index| {
            let index = LogIndex::new(index);
            let position = LogPosition { index, ..snapshot };
            replica.payload(position).map_or(0, Vec::len)
        };
        range.map(payload_len).collect()
    }
}

/// Writes the changes of a batch to the rows.
fn store(rows: &mut BTreeMap<u64, Vec<u8>>, batch: &Batch<Vec<u8>>) {
    for change in batch.changes() {
        match change {
            Change::Remove(keys) => {
                let above = match keys.end().checked_add(1) {
                    Some(end) => rows.split_off(&end),
                    None => BTreeMap::new(),
                };
                rows.split_off(keys.start());
                rows.extend(above);
            }
            Change::Put(key, value) => {
                let mut bytes = Vec::new();
                value.encode(&mut bytes).expect("a Vec grows");
                rows.insert(key, bytes);
            }
        }
    }
}
