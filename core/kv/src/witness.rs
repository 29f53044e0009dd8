//! The process of a witness, and how a client recognises one.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use raftbare_server::Witness;
use raftbare_server::custom::record_of_witness;
use tokio::time::timeout;
use tracing::info;

use crate::failure::Failure;
use crate::signals::StopSignals;
use crate::transport::IsWitness;

#[derive(Debug, Clone)]
pub struct Options {
    pub address: String,
    pub dir: PathBuf,
    /// The number of the witness, and the address of a server that adds it.
    pub join: Option<(u64, String)>,
    pub listen: Option<String>,
    /// Stop when standard input ends.
    pub stops_with_stdin: bool,
}

/// Runs a witness until a signal stops it or its store fails.
pub async fn serve(options: Options) -> Result<(), Failure> {
    let mut signals = StopSignals::new()?;
    let mut builder = Witness::builder(options.address, options.dir);
    if let Some((id, server)) = options.join {
        builder = builder.join(id, server);
    }
    if let Some(address) = options.listen {
        builder = builder.listen(address);
    }
    let run = async { Err(builder.start().await?.stopped().await.into()) };
    tokio::select! {
        result = run => result,
        // It stores its record before each answer, so it can end at any time.
        () = signals.next_or_end_of_stdin(options.stops_with_stdin) => {
            info!("a signal stops this witness");
            Ok(())
        }
    }
}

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
