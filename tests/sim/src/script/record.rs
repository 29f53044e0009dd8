//! Records the steps of a script's nodes for the visualizer.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use raftbare::{ClusterConfig, NodeId};

use super::network::Flying;
use super::recorded::{Did, Recorded};
use super::verb::{Ids, Verb};
use super::world::World;
use super::{Failure, Script};

/// The time between two lines of a script without timestamps, in microseconds.
const LINE_INTERVAL_US: u64 = 20_000;

impl World {
    /// Takes what the nodes did in the last step.
    pub fn take_recorded(&mut self) -> Vec<Recorded> {
        core::mem::take(&mut self.recorded)
    }

    /// Records that these messages are duplicated or lost.
    pub(super) fn record_at_sender(&mut self, did: Did, packets: &[Flying]) {
        let recorded = packets
            .iter()
            .map(|it| Recorded::at_sender(did, it.from, it.to, &it.payload));
        self.recorded.extend(recorded);
    }

    /// Starts a new list with the events that follow from the verb itself.
    pub(super) fn record_verb(&mut self, verb: &Verb) {
        self.recorded.clear();
        let (ids, did, text) = match verb {
            Verb::Start(ids) | Verb::Witness(ids) | Verb::Restart(ids, _) => {
                (ids.clone(), Did::Start, String::new())
            }
            Verb::Crash(ids) => (ids.clone(), Did::Crash, String::new()),
            Verb::Tear(id, _) => (one(*id), Did::Crash, String::new()),
            Verb::Timeout(ids) => (ids.clone(), Did::Timeout, String::new()),
            Verb::Create(id, voters) => {
                let voters = ClusterConfig {
                    voters: voters.clone(),
                    ..ClusterConfig::default()
                };
                (one(*id), Did::Propose, format!("found {voters}"))
            }
            Verb::Propose(id, count) => (one(*id), Did::Propose, format!("propose {count}")),
            Verb::Config(id, config) => (one(*id), Did::Propose, format!("config {config}")),
            Verb::Transfer(id, target) => {
                let target = target.map_or("-".to_string(), |target| target.to_string());
                (one(*id), Did::Propose, format!("transfer {target}"))
            }
            Verb::Heartbeat(id) => (one(*id), Did::Note, "heartbeat".to_string()),
            Verb::Read(id) => (one(*id), Did::Note, "read".to_string()),
            Verb::Write(ids, _) => (ids.clone(), Did::Note, "write".to_string()),
            Verb::Report(ids, _) => (ids.clone(), Did::Note, "report".to_string()),
            Verb::Snapshot(id) => (one(*id), Did::Note, "snapshot".to_string()),
            _ => return,
        };
        for id in self.ids(&ids) {
            self.recorded.push(Recorded {
                node: id,
                did,
                to: None,
                text: text.clone(),
            });
        }
    }
}

fn one(id: NodeId) -> Ids {
    Ids::These(Vec::from([id]))
}

impl Script {
    /// Plays the script and returns a recording: one JSON object per line.
    ///
    /// Times are those of the comments `#: at MICROSECONDS`. Without these comments, the lines are 20 ms apart.
    pub fn record(&self) -> Result<String, Failure> {
        let mut world = World::default();
        let mut last_states = BTreeMap::new();
        let mut text = String::new();
        let times = self.lines().iter().map(|line| time_of(&line.text));
        let has_times = times.clone().any(|time| time.is_some());
        let mut at_us = 0;
        for (line, time) in self.lines().iter().zip(times) {
            at_us = time.unwrap_or(at_us);
            if let Some(verb) = &line.verb {
                let verdict = world.step(verb);
                text += &record_step(&mut world, at_us, &mut last_states);
                world.take_events();
                verdict.map_err(|violation| Failure {
                    line: line.number,
                    violation,
                    text: core::mem::take(&mut text),
                })?;
            }
            if !has_times && (line.verb.is_some() || line.text.starts_with("#:")) {
                at_us += LINE_INTERVAL_US;
            }
        }
        Ok(text)
    }
}

/// The time in `#: at 152340`.
fn time_of(line: &str) -> Option<u64> {
    line.strip_prefix("#: at ")?.parse().ok()
}

/// Records the lines of one step. The last line of each node that has changed shows its new state.
fn record_step(
    world: &mut World,
    at_us: u64,
    last_states: &mut BTreeMap<NodeId, String>,
) -> String {
    let recorded = world.take_recorded();
    let mut changed = BTreeMap::new();
    for server in world.servers() {
        let Some(node) = &server.node else {
            last_states.remove(&server.id);
            continue;
        };
        let mut state = format!(r#","now":"{node}""#);
        if world.is_witness(server.id) {
            state += r#","witness":true"#;
        }
        if let Some(leader) = world.alone(server.id) {
            state += &format!(r#","alone":{leader}"#);
        }
        if last_states.get(&server.id) != Some(&state) {
            changed.insert(server.id, state);
        }
    }
    let mut lines = Vec::new();
    for event in recorded.iter().rev() {
        let state = changed.remove(&event.node);
        lines.push(event.line(at_us, state.as_deref()));
        last_states.extend(state.map(|state| (event.node, state)));
    }
    let mut text: String = lines.into_iter().rev().collect();
    for (node, state) in changed {
        let event = Recorded {
            node,
            did: Did::Note,
            to: None,
            text: String::new(),
        };
        text += &event.line(at_us, Some(&state));
        last_states.insert(node, state);
    }
    text
}
