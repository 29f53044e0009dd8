//! [`Tokens`]: the reads that a bare `Node` has begun since its last start.
//!
//! The simulator drops a token as soon as its read is ready or lost. An application can poll a token much later, when the node
//! leads another term, so the trace writer keeps them all.

use raftbare::{Node, ReadStatus, ReadToken, Term};

use crate::recorder::StepId;
use crate::step::AnsweredRead;

#[derive(Debug, Default)]
pub(crate) struct Tokens {
    /// Oldest first.
    issued: Vec<Issued>,
}

#[derive(Debug)]
struct Issued {
    token: ReadToken,
    term: Term,
    step: StepId,
}

impl Tokens {
    pub(crate) fn push(&mut self, token: ReadToken, term: Term, step: StepId) {
        self.issued.push(Issued { token, term, step });
    }

    /// The step in which this read has begun. Reads with equal tokens count as the newest of them.
    pub(crate) fn step_of(&self, token: ReadToken) -> StepId {
        let issued = self.issued.iter().rfind(|it| it.token == token);
        issued.expect("a crash ends all reads").step
    }

    /// Polls the tokens of earlier terms, and returns the reads that the node reports as ready. A correct node has none.
    pub(crate) fn poll_earlier_terms(&self, node: &Node) -> impl Iterator<Item = AnsweredRead> {
        let issued = self.issued.iter();
        let earlier = issued.take_while(|it| it.term < node.current_term());
        earlier.filter_map(|it| match node.read_status(it.token) {
            ReadStatus::Ready(index) => Some(AnsweredRead { id: it.step, index }),
            ReadStatus::Pending | ReadStatus::Lost => None,
        })
    }
}
