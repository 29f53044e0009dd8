//! `raftbare-witness`: the third voter of two servers. `raftbare-witness --help`

use std::io::{Write as _, stderr};
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use raftbare_server::internal::log::{self, LevelFilter};
use raftbare_server::internal::signals::ignore_hangup;
use raftbare_server::internal::text::one_line;
use raftbare_server::{Stop, Witness};

const AFTER_HELP: &str = "\
Name this witness in the settings of both servers, or let it join:
  raftbare-witness --address gamma:7100 --data-dir witness-data --trusted-network --id 3 --join alpha:7100

You can stop it at any time. Never start it with an older copy of its data directory.

Exit codes:
  1  the port cannot be opened, or no server has answered
  2  the options are wrong
  3  the data directory cannot be used, or the cluster refuses this node ID";

/// The third voter of two servers, for every service. It stores no commands.
#[derive(Debug, Parser)]
#[command(version, after_help = AFTER_HELP)]
struct Cli {
    /// The address at which the servers reach this witness
    #[arg(long, value_name = "HOST:PORT")]
    address: String,
    /// The data directory
    #[arg(long = "dir", visible_alias = "data-dir", value_name = "DIR")]
    data_dir: PathBuf,
    /// Ask this server to add the witness. The servers then need no new settings
    #[arg(long, value_name = "HOST:PORT", requires = "id")]
    join: Option<String>,
    /// The node ID to join with. It must never have been used in this cluster
    #[arg(long, requires = "join")]
    id: Option<u64>,
    /// The address to listen on. By default, it follows from --address
    #[arg(long, value_name = "HOST:PORT")]
    listen: Option<String>,
    /// Only trusted machines can reach this witness, so it may listen beyond loopback without TLS
    #[arg(long)]
    trusted_network: bool,
    /// The level of the log on standard error
    #[arg(long, default_value = "info", value_parser = log::parse_level, value_name = log::LEVELS)]
    log_level: LevelFilter,
    /// The CA certificate, if the servers use TLS
    #[cfg(feature = "tls")]
    #[arg(long, value_name = "FILE", requires_all = ["tls_certificate", "tls_key"])]
    tls_ca: Option<PathBuf>,
    /// The certificate of this witness
    #[cfg(feature = "tls")]
    #[arg(long, value_name = "FILE", requires = "tls_ca")]
    tls_certificate: Option<PathBuf>,
    /// The private key of this witness
    #[cfg(feature = "tls")]
    #[arg(long, value_name = "FILE", requires = "tls_ca")]
    tls_key: Option<PathBuf>,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let cli = Cli::parse();
    log::subscriber(cli.log_level).with_target(false).init();
    if let Err(error) = ignore_hangup() {
        let _ = writeln!(stderr(), "error: cannot install a signal handler: {error}");
        return ExitCode::FAILURE;
    }
    let stop = match start(cli).await {
        Ok(witness) => witness.stopped().await,
        Err(stop) => stop,
    };
    let message = one_line(&stop)
        .replace("`trusted_network`", "--trusted-network")
        .replace("`tls`", "--tls-ca, --tls-certificate and --tls-key");
    let _ = writeln!(stderr(), "error: {message}");
    ExitCode::from(stop.exit_code())
}

async fn start(cli: Cli) -> Result<Witness, Stop> {
    let mut witness =
        Witness::builder(cli.address, cli.data_dir).trusted_network(cli.trusted_network);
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
