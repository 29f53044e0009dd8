//! [`Recorded`]: a machine of the simulator that reports each call and each output to the recorder.

use std::borrow::Cow;
use std::cell::RefCell;
use std::rc::Rc;

use raftbare::witness::Witness;
use raftbare::{
    ClusterConfig, CommitStatus, Event, LogIndex, LogPosition, Message, Node, NodeId, NodeOptions,
    ReadStatus,
};
use raftbare_sim::integration::{Answer, Content, DiskWork, Durable, Effect, Integration, Read};
use raftbare_sim::random::Random;
use raftbare_sim::state::State;

use crate::recorder::{Recorder, StepId};
use crate::server::{PacketOf, Server};
use crate::step::{Disk, Input, Sent, View};
use crate::tokens::Tokens;
use crate::witness::WitnessMachine;

/// A write stalls for at most this time, in which the followers can commit an entry and then confirm a read.
const MAX_STALL_US: u64 = 400_000;

#[derive(Debug)]
pub(crate) enum Machine<S> {
    Server(S),
    Witness(Box<WitnessMachine>),
}

#[derive(Debug, Clone)]
pub(crate) enum Packet<P> {
    /// `origin` is the step that has sent the message in the packet. A snapshot has none.
    OfServer {
        packet: P,
        origin: Option<StepId>,
    },
    OfWitness(Message),
}

/// The witnesses of a cluster, and how its servers use them.
#[derive(Debug, Clone)]
pub(crate) struct WitnessSettings {
    pub(crate) ids: Vec<NodeId>,
    pub(crate) patience: u8,
    /// The probabilities per mille that a proposal is followed by a new limit, by a probe, and by a renewal of the list.
    pub(crate) limits: u64,
    pub(crate) probes: u64,
    pub(crate) renewals: u64,
}

#[derive(Debug)]
pub(crate) struct Recorded<S> {
    id: NodeId,
    machine: Machine<S>,
    settings: WitnessSettings,
    /// The probability per mille that a write of a leader stalls.
    stalls: u64,
    random: Random,
    recorder: Rc<RefCell<Recorder>>,
    tokens: Tokens,
    /// The reads of a replica. It gets the place in this list as the bound of a read, and returns that in the answer.
    reads: Vec<BegunRead>,
}

#[derive(Debug, Clone, Copy)]
struct BegunRead {
    step: StepId,
    bound: LogIndex,
}

impl<S: Server> Recorded<S> {
    pub(crate) fn new(
        id: NodeId,
        mut machine: Machine<S>,
        settings: WitnessSettings,
        stalls: u64,
        random: Random,
        recorder: Rc<RefCell<Recorder>>,
    ) -> Self {
        if let Machine::Server(server) = &mut machine {
            server.set_witnesses(&settings.ids, settings.patience);
        }
        Self {
            id,
            machine,
            settings,
            stalls,
            random,
            recorder,
            tokens: Tokens::default(),
            reads: Vec::new(),
        }
    }

    fn server(&self) -> Option<&S::Inner> {
        match &self.machine {
            Machine::Server(server) => Some(server.inner()),
            Machine::Witness(_) => None,
        }
    }

    fn server_mut(&mut self) -> Option<&mut S::Inner> {
        match &mut self.machine {
            Machine::Server(server) => Some(server.inner_mut()),
            Machine::Witness(_) => None,
        }
    }

    fn view(&self) -> Option<View> {
        match &self.machine {
            Machine::Server(server) => server.inner().node().map(View::of_server),
            Machine::Witness(it) => Some(View::of_witness(it.witness.as_ref()?.record())),
        }
    }

    fn disk(&self) -> Disk {
        let durable = self.durable();
        Disk {
            term: durable.current_term,
            vote: durable.voted_for,
            log: durable.entries.into_owned(),
        }
    }

    /// Records a step, if the node is running.
    fn record(&self, input: Input) -> Option<StepId> {
        let step = self
            .recorder
            .borrow_mut()
            .push(self.id, input, self.view()?);
        self.compare_with_disk();
        let late_reads = self.tokens.poll_earlier_terms(self.node()?);
        self.recorder.borrow_mut().answer_in(step, late_reads);
        Some(step)
    }

