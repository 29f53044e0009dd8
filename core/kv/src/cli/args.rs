//! The arguments and their help texts.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Parser, Subcommand};
use raftbare_server::ctl;
use raftbare_server::internal::log;
use tracing::level_filters::LevelFilter;

use super::lists::{self, List, Peer};
use crate::client::Client;
use crate::util::failure::Failure;

const EXIT_CODES: &str = "Exit codes: 0 success, 1 the command failed, 2 wrong usage, \
                          3 the store cannot be used";

const CHECK_EXIT_CODES: &str =
    "Exit codes: 0 no rule is broken, 1 a rule is broken, 2 wrong usage or nothing to check";

#[derive(Debug, Parser)]
#[command(name = "raftbare-kv", version, about = "A durable replicated key-value server", after_help = EXIT_CODES)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: AnyCommand,
    /// The level of the log on standard error [default: info, or off for the subcommands of the admin tool]
    #[arg(long = "log", visible_alias = "log-level", global = true, value_parser = log::parse_level, value_name = log::LEVELS)]
    pub(crate) log_level: Option<LevelFilter>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum AnyCommand {
    #[command(flatten)]
    Own(Command),
    /// Wait until the cluster would survive the loss of any one member, as before each step of a rolling restart
    Wait(ctl::Wait),
    /// Write a backup while the cluster keeps serving
    Backup(ctl::Backup),
    /// Check that a backup is complete and undamaged
    Verify(ctl::Verify),
    /// Create the first node of a new cluster from a backup. Later writes are lost
    Restore(ctl::Restore),
    /// Make all nodes skip a command that they cannot apply. This can lose an acknowledged write
    Skip(ctl::Skip),
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Start three nodes on this machine and show a table of them
    Cluster(ClusterArgs),
    /// Create a new cluster of the nodes in --peers. Run this once, for one node, before you start that node
    Init {
        /// The ID of that node
        #[arg(long)]
        id: u64,
        #[command(flatten)]
        peers: Peers,
        /// The data directory of that node
        #[arg(long, visible_alias = "data-dir", default_value = "raftbare-kv-data")]
        dir: PathBuf,
    },
    /// Run one node
    Serve(ServeArgs),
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
    /// Add a node as a voter. Start it first, with `serve` and without `init`
    AddNode {
        #[arg(value_parser = lists::peer, value_name = "ID=HOST:PORT")]
        node: (u64, String),
        #[command(flatten)]
        peers: Peers,
    },
    /// Remove a node from the cluster
    RemoveNode {
        id: u64,
        #[command(flatten)]
        peers: Peers,
    },
    /// Transfer leadership to a node, for example before you shut down the current leader's machine
    Transfer {
        id: u64,
        #[command(flatten)]
        peers: Peers,
    },
    /// Recover from quorum loss: make one stopped server the only member. Writes that only the other servers had are lost
    Recover(RecoverArgs),
    /// Show the role and the progress of each node
    Status {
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
    /// The port of node 1; the other nodes use the following ports. 0 picks free ports
    #[arg(long, default_value_t = 7001)]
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
pub(crate) struct ServeArgs {
    /// The ID of this node
    #[arg(long)]
    pub(super) id: u64,
    #[command(flatten)]
    pub(super) peers: Peers,
    /// The data directory
    #[arg(long, visible_alias = "data-dir", default_value = "raftbare-kv-data")]
    pub(super) dir: PathBuf,
    /// A third voter for two servers: the serial device of a board, or the HOST:PORT of `witness`. Pass it to both
    /// servers, and leave it out of the `--peers` of `init`
    #[arg(long, value_parser = lists::witness, value_name = "ID=PLACE")]
    pub(super) witness: Option<Peer>,
    /// Listen on this address instead of this node's address in `--peers`
    #[arg(long, value_parser = lists::address, value_name = "HOST:PORT")]
    pub(super) listen: Option<String>,
    /// Only trusted machines can reach this process, so it may listen beyond loopback. It has no TLS and no authentication
    #[arg(long)]
    pub(super) trusted_network: bool,
    /// Take a snapshot and compact the log after at most this many commands. A snapshot is also due after 16 to 320 MiB of
    /// commands, depending on the size of the state, and a higher value does not postpone that
    #[arg(long, default_value_t = 1_000_000, value_name = "COMMANDS")]
    pub(super) snapshot_after: u64,
    /// Do not fsync (benchmarks only): a power failure can lose all data
    #[arg(long)]
    pub(super) no_sync: bool,
    /// Exit when standard input closes, so that the node stops with its parent process
    #[arg(long)]
    pub(super) stop_with_stdin: bool,
    /// Record this node to node-ID.jsonl in the data directory, for `check` and the visualizer
    #[arg(long)]
    pub(super) record: bool,
    /// Write the recording to standard output
    #[arg(long, hide = true, conflicts_with = "record")]
    pub(super) show: bool,
}

#[derive(Debug, Args)]
pub(crate) struct WitnessArgs {
    /// The address at which the servers reach this witness
    #[arg(long, value_parser = lists::address, value_name = "HOST:PORT")]
    pub(super) address: String,
    /// The data directory. Never start from an older copy of it
    #[arg(
        long,
        visible_alias = "data-dir",
        default_value = "raftbare-witness-data"
    )]
    pub(super) dir: PathBuf,
    /// Ask this server to add the witness. The servers then need no `--witness`
    #[arg(long, value_parser = lists::address, value_name = "HOST:PORT", requires = "id")]
    pub(super) join: Option<String>,
    /// The node ID to join with. It must never have been used in this cluster
    #[arg(long, requires = "join")]
    pub(super) id: Option<u64>,
    /// Listen on this address instead of `--address`
    #[arg(long, value_parser = lists::address, value_name = "HOST:PORT")]
    pub(super) listen: Option<String>,
    /// Only trusted machines can reach this process, so it may listen beyond loopback. It has no TLS and no authentication
    #[arg(long)]
    pub(super) trusted_network: bool,
    /// Exit when standard input closes, so that the witness stops with its parent process
    #[arg(long)]
    pub(super) stop_with_stdin: bool,
}

