//! How a client recognises a witness, and reads its record.

use std::io;
use std::time::Duration;

use raftbare_server::custom::record_of_witness;
use tokio::time::timeout;

use crate::protocol::transport::WitnessAddressError;

/// Returns whether a connection has failed because a witness answers at its address.
#[must_use]
pub fn has_answered(error: &io::Error) -> bool {
    matches!(error.get_ref(), Some(it) if it.is::<WitnessAddressError>())
}

/// The parts of a witness's record that `status` shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WitnessRecord {
    /// The witness is not a member of any cluster.
    Nothing,
    /// The witness's term, and the index of the single log position that it stores.
    Position { term: u64, index: u64 },
}

/// Fetches the record of the witness at `address`. Returns `None` if it does not respond.
pub(crate) async fn fetch_record(address: &str) -> Option<WitnessRecord> {
    let record = timeout(Duration::from_secs(2), record_of_witness(address)).await;
    Some(match record.ok()?.ok()?.filter(|it| !it.has_left) {
        Some(it) => WitnessRecord::Position {
            term: it.term,
            index: it.last.1,
        },
        None => WitnessRecord::Nothing,
    })
}

/// Returns the status of the witness at this address, as text.
pub async fn describe(address: &str) -> String {
    match fetch_record(address).await {
        Some(WitnessRecord::Position { term, index }) => {
            format!("witness in term {term}, stores its vote and position {index}, and no commands")
        }
        Some(WitnessRecord::Nothing) => {
            "witness without a cluster: name it to the servers with --witness".into()
        }
        None => "witness that does not show its record: check its disk".into(),
    }
}