    /// Records a step if the view has changed. Other calls have nothing that the checker could reject.
    fn record_change(&self) {
        let is_new = |view| self.recorder.borrow().is_new(self.id, &view);
        if self.view().is_some_and(is_new) {
            self.record(Input::Other);
        }
    }

    fn compare_with_disk(&self) {
        let node = self.server().and_then(Integration::node);
        if node.is_some_and(|node| !node.options().asynchronous_storage) {
            let mut recorder = self.recorder.borrow_mut();
            recorder.compare_with_disk(self.id, &self.durable().entries);
        }
    }

    /// Makes a call of a server, and records it. A witness has no such call.
    fn call<T>(&mut self, call: impl FnOnce(&mut S::Inner) -> T) -> Option<T> {
        let result = call(self.server_mut()?);
        self.record_change();
        Some(result)
    }

    fn record_arrival(&self, message: Message) {
        let matched = self.node().and_then(|it| it.match_index(message.from()));
        self.record(Input::Receive { message, matched });
    }

    fn record_departure(&self, message: Message, to: Option<NodeId>) -> StepId {
        let is_of_leader = matches!(message, Message::AppendEntriesCall { .. });
        let disk = (!is_of_leader).then(|| self.disk());
        self.recorder.borrow_mut().send(Sent { message, to, disk })
    }

    fn depart(&self, packet: PacketOf<S>, to: Option<NodeId>) -> Packet<PacketOf<S>> {
        let origin = message_in::<S>(&packet).map(|it| self.record_departure(it, to));
        Packet::OfServer { packet, origin }
    }

    fn receive_from_server(&mut self, packet: PacketOf<S>, origin: Option<StepId>) {
        let message = message_in::<S>(&packet);
        match (&mut self.machine, message) {
            (Machine::Server(server), Some(mut message)) => {
                if let (Some(len), Some(origin)) = (server.room_for(&message), origin) {
                    if let Message::AppendEntriesCall { entries, .. } = &mut message {
                        entries.truncate(len);
                    }
                    self.recorder.borrow_mut().shorten(origin, message.clone());
                }
                server.inner_mut().receive(packet);
                self.record_arrival(message);
            }
            (Machine::Server(_), None) => drop(self.call(|server| server.receive(packet))),
            (Machine::Witness(witness), Some(message)) => {
                let (sender, reply) = (message.from(), witness.receive(message.clone()));
                if let Some(reply) = &reply {
                    witness.send(sender, reply.clone());
                }
                self.record_arrival(message);
                if let Some(reply) = reply {
                    self.record_departure(reply, Some(sender));
                }
            }
            (Machine::Witness(_), None) => {}
        }
    }

    /// Sometimes changes the limit of the witnesses, probes them, or sets them anew, as the policies of a runtime do.
    fn steer_witnesses(&mut self) {
        let (Machine::Server(server), random) = (&mut self.machine, &mut self.random) else {
            return;
        };
        if random.chance(self.settings.limits) {
            let near = server.inner().commit_index() + LogIndex::new(random.below(8));
            server.set_witness_limit(random.chance(400).then_some(near));
        }
        if random.chance(self.settings.probes) {
            server.probe_witnesses();
        }
        if random.chance(self.settings.renewals) {
            server.renew_witnesses(&self.settings.ids);
        }
    }
}

fn message_in<S: Server>(packet: &PacketOf<S>) -> Option<Message> {
    match S::Inner::content(packet) {
        Content::Message(message) => Some(Cow::into_owned(message)),
        Content::Snapshot(_) | Content::Part(_) => None,
    }
}

/// Replaces the packet of an effect. `wrap` also gets the receiver, if there is a single one.
fn map_packet<P, Q>(effect: Effect<P>, wrap: impl FnOnce(P, Option<NodeId>) -> Q) -> Effect<Q> {
    match effect {
        Effect::Send(to, packet) => Effect::Send(to, wrap(packet, Some(to))),
        Effect::Broadcast(packet) => Effect::Broadcast(wrap(packet, None)),
        Effect::SetTimer => Effect::SetTimer,
        Effect::Append(entries) => Effect::Append(entries),
        Effect::Stored => Effect::Stored,
        Effect::Done => Effect::Done,
        Effect::Failed(violation) => Effect::Failed(violation),
    }
}

