//! Encodes the events of a script as values. The other side is `js/src/simulator/script-event.ts`.

use super::wire::{PutSimulator, put_flying};
use crate::bytes::{Put, event as put_node_event};
use alloc::vec::Vec;
use raftbare::{LogPosition, NodeId};
use raftbare_sim::notation::parse_position;
use raftbare_sim::script::{Event, Verb};
use raftbare_sim::write::Report;

/// The effect of a verb on a message.
#[derive(Debug, Clone, Copy)]
pub(super) enum Fate {
    Received,
    Lost,
    Held,
    Released,
    Duplicated,
    Truncated,
    Unheard,
}

impl Fate {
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
pub(super) fn put_event(result: &mut Vec<u8>, fate: Fate, event: &Event) {
    let mut begin = |byte, id: &NodeId| {
        result.byte(byte);
        result.number(id.get());
    };
    match event {
        Event::Message(flying) => {
            result.byte(fate as u8);
            put_flying(result, flying);
        }
        Event::Unheard(flying) => {
            result.byte(Fate::Unheard as u8);
            put_flying(result, flying);
        }
        Event::Executed(id, actions) => {
            begin(7, id);
            result.list(actions, Put::action);
        }
        Event::Skipped(id, action) => {
            begin(8, id);
            result.action(action);
        }
        Event::Wrote(id, writes) => {
            begin(9, id);
            result.list(writes, PutSimulator::write);
        }
        Event::Reported(id, reports) => {
            begin(10, id);
            result.list(reports, put_report);
        }
        Event::Told(id, event) => {
            begin(11, id);
            result.text(event);
            put_node_event(Some(*event), result);
        }
        Event::Noted(violation) => {
            result.byte(12);
            result.violation(Some(violation));
        }
        Event::Answer(id, answer) => {
            begin(13, id);
            result.text(answer);
            result.list(positions(answer), Put::position);
        }
        Event::WitnessStored(id, record) => {
            begin(15, id);
            result.number(record.current_term.get());
            result.optional(record.voted_for.map(NodeId::get));
            result.position(record.last_position);
            result.optional(record.alone.map(NodeId::get));
        }
        Event::Pending(..) | Event::Waiting(..) | Event::State(_) | Event::Sent(..) => {
            result.byte(14);
        }
    }
}

/// Returns the positions in a response: of a range, the first and the last.
fn positions(answer: &str) -> Vec<LogPosition> {
    let ends = answer.split("..").map(parse_position);
    ends.collect::<Result<_, _>>().unwrap_or_default()
}

fn put_report(result: &mut Vec<u8>, report: &Report) {
    match report {
        Report::HardState(term, vote) => {
            result.byte(0);
            result.number(term.get());
            result.optional(vote.map(NodeId::get));
        }
        Report::Log(position) => {
            result.byte(1);
            result.position(*position);
        }
    }
}
