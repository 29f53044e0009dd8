//! Encodes the events of a script as values. The other side is `js/src/simulator/wire.ts`.

use super::codes::{MessageOutcome, ReportKind, ScriptEventKind};
use super::wire::{PutSimulator, put_packet};
use crate::results::{Put, put_node_event};
use alloc::vec::Vec;
use raftbare::{LogPosition, NodeId};
use raftbare_sim::notation::parse_position;
use raftbare_sim::script::{Event, Verb};
use raftbare_sim::write::Report;

impl MessageOutcome {
    pub(super) const fn of(verb: &Verb) -> Self {
        match verb {
            Verb::Lose(_) => Self::Lost,
            Verb::Hold(_) => Self::Held,
            Verb::Release(_) => Self::Released,
            Verb::Duplicate(_) => Self::Duplicated,
            Verb::Truncate(..) => Self::Truncated,
            _ => Self::Received,
        }
    }
}

/// Writes an event. Events that only print known state share one code, and have no content.
pub(super) fn put_event(result: &mut Vec<u8>, outcome: MessageOutcome, event: &Event) {
    let mut begin = |kind: ScriptEventKind, id: &NodeId| {
        result.byte(kind as u8);
        result.number(id.get());
    };
    match event {
        Event::Message(packet) => {
            result.byte(ScriptEventKind::Message as u8);
            result.byte(outcome as u8);
            put_packet(result, packet);
        }
        Event::Unheard(packet) => {
            result.byte(ScriptEventKind::Message as u8);
            result.byte(MessageOutcome::Unheard as u8);
            put_packet(result, packet);
        }
        Event::Executed(id, actions) => {
            begin(ScriptEventKind::Executed, id);
            result.list(actions, Put::action);
        }
        Event::Skipped(id, action) => {
            begin(ScriptEventKind::Skipped, id);
            result.action(action);
        }
        Event::Wrote(id, writes) => {
            begin(ScriptEventKind::Wrote, id);
            result.list(writes, PutSimulator::write);
        }
        Event::Reported(id, reports) => {
            begin(ScriptEventKind::Reported, id);
            result.list(reports, put_report);
        }
        Event::Told(id, event) => {
            begin(ScriptEventKind::NodeEvent, id);
            result.text(event);
            put_node_event(Some(*event), result);
        }
        Event::Noted(violation) => {
            result.byte(ScriptEventKind::Noted as u8);
            result.violation(Some(violation));
        }
        Event::Answer(id, answer) => {
            begin(ScriptEventKind::Answered, id);
            result.text(answer);
            result.list(positions(answer), Put::position);
        }
        Event::WitnessStored(id, record) => {
            begin(ScriptEventKind::WitnessStored, id);
            result.number(record.current_term.get());
            result.optional(record.voted_for.map(NodeId::get));
            result.position(record.last_position);
            result.optional(record.alone.map(NodeId::get));
        }
        Event::Pending(..) | Event::Waiting(..) | Event::State(_) | Event::Sent(..) => {
            result.byte(ScriptEventKind::Printed as u8);
        }
    }
}

/// Returns the log positions in a response. For a range, returns its first and last position.
fn positions(answer: &str) -> Vec<LogPosition> {
    let ends = answer.split("..").map(parse_position);
    ends.collect::<Result<_, _>>().unwrap_or_default()
}

fn put_report(result: &mut Vec<u8>, report: &Report) {
    match report {
        Report::HardState(term, vote) => {
            result.byte(ReportKind::HardState as u8);
            result.number(term.get());
            result.optional(vote.map(NodeId::get));
        }
        Report::Log(position) => {
            result.byte(ReportKind::Log as u8);
            result.position(*position);
        }
    }
}