impl<S: Server> Integration for Recorded<S> {
    type Packet = Packet<PacketOf<S>>;

    fn node(&self) -> Option<&Node> {
        match &self.machine {
            Machine::Server(server) => server.inner().node(),
            Machine::Witness(it) => it.witness.as_ref().map(Witness::node),
        }
    }

    /// The simulator uses this only for heartbeats. The next step records what they have changed.
    fn node_mut(&mut self) -> Option<&mut Node> {
        self.server_mut()?.node_mut()
    }

    fn set_node_options(&mut self, options: NodeOptions) {
        self.call(|server| server.set_node_options(options));
    }

    fn take_liberties(&mut self) {
        if let Some(server) = self.server_mut() {
            server.take_liberties();
        }
    }

    fn create_cluster(&mut self, voters: &[NodeId]) {
        self.call(|server| server.create_cluster(voters));
    }

    fn handle_timeout(&mut self) {
        match &mut self.machine {
            Machine::Server(server) => server.handle_timeout(),
            Machine::Witness(it) => it.witness.iter_mut().for_each(Witness::handle_timeout),
        }
        self.record(Input::Other);
    }

    fn propose(&mut self, command: u64) -> LogPosition {
        let position = self.call(|server| server.propose(command));
        self.steer_witnesses();
        position.unwrap_or(LogPosition::INVALID)
    }

    fn propose_config(&mut self, config: ClusterConfig) -> LogPosition {
        // Witnesses alone elect no leader, so the rest of the trace would be empty.
        let is_witness = |id| self.settings.ids.contains(id);
        if config.is_joint_consensus() && config.new_voters.iter().all(is_witness) {
            return LogPosition::INVALID;
        }
        let position = self.call(|server| server.propose_config(config));
        position.unwrap_or(LogPosition::INVALID)
    }

    fn begin_read(&mut self, bound: LogIndex) -> Option<Read> {
        let place = LogIndex::new(self.reads.len() as u64);
        let read = self.server_mut()?.begin_read(place);
        let step = self.record(Input::Other)?;
        let Some(read) = read else {
            self.reads.push(BegunRead { step, bound });
            return None;
        };
        let term = self.node()?.current_term();
        self.tokens.push(read.token, term, step);
        Some(Read { bound, ..read })
    }

    fn read_status(&self, read: &Read) -> ReadStatus {
        let server = self.server();
        let status = server.map_or(ReadStatus::Lost, |it| it.read_status(read));
        if let ReadStatus::Ready(index) = status {
            let begun = self.tokens.step_of(read.token);
            self.recorder.borrow_mut().answer_read(begun, index);
        }
        status
    }

    fn next_answer(&mut self) -> Option<Answer> {
        let answer = self.server_mut()?.next_answer()?;
        let Answer::Read { bound: place, seen } = answer else {
            return Some(answer);
        };
        let BegunRead { step, bound } = self.reads[place.get() as usize];
        self.recorder.borrow_mut().answer_read(step, seen);
        Some(Answer::Read { bound, seen })
    }

    fn transfer_leadership(&mut self, to: Option<NodeId>) -> bool {
        self.call(|server| server.transfer_leadership(to)) == Some(true)
    }

    fn receive(&mut self, packet: Self::Packet) {
        match (packet, &mut self.machine) {
            (Packet::OfServer { packet, origin }, _) => self.receive_from_server(packet, origin),
            (Packet::OfWitness(reply), Machine::Server(server)) => {
                server.receive_from_witness(reply.clone());
                self.record_arrival(reply);
            }
            (Packet::OfWitness(_), Machine::Witness(_)) => {}
        }
    }

