//! How a client recognises a witness, and reads its record.

use std::io;
use std::time::Duration;

use raftbare_server::custom::record_of_witness;
use tokio::time::timeout;

use crate::protocol::transport::IsWitness;

/// Returns whether a connection has failed because a witness answers at its address.
#[must_use]
pub fn has_answered(error: &io::Error) -> bool {
    matches!(error.get_ref(), Some(it) if it.is::<IsWitness>())
}

/// The record of a witness, for people.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stored {
    /// It is not in a cluster.
    Nothing,
    /// Its term, and the index of the one position that it keeps.
    Position { term: u64, index: u64 },
}

/// Asks the witness at this address. `None`: it does not answer.
pub(crate) async fn stored(address: &str) -> Option<Stored> {
    let record = timeout(Duration::from_secs(2), record_of_witness(address)).await;
    Some(match record.ok()?.ok()?.filter(|it| !it.has_left) {
        Some(it) => Stored::Position {
            term: it.term,
            index: it.last.1,
        },
        None => Stored::Nothing,
    })
}

/// Returns the status of the witness at this address, as text.
pub async fn describe(address: &str) -> String {
    match stored(address).await {
        Some(Stored::Position { term, index }) => {
            format!("witness in term {term}, stores its vote and position {index}, and no commands")
        }
        Some(Stored::Nothing) => {
            "witness without a cluster: name it to the servers with --witness".into()
        }
        None => "witness that does not show its record: check its disk".into(),
    }
}
