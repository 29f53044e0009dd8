//! `witness`: the process of a witness.

use std::path::PathBuf;

use raftbare_server::Witness;
use tracing::info;

pub use crate::client::witness::{describe, has_answered};
use crate::util::failure::Failure;
use crate::util::signals::StopSignals;

#[derive(Debug, Clone)]
pub struct Options {
    /// The advertised address, at which the servers reach the witness.
    pub address: String,
    pub dir: PathBuf,
    /// The witness's node ID, and the address of a server that adds it to the cluster.
    pub join: Option<(u64, String)>,
    /// The address to bind, if it does not follow from `address`.
    pub listen: Option<String>,
    /// Whether the witness may listen at another address than loopback.
    pub is_network_trusted: bool,
    /// Whether to stop when standard input closes.
    pub stops_with_stdin: bool,
}

/// Runs a witness until a signal stops it or its store fails.
pub async fn serve(options: Options) -> Result<(), Failure> {
    let mut signals = StopSignals::of_node()?;
    let mut builder =
        Witness::builder(options.address, options.dir).trusted_network(options.is_network_trusted);
    if let Some((id, server)) = options.join {
        builder = builder.join(id, server);
    }
    if let Some(address) = options.listen {
        builder = builder.listen(address);
    }
    let run = async { Err(builder.start().await?.stopped().await.into()) };
    tokio::select! {
        result = run => result,
        // A witness persists its record before each response, so it can stop at any time.
        () = signals.next_or_end_of_stdin(options.stops_with_stdin) => {
            info!("shutdown requested");
            Ok(())
        }
    }
}