    fn next_effect(&mut self) -> Option<Effect<Self::Packet>> {
        let server = match &mut self.machine {
            Machine::Server(server) => server,
            Machine::Witness(witness) => {
                let effect = witness.next_effect()?;
                return Some(map_packet(effect, |reply, _| Packet::OfWitness(reply)));
            }
        };
        let before = server.witnesses().cloned();
        let effect = server.next_effect();
        // A replica hides its calls until their batch is stored. But each call to a witness changes the rows.
        if server.witnesses() != before.as_ref() {
            self.record(Input::CallWitnesses);
        } else {
            self.record_change();
            self.compare_with_disk();
        }
        Some(map_packet(effect?, |packet, to| self.depart(packet, to)))
    }

    fn cut(&self, packet: &mut Self::Packet, len: usize) {
        if let (Some(server), Packet::OfServer { packet, origin }) = (self.server(), packet) {
            let whole = message_in::<S>(packet);
            server.cut(packet, len);
            let shorter = message_in::<S>(packet).filter(|it| Some(it) != whole.as_ref());
            if let (Some(call), Some(origin)) = (shorter, *origin) {
                self.recorder.borrow_mut().shorten(origin, call);
            }
        }
    }

    fn take_snapshot(&mut self) {
        self.call(Integration::take_snapshot);
    }

    fn snapshot(&self) -> Option<Self::Packet> {
        let packet = self.server()?.snapshot()?;
        self.record_change();
        let index = self.state().applied;
        self.recorder.borrow_mut().offer_snapshot(self.id, index);
        Some(self.depart(packet, None))
    }

    fn finish_disk_work(&mut self) {
        self.call(Integration::finish_disk_work);
    }

    fn lose_power(&mut self, random: &mut Random) {
        match &mut self.machine {
            Machine::Server(server) => server.inner_mut().lose_power(random),
            Machine::Witness(witness) => witness.lose_power(),
        }
        self.tokens = Tokens::default();
        self.recorder.borrow_mut().crash(self.id, &self.disk());
    }

    fn restart(&mut self) {
        match &mut self.machine {
            Machine::Server(server) => {
                server.inner_mut().restart();
                server.set_witnesses(&self.settings.ids, self.settings.patience);
            }
            Machine::Witness(witness) => witness.restart(),
        }
        self.record(Input::Restart);
    }

    fn durable(&self) -> Durable<'_> {
        match &self.machine {
            Machine::Server(server) => server.inner().durable(),
            Machine::Witness(witness) => witness.durable(),
        }
    }

    fn content(packet: &Self::Packet) -> Content<'_> {
        match packet {
            Packet::OfServer { packet, .. } => S::Inner::content(packet),
            // The simulator would take a grant for the acknowledgement of entries that the witness does not have.
            Packet::OfWitness(_) => Content::Part(LogPosition::ZERO),
        }
    }

    fn next_event(&mut self) -> Option<Event> {
        self.server_mut()?.next_event()
    }

    fn apply_next(&mut self) -> Result<bool, &'static str> {
        self.server_mut().map_or(Ok(false), Integration::apply_next)
    }

    fn disk_work(&mut self) -> DiskWork {
        let may_stall = self.stalls > 0 && self.node().is_some_and(|it| it.role().is_leader());
        let server = self.server_mut();
        match server.map_or(DiskWork::None, Integration::disk_work) {
            DiskWork::Begins(time_us) if may_stall && self.random.chance(self.stalls) => {
                DiskWork::Begins(time_us + self.random.below(MAX_STALL_US))
            }
            work => work,
        }
    }

    fn has_ended(&self) -> bool {
        self.server().is_some_and(Integration::has_ended)
    }

    fn command(&self, position: LogPosition) -> Option<u64> {
        self.server()?.command(position)
    }

    fn state(&self) -> State {
        self.server().map(Integration::state).unwrap_or_default()
    }

    fn commit_status(&self, position: LogPosition) -> Option<CommitStatus> {
        self.server()?.commit_status(position)
    }

    fn commit_index(&self) -> LogIndex {
        let server = self.server();
        server.map_or(LogIndex::ZERO, Integration::commit_index)
    }
}