#[derive(Debug, Args)]
pub(crate) struct RecoverArgs {
    /// The node ID of this server
    #[arg(long)]
    pub(super) id: u64,
    /// The data directory of this server
    #[arg(long, visible_alias = "data-dir", default_value = "raftbare-kv-data")]
    pub(super) dir: PathBuf,
    /// All other members, including a witness. They can never rejoin. Required, except for a server that has stopped with the
    /// last copy of writes, and is already the only member
    #[arg(long, value_parser = lists::ids, value_name = "ID,ID,...")]
    pub(super) others: Vec<List<u64>>,
    /// Recover. Without this flag, the command changes nothing
    #[arg(long)]
    pub(super) accept_data_loss: bool,
    /// As for `serve`. The witness must be reachable, so that it can be fenced against the other servers
    #[arg(long, value_parser = lists::witness, value_name = "ID=PLACE")]
    pub(super) witness: Option<Peer>,
    /// The witness is lost, too. Make sure that it and the other servers stay off
    #[arg(long, conflicts_with = "witness")]
    pub(super) without_witness: bool,
}

#[derive(Debug, Args)]
pub(crate) struct Peers {
    /// All nodes of the cluster
    #[arg(
        long,
        value_parser = lists::peers,
        value_name = "ID=HOST:PORT,...",
        default_value = "1=127.0.0.1:7001,2=127.0.0.1:7002,3=127.0.0.1:7003"
    )]
    peers: Vec<List<Peer>>,
}

impl Peers {
    pub(crate) fn by_id(&self) -> Result<BTreeMap<u64, String>, Failure> {
        let mut peers = BTreeMap::new();
        for (id, address) in self.peers.iter().flat_map(|list| &list.0) {
            let address = lists::with_brackets(address.clone());
            if peers.insert(*id, address).is_some() {
                return Err(Failure::usage(format!("--peers names node {id} twice")));
            }
        }
        Ok(peers)
    }

    pub(crate) fn client(&self) -> Result<Client, Failure> {
        Ok(Client::new(self.by_id()?, Duration::from_secs(10)))
    }
}
