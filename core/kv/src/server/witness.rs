//! `witness`: the process of a witness.

use std::path::PathBuf;

use raftbare_server::Witness;
use tracing::info;

pub use crate::client::witness::{describe, has_answered};
use crate::util::failure::Failure;
use crate::util::signals::StopSignals;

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
