//! `raftbare-witness`: the third voter of two servers. `raftbare-witness --help`

use std::io::{IsTerminal as _, Write as _, stderr};
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use raftbare_server::{Stop, Witness};

const MORE: &str = "\
Name this witness in the settings of both servers, or let it join:
  raftbare-witness --address gamma:7100 --dir witness-data --id 3 --join alpha:7100

You can end it at any time. Never start it with an older copy of its folder.

Exit codes:
  1  the port cannot be opened, or no server has answered
  2  the options are wrong
  3  the folder cannot be used, or the cluster refuses this number";

/// The third voter of two servers, for every service. It stores no commands.
#[derive(Debug, Parser)]
#[command(version, after_help = MORE)]
struct Cli {
    /// The address at which the servers reach this witness
    #[arg(long, value_name = "HOST:PORT")]
    address: String,
    /// The folder for its record
    #[arg(long)]
    dir: PathBuf,
    /// Ask this server to add the witness. The servers then need no new settings
    #[arg(long, value_name = "HOST:PORT", requires = "id")]
    join: Option<String>,
    /// The number under which it joins. No node of the cluster must ever have had it
    #[arg(long, requires = "join")]
    id: Option<u64>,
    /// Listen here. By default, this follows from --address
    #[arg(long, value_name = "HOST:PORT")]
    listen: Option<String>,
    /// The certificate of the authority, if the servers use TLS
    #[cfg(feature = "tls")]
    #[arg(long, value_name = "FILE", requires_all = ["tls_certificate", "tls_key"])]
    tls_ca: Option<PathBuf>,
    /// The certificate of this witness
    #[cfg(feature = "tls")]
    #[arg(long, value_name = "FILE", requires = "tls_ca")]
    tls_certificate: Option<PathBuf>,
    /// Its private key
    #[cfg(feature = "tls")]
    #[arg(long, value_name = "FILE", requires = "tls_ca")]
    tls_key: Option<PathBuf>,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let cli = Cli::parse();
    tracing_subscriber::fmt()
        // It would panic when nobody reads standard error any longer.
        .log_internal_errors(false)
        .with_writer(stderr)
        .with_ansi(stderr().is_terminal())
        .with_target(false)
        .init();
    let stop = match start(cli).await {
        Ok(witness) => witness.stopped().await,
        Err(stop) => stop,
    };
    let _ = writeln!(stderr(), "error: {stop}");
    ExitCode::from(stop.exit_code())
}

async fn start(cli: Cli) -> Result<Witness, Stop> {
    let mut witness = Witness::builder(cli.address, cli.dir);
    if let Some((id, member)) = cli.id.zip(cli.join) {
        witness = witness.join(id, member);
    }
    if let Some(address) = cli.listen {
        witness = witness.listen(address);
    }
    #[cfg(feature = "tls")]
    if let (Some(ca), Some(certificate), Some(key)) = (cli.tls_ca, cli.tls_certificate, cli.tls_key)
    {
        witness = witness.tls(raftbare_server::Tls {
            ca,
            certificate,
            key,
        });
    }
    witness.start().await
}
