//! The command line.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Parser, Subcommand};
use tracing::level_filters::LevelFilter;

use super::lists::{self, List, Peer};
use crate::client::Client;
use crate::util::failure::Failure;
use crate::v1::store::Form;

const EXIT_CODES: &str = "Exit codes: 0 success, 1 the command failed, 2 wrong usage, \
                          3 the store cannot be used";

const CHECK_EXIT_CODES: &str =
    "Exit codes: 0 no rule is broken, 1 a rule is broken, 2 wrong usage or nothing to check";

#[derive(Debug, Parser)]
#[command(name = "raftbare-kv", version, about = "A durable replicated key-value server", after_help = EXIT_CODES)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,
    /// The level of the log on standard error
    #[arg(
        long,
        global = true,
        default_value = "info",
        value_name = "off|error|warn|info|debug"
    )]
    pub(crate) log: LevelFilter,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Start three nodes on this machine and show a table of them
    Cluster {
        /// The folder for their stores and logs [default: raftbare-kv, or raftbare-kv-witness, in the system's temporary folder]
        #[arg(long)]
        dir: Option<PathBuf>,
        /// The port of node 1; the other nodes take the next ones. 0: any free ports
        #[arg(long, default_value_t = 7001)]
        port: u16,
        /// Stop after this number of seconds instead of at Ctrl-C
        #[arg(long)]
        seconds: Option<u64>,
        /// Kill the leader at this interval
        #[arg(long, value_name = "SECONDS")]
        kill_every: Option<u64>,
        /// Record each node to node-ID.jsonl in that folder, for `check`. For the visualizer, join the files with `cat`
        #[arg(long)]
        record: bool,
        /// Show the nodes in the browser, too. There you can kill them and cut them off. The first time, this builds the
        /// visualizer, which needs Node.js and some minutes
        #[arg(long, conflicts_with = "record")]
        watch: bool,
        /// Make node 3 a witness: it votes, and stores no commands
        #[arg(long, conflicts_with = "record")]
        witness: bool,
    },
    /// Run one node
    Serve {
        /// The number of this node
        #[arg(long)]
        id: u64,
        #[command(flatten)]
        peers: Peers,
        /// The folder for the store
        #[arg(long, default_value = "raftbare-kv-data")]
        dir: PathBuf,
        /// Create a new cluster with these nodes. Use it on one node only; ignored if the store is not empty
        #[arg(long, alias = "found", value_parser = lists::ids, value_name = "ID,ID,...")]
        create_cluster: Vec<List<u64>>,
        /// A third voter for two servers: the serial device of a board, or the HOST:PORT of `witness`. Name it at both
        /// servers, and not in `--create-cluster`
        #[arg(long, value_parser = lists::witness, value_name = "ID=PLACE")]
        witness: Option<Peer>,
        /// Listen at this address, whatever the one in `--peers` is
        #[arg(long, value_parser = lists::address, value_name = "HOST:PORT")]
        listen: Option<String>,
        /// Take a snapshot and cut the log after this number of commands, even if the log is still shorter than the state
        #[arg(long, default_value_t = 1_000_000, value_name = "COMMANDS")]
        snapshot_after: u64,
        /// The form of the store. An existing store is converted
        #[arg(long, default_value = "log")]
        store: Form,
        /// Keep the cluster readable for versions up to 0.1.3, so that you can go back after all nodes are updated
        #[arg(long)]
        keep_old_format: bool,
        /// Do not fsync (benchmarks only): a power failure can lose all data
        #[arg(long)]
        no_sync: bool,
        /// Exit when standard input closes, so that the node stops with its parent process
        #[arg(long)]
        stop_with_stdin: bool,
        /// Record this node to node-ID.jsonl in that folder, for `check` and the visualizer
        #[arg(long)]
        record: bool,
        /// Write the recording to standard output
        #[arg(long, hide = true, conflicts_with = "record")]
        show: bool,
    },
    /// Run a witness: the third voter of two servers, which stores no commands
    Witness {
        /// The address at which the servers reach this witness
        #[arg(long, value_parser = lists::address, value_name = "HOST:PORT")]
        address: String,
        /// The folder for its record. Never use an older copy of it
        #[arg(long, default_value = "raftbare-witness-data")]
        dir: PathBuf,
        /// Ask this server to add the witness. The servers then need no `--witness`
        #[arg(long, value_parser = lists::address, value_name = "HOST:PORT", requires = "id")]
        join: Option<String>,
        /// The number under which it joins. No node of the cluster must ever have had it
        #[arg(long, requires = "join")]
        id: Option<u64>,
        /// Listen at this address, whatever `--address` is
        #[arg(long, value_parser = lists::address, value_name = "HOST:PORT")]
        listen: Option<String>,
        /// Exit when standard input closes, so that the witness stops with its parent process
        #[arg(long)]
        stop_with_stdin: bool,
    },
    /// Start your own service as a cluster on this machine, and show it in the browser
    Watch {
        /// The number of nodes
        #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=9))]
        nodes: u64,
        /// A program on raftbare-server, and its arguments. `{id}` stands for the number of each node, from 1 on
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
    /// Set a key if it has the expected value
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
    /// Make a node a voter. Start it first, with `serve` and without `--create-cluster`
    AddNode {
        #[arg(value_parser = lists::peer, value_name = "ID=HOST:PORT")]
        node: (u64, String),
        #[command(flatten)]
        peers: Peers,
    },
    /// Take a node out of the cluster
    RemoveNode {
        id: u64,
        #[command(flatten)]
        peers: Peers,
    },
    /// Make a node the leader, for example before you shut down the machine of the present one
    Transfer {
        id: u64,
        #[command(flatten)]
        peers: Peers,
    },
    /// Go on with one stopped server as the only member. Writes that only the other servers had are lost
    Recover {
        /// The number of this server
        #[arg(long)]
        id: u64,
        /// The folder with its store
        #[arg(long, default_value = "raftbare-kv-data")]
        dir: PathBuf,
        /// All other members, including a witness. They can never come back
        #[arg(long, required = true, value_parser = lists::ids, value_name = "ID,ID,...")]
        others: Vec<List<u64>>,
        /// As for `serve`. The witness must answer, so that no other server can go on with it
        #[arg(long, value_parser = lists::witness, value_name = "ID=PLACE")]
        witness: Option<Peer>,
        /// The witness is lost, too. Make sure that it and the other servers stay off
        #[arg(long, conflicts_with = "witness")]
        without_witness: bool,
    },
    /// Show the role and the progress of each node
    Status {
        #[command(flatten)]
        peers: Peers,
    },
    /// Check recordings against the rules of the Raft paper, and name the step that breaks one
    #[command(after_help = CHECK_EXIT_CODES)]
    Check {
        /// The recordings of all nodes of one cluster, separate or joined; a folder with them; or `-` for standard input
        #[arg(required = true)]
        files: Vec<PathBuf>,
    },
    /// Measure commits per second and latency of three nodes on this machine
    Bench {
        /// A folder on the disk to measure; the stores are removed afterwards [default: the system's temporary folder]
        #[arg(long)]
        dir: Option<PathBuf>,
        /// The length of each measurement
        #[arg(long, default_value_t = 5)]
        seconds: u64,
        /// Measure instead how time and memory grow while this number of keys is written, and what follows from it: entries
        /// that a node has missed, long values, restarts, many clients. 1000000 takes 3 to 10 minutes, and 18 GB of memory
        #[arg(long, conflicts_with = "seconds")]
        keys: Option<u64>,
    },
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
