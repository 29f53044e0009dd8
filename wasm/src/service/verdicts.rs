//! [`Verdicts`]: lets JavaScript decide on the leader whether a command is rejected, before the command enters the log.
//!
//! A verdict holds only if `apply` has got the context that it will get on every node, and only for a command that is not a
//! duplicate. Both follow from the sessions, the time and the version after all earlier entries. So this module applies the
//! uncommitted entries to a copy of that metadata, and passes the resulting commands to JavaScript, which does the same
//! with its state. Both keep their copy, the tip, for as long as each proposal enters the log of the same term.

use alloc::vec::Vec;
use core::fmt;

use raftbare::replica::Replica;
use raftbare::{LogIndex, LogPosition, Term};
use raftbare_service::driver::ReplicatedState as _;
use raftbare_service::engine::{Admission, Proposal, Rejection, Replicated, command_in};
use wasm_bindgen::prelude::wasm_bindgen;

use super::disk::Payload;
use super::items::{Items, Kind};
use super::machine::Machine;

#[wasm_bindgen]
extern "C" {
    /// The only JavaScript that this module calls. It must neither throw nor call the same node.
    #[wasm_bindgen(typescript_type = "{ decide(address: number): number }")]
    pub type Judge;

    /// Gets a flag for a new tip, the commands that the tip lacks, and the proposed command unless that is a duplicate.
    /// Returns the byte to append to the proposed command, or 0.
    #[wasm_bindgen(method)]
    fn decide(this: &Judge, address: *const u8) -> u8;
}

/// The sessions, the time and the version after the last proposal, which can still have missed the log.
struct Tip {
    term: Term,
    index: u64,
    command: Vec<u8>,
    state: Replicated<Machine>,
}

#[derive(Default)]
pub(super) struct Verdicts {
    pub(super) judge: Option<Judge>,
    tip: Option<Tip>,
}

fn payload_at(replica: &Replica<Payload>, index: u64) -> Option<&[u8]> {
    let index = LogIndex::new(index);
    let term = replica.node().log().entries().get_term(index)?;
    Some(replica.payload(LogPosition { term, index })?)
}

impl Admission<Machine, Payload> for Verdicts {
    fn judge(&mut self, _: &Proposal<'_, Machine, Payload>) -> Result<(), Rejection> {
        Ok(())
    }

    fn marks(&self) -> bool {
        self.judge.is_some()
    }

    fn mark(&mut self, proposal: &Proposal<'_, Machine, Payload>) -> Option<u8> {
        let judge = self.judge.as_ref()?;
        let (replica, index) = (proposal.replica, proposal.index());
        let term = replica.node().current_term();
        // A tip has applied its last proposal, so it is wrong if the log has refused that proposal.
        let kept = self.tip.take().filter(|tip| {
            let logged = payload_at(replica, tip.index).and_then(command_in);
            tip.term == term && logged == Some(&tip.command)
        });
        let mut items = Vec::new();
        items.number(kept.is_none().into());
        let (after, mut state) = match kept {
            Some(tip) => (tip.index, tip.state),
            None => (replica.delivered_index().get(), proposal.state.clone()),
        };
        for index in (after..index).skip(1) {
            if let Some(payload) = payload_at(replica, index) {
                state.apply(index, payload).ok()?;
            }
        }
        items.append(&mut state.machine().take_items());
        items.kind(Kind::End);
        state.apply(index, &proposal.entry()).ok()?;
        items.append(&mut state.machine().take_items());
        items.kind(Kind::End);
        let mark = Some(judge.decide(items.as_ptr())).filter(|&mark| mark != 0);
        self.tip = Some(Tip {
            term,
            index,
            command: [proposal.command, mark.as_slice()].concat(),
            state,
        });
        mark
    }
}

impl fmt::Debug for Verdicts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Verdicts").finish_non_exhaustive()
    }
}
