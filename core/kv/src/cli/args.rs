//! The arguments and their help texts.

use std::path::PathBuf;

use clap::{Args, Parser, Subcommand};
use raftbare_server::internal::tls::TlsFlags;
use raftbare_server::internal::{log, peer_list};
use raftbare_server::{Client, ctl};
use tracing::level_filters::LevelFilter;

use crate::lab::ports::FIRST_PORT;
use crate::pairs::Pairs;
use crate::server::{ServeArgs, WitnessArgs};
use crate::util::failure::Failure;

const CHECK_EXIT_CODES: &str =
    "Exit codes: 0 no rule is broken, 1 a rule is broken, 2 wrong usage or nothing to check";

#[derive(Debug, Parser)]
#[command(name = "raftbare-kv", version, about = "A durable replicated key-value server", after_help = ctl::EXIT_CODES)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: AnyCommand,
    /// The level of the log on standard error [default: info, or off for clients and most admin commands]
    #[arg(long, global = true, value_parser = log::parse_level, value_name = log::LEVELS, display_order = 990)]
    pub(crate) log_level: Option<LevelFilter>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum AnyCommand {
    #[command(flatten)]
    Own(Command),
    /// Run one node
    Serve(ServeArgs),
    #[command(flatten)]
    Admin(ctl::Command),
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Start three nodes on this machine and show a table of them
    Cluster(ClusterArgs),
    /// Run a witness: the third voter of two servers, which stores no commands
    Witness(WitnessArgs),
    /// Start your own service as a cluster on this machine, and show it in the browser
    Watch {
        /// The number of nodes
        #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=9))]
        nodes: u64,
        /// A binary built on raftbare-server, and its arguments. `{id}` is replaced by each node's ID, starting at 1
        #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true)]
        program: Vec<String>,
    },
    /// Read a key (linearizable)
    Get {
        key: String,
        #[command(flatten)]
        peers: Peers,
    },
    /// Print the keys, one in each line (linearizable)
    List {
        /// Only the keys that begin with this text
        prefix: Option<String>,
        #[command(flatten)]
        peers: Peers,
    },
    /// Set a key to a value
    Put {
        key: String,
        value: String,
        #[command(flatten)]
        peers: Peers,
    },
    /// Remove a key
    Delete {
        key: String,
        #[command(flatten)]
        peers: Peers,
    },
    /// Compare-and-swap: set a key if it has the expected value
    Cas {
        key: String,
        /// The new value
        value: String,
        /// The expected value. Without it, the key must not exist
        #[arg(long)]
        expect: Option<String>,
        #[command(flatten)]
        peers: Peers,
    },
    /// Check recordings against the rules of the Raft paper, and name the step that breaks one
    #[command(after_help = CHECK_EXIT_CODES)]
    Check {
        /// The recordings of all nodes of one cluster, separate or joined; a directory that contains them; or `-` for standard input
        #[arg(required = true)]
        files: Vec<PathBuf>,
    },
    /// Measure commits per second and latency of three nodes on this machine
    Bench {
        /// A directory on the disk to measure; the stores are removed afterwards [default: the system's temporary directory]
        #[arg(long, visible_alias = "data-dir")]
        dir: Option<PathBuf>,
        /// The duration of each measurement
        #[arg(long, default_value_t = 5)]
        seconds: u64,
        /// Instead, measure how time and memory grow while this many keys are written, followed by catch-up, large values,
        /// restarts and many clients. 1000000 takes 3 to 10 minutes, and 18 GB of memory
        #[arg(long, conflicts_with = "seconds")]
        keys: Option<u64>,
    },
}

#[derive(Debug, Args)]
pub(crate) struct ClusterArgs {
    /// The directory for their stores and logs [default: raftbare-kv-cluster, or raftbare-kv-cluster-witness]
    #[arg(long, visible_alias = "data-dir")]
    pub(super) dir: Option<PathBuf>,
    /// The port of node 1; the other nodes use the following ports. Each node has its JSON API 40 ports higher, and its
    /// metrics 60 ports higher. 0 picks free ports
    #[arg(long, default_value_t = FIRST_PORT)]
    pub(super) port: u16,
    /// Stop after this number of seconds instead of at Ctrl-C
    #[arg(long)]
    pub(super) seconds: Option<u64>,
    /// Kill the leader at this interval
    #[arg(long, value_name = "SECONDS")]
    pub(super) kill_every: Option<u64>,
    /// Record each node to node-ID.jsonl in the data directory, for `check`. For the visualizer, join the files with `cat`
    #[arg(long)]
    pub(super) record: bool,
    /// Also show the nodes in the browser, where you can kill and partition them. The first run builds the visualizer,
    /// which needs Node.js and a few minutes
    #[arg(long, conflicts_with = "record")]
    pub(super) watch: bool,
    /// Make node 3 a witness: it votes, and stores no commands
    #[arg(long, conflicts_with = "record")]
    pub(super) witness: bool,
}

#[derive(Debug, Args)]
pub(crate) struct Peers {
    /// Servers of the cluster. One that answers is enough
    #[arg(
        long,
        value_name = "HOST:PORT,...",
        default_value = "127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003"
    )]
    peers: Vec<String>,
    #[command(flatten)]
    tls: TlsFlags,
}

impl Peers {
    pub(crate) async fn client(&self) -> Result<Client<Pairs>, Failure> {
        let peers = peer_list::parse(&self.peers).map_err(Failure::usage)?;
        Ok(self.tls.open_client(peers).await?)
    }
}
