//! [`RawScriptWorld`]: a simulated cluster that a script drives step by step.

use super::codes::{MessageOutcome, RecordedKind};
use super::event::put_event;
use super::wire::{PutSimulator, put_packet, text};
use crate::buffer::Buffer;
use crate::codes::CommitStatusCode;
use crate::results::{Put, role_code};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use raftbare::{CommitStatus, LogIndex, LogPosition, NodeId, Term};
use raftbare_sim::checker::Violation;
use raftbare_sim::script::{Event, Recorded, Script, World, read};
use raftbare_sim::server::Server;
use wasm_bindgen::prelude::wasm_bindgen;

/// A [`World`].
#[wasm_bindgen]
#[derive(Debug, Default)]
pub struct RawScriptWorld {
    world: World,
    buffer: Buffer,
}

/// The result of playing lines of a script.
#[derive(Default)]
struct ScriptResult {
    /// The syntax error, with its line.
    error: Option<(usize, String)>,
    /// The violation, with its line.
    violation: Option<(usize, Violation)>,
    events: Vec<String>,
    recorded: Vec<Recorded>,
    /// The events as values, each with what the verb does to messages.
    details: Vec<(MessageOutcome, Event)>,
}

impl ScriptResult {
    fn put(self, result: &mut Vec<u8>) {
        result.byte(u8::from(self.error.is_some()));
        if let Some((line, what)) = self.error {
            result.number(line as u64);
            result.text(&what);
        }
        let violation = self.violation.as_ref();
        result.number(violation.map_or(0, |&(line, _)| line as u64));
        result.violation(violation.map(|(_, violation)| violation));
        result.list(self.events, |result, event| result.text(&event));
        result.list(self.recorded, |result, recorded| {
            result.number(recorded.node.get());
            result.byte(RecordedKind::from(recorded.did) as u8);
            result.optional(recorded.to.map(NodeId::get));
            result.text(&recorded.text);
        });
        result.list(self.details, |result, (outcome, event)| {
            put_event(result, outcome, &event);
        });
    }
}

#[wasm_bindgen]
impl RawScriptWorld {
    /// Creates a cluster without servers.
    #[wasm_bindgen(constructor)]
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Reserves space for an argument of `len` bytes, and returns its address.
    pub fn reserve(&mut self, len: usize) -> *mut u8 {
        self.buffer.reserve(len)
    }

    /// Returns an independent copy that continues identically.
    #[must_use]
    pub fn duplicate(&self) -> Self {
        Self {
            world: self.world.clone(),
            buffer: Buffer::default(),
        }
    }

    /// Plays the lines in the buffer, up to the first violation.
    pub fn step(&mut self) -> *const u8 {
        let output = self.play_lines(&text(self.buffer.argument()));
        self.buffer.result(|result| output.put(result))
    }

    /// Plays the script in the buffer, the bytes of a file, in a new cluster, and writes the output under each verb.
    pub fn play(&mut self) -> *const u8 {
        let script = read(self.buffer.argument()).and_then(|text| Script::parse(&text));
        let mut output = ScriptResult::default();
        match script.map(|script| script.play()) {
            Err(error) => output.error = Some((error.line, error.what)),
            Ok(Ok(text)) => output.events.push(text),
            Ok(Err(failure)) => {
                output.violation = Some((failure.line, failure.violation));
                output.events.push(failure.text);
            }
        }
        self.buffer.result(|result| output.put(result))
    }

    /// [`World::servers`].
    pub fn servers(&mut self) -> *const u8 {
        let servers = self.world.servers();
        self.buffer
            .result(|result| result.list(servers, PutSimulator::server))
    }

    /// [`World::in_flight`], then [`World::held`].
    pub fn packets(&mut self) -> *const u8 {
        self.buffer.result(|result| {
            result.list(self.world.in_flight(), put_packet);
            result.list(self.world.held(), put_packet);
        })
    }

    /// Returns a summary of each server, the IDs of the messages in flight and of the held messages, and the
    /// messages in flight with an ID above `after`.
    pub fn outline(&mut self, after: u64) -> *const u8 {
        let world = &self.world;
        self.buffer.result(|result| {
            result.list(world.servers(), put_summary);
            for list in [world.in_flight(), world.held()] {
                result.list(list, |result, packet| result.number(packet.number));
            }
            let new = world
                .in_flight()
                .iter()
                .filter(|packet| packet.number > after);
            result.list(new, put_packet);
        })
    }

    /// One of the servers, if it was ever started.
    pub fn server(&mut self, id: u64) -> *const u8 {
        let server = self.world.servers().find(|server| server.id.get() == id);
        self.buffer
            .result(|result| result.list(server, PutSimulator::server))
    }

    /// The status of a proposal according to one node. `Unknown` if that node is down or is a witness.
    #[wasm_bindgen(js_name = getCommitStatus)]
    #[must_use]
    pub fn get_commit_status(&self, id: u64, term: u64, index: u64) -> CommitStatusCode {
        let position = LogPosition {
            term: Term::new(term),
            index: LogIndex::new(index),
        };
        let server = self.world.servers().find(|server| server.id.get() == id);
        let server = server.filter(|server| !self.world.is_witness(server.id));
        let node = server.and_then(|server| server.node.as_ref());
        let status = node.map(|node| node.get_commit_status(position));
        status.unwrap_or(CommitStatus::Unknown).into()
    }

    /// [`World::is_witness`].
    #[wasm_bindgen(js_name = isWitness)]
    #[must_use]
    pub fn is_witness(&self, id: u64) -> bool {
        self.world.is_witness(NodeId::new(id))
    }

    /// [`World::alone`]: the leader that has the grant of this witness.
    #[wasm_bindgen(js_name = grantHolder)]
    pub fn grant_holder(&mut self, witness: u64) -> *const u8 {
        let leader = self.world.alone(NodeId::new(witness)).map(NodeId::get);
        self.buffer.result(|result| result.optional(leader))
    }

    /// [`World::is_cut`].
    #[wasm_bindgen(js_name = isCut)]
    #[must_use]
    pub fn is_cut(&self, from: u64, to: u64) -> bool {
        self.world.is_cut(NodeId::new(from), NodeId::new(to))
    }
}

/// Writes a server's ID and, if its node is running: role, pre-candidacy, term, vote, leader, commit index, the kind of
/// the next action, whether storage is asynchronous, the number of pending writes, the excluded followers, the last log
/// position, and the applied index.
fn put_summary(result: &mut Vec<u8>, server: &Server) {
    result.number(server.id.get());
    result.byte(u8::from(server.node.is_some()));
    let Some(node) = &server.node else { return };
    result.byte(role_code(node.role()));
    result.byte(u8::from(node.is_pre_candidate()));
    result.number(node.current_term().get());
    result.optional(node.voted_for().map(NodeId::get));
    result.optional(node.leader_id().map(NodeId::get));
    result.number(node.commit_index().get());
    result.action_kind(server.next_action().as_ref());
    result.byte(u8::from(server.has_async_storage()));
    result.number(server.waiting_writes().len() as u64);
    result.lost_tails(node);
    result.position(node.log().last_position());
    result.number(server.state.applied.get());
}

impl RawScriptWorld {
    fn play_lines(&mut self, text: &str) -> ScriptResult {
        let mut output = ScriptResult::default();
        let script = match Script::parse(text) {
            Ok(script) => script,
            Err(error) => {
                output.error = Some((error.line, error.what));
                return output;
            }
        };
        for line in script.lines() {
            let Some(verb) = &line.verb else { continue };
            let violation = self.world.step(verb).err();
            let events = self.world.take_events();
            let texts = events.iter().map(ToString::to_string);
            output.events.extend(texts);
            let outcome = MessageOutcome::of(verb);
            output
                .details
                .extend(events.into_iter().map(|event| (outcome, event)));
            output.recorded.extend(self.world.take_recorded());
            if let Some(violation) = violation {
                output.violation = Some((line.number, violation));
                break;
            }
        }
        output
    }
}
