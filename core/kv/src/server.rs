//! The process of a node: its settings, its service, its signals.

mod bootstrap;
mod frontend;
pub mod listen;
pub mod recovery;
pub mod witness;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raftbare::replica::Stored;
use raftbare::{LogIndex, NodeId};
use raftbare_server::Service;
use raftbare_server::custom::Custom;
use raftbare_server::internal::accept::raise_file_limit;
use raftbare_server::internal::store::{Payload, Store};
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tracing::{info, warn};

use crate::record::Recorder;
use crate::server::bootstrap::{Founders, list_members};
use crate::server::frontend::{Caller, Front};
use crate::util::failure::Failure;
use crate::util::signals::StopSignals;
use crate::v1::Machine;
use crate::v1::store::{self, Form};
use crate::{folder, v1};

/// A client turns to another node after this time, so a request need not wait much longer.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Most bytes of commands in one message. Version 0.1.0 takes messages of up to 64 KiB.
const MAX_CALL: usize = 59_900;

#[derive(Debug, Clone)]
pub struct Options {
    pub id: u64,
    /// All nodes that are known at the start, this one among them.
    pub peers: BTreeMap<u64, String>,
    pub dir: PathBuf,
    /// The voters of a cluster to found, if the store is empty.
    pub found: Vec<u64>,
    /// The number of a witness, and its device or address.
    pub witness: Option<(u64, String)>,
    pub snapshot_after: u64,
    pub form: Form,
    pub syncs: bool,
    /// Write what the node does to a file beside the store.
    pub records: bool,
    /// Write the same to standard output.
    pub shows: bool,
    /// Stop when standard input ends: a parent process holds it, and is gone then.
    pub stops_with_stdin: bool,
}

/// Runs a node until a signal stops it or its store fails.
pub async fn serve(options: Options) -> Result<(), Failure> {
    serve_at(options, None).await
}

/// As [`serve`], but listens at `listen`, if that is given, and not where the node's address in `peers` suggests.
pub async fn serve_at(options: Options, listen: Option<&str>) -> Result<(), Failure> {
    serve_with(options, listen, false).await
}

/// As [`serve_at`]. With `keeps_old_format`, the cluster stays readable for versions up to 0.1.3.
pub async fn serve_with(
    options: Options,
    listen: Option<&str>,
    keeps_old_format: bool,
) -> Result<(), Failure> {
    let id = options.id;
    let Some(address) = options.peers.get(&id) else {
        let message = format!("--peers has no address for node {id}: add `{id}=HOST:PORT`");
        return Err(Failure::usage(message));
    };
    if let Some(voter) = options
        .found
        .iter()
        .find(|id| !options.peers.contains_key(id))
    {
        let message =
            format!("--create-cluster names node {voter}, but --peers has no address for it");
        return Err(Failure::usage(message));
    }
    check_witness(&options, keeps_old_format)?;
    raise_file_limit();
    let listeners = listen::listen(address, listen).await?;
    let store = open(id, &options.dir, options.form, options.syncs)?;
    let mut signals = StopSignals::new()?;
    for address in listeners.iter().flat_map(TcpListener::local_addr) {
        info!(id, %address, "listens");
    }
    let (stop, must_stop) = oneshot::channel();
    let run = async {
        let service = start(
            &options,
            store,
            listeners,
            keeps_old_format || options.form == Form::Redb,
        )
        .await?;
        tokio::select! {
            stop = service.stopped() => return Err(stop.into()),
            _ = must_stop => service.shutdown().await?,
        }
        info!(applied = service.status().applied, "node stops");
        Ok(())
    };
    let interrupt = async {
        signals.next_or_end_of_stdin(options.stops_with_stdin).await;
        info!("a signal stops this node");
        let _ = stop.send(());
        signals.next().await;
    };
    tokio::select! {
        result = run => result,
        () = interrupt => Err(Failure::failed("stopped before the node had ended; no acknowledged write is lost")),
    }
}

fn check_witness(options: &Options, keeps_old_format: bool) -> Result<(), Failure> {
    let Some((id, _)) = &options.witness else {
        return Ok(());
    };
    if *id == options.id || options.found.contains(id) {
        return Err(Failure::usage(format!(
            "witness {id} has the number of a server: give it its own, and leave it out of --create-cluster"
        )));
    }
    if keeps_old_format || options.form == Form::Redb {
        return Err(Failure::usage(
            "a witness needs the format of version 0.1.4: remove --keep-old-format and --store redb, or --witness",
        ));
    }
    Ok(())
}

type Opened = (Box<dyn Store>, Stored<Payload>);

async fn start(
    options: &Options,
    store: Opened,
    listeners: Vec<TcpListener>,
    keeps_old_format: bool,
) -> Result<Service<Machine>, Failure> {
    let id = options.id;
    let caller = Arc::new(Caller {
        id,
        founders: Founders::default(),
    });
    let custom = Custom {
        store,
        routes: options.peers.clone(),
        dialect: caller.clone(),
        recorder: recorder(options)?,
        snapshot_after: options.snapshot_after,
    };
    let mut builder = Service::builder(id, &options.dir)
        .timeout(TIMEOUT)
        .max_command(MAX_CALL);
    if let Some((id, place)) = &options.witness {
        builder = builder.witness(*id, place);
    }
    // The service checks that no existing cluster lists a node that bootstraps alone.
    let is_alone = !options.found.is_empty() && options.found.iter().all(|it| *it == id);
    if is_alone {
        builder = builder.first_nodes([(id, "")]);
    }
    let (service, node) = custom.start(builder).await?;
    if keeps_old_format && node.has_roster() {
        warn!(
            "this cluster has the format of version 0.1.4 already: earlier versions cannot read it"
        );
    }
    let (founder, voters) = (caller.clone(), options.found.clone());
    node.visit(move |mut it| founder.founders.begin(&mut it, &voters, is_alone))
        .await;
    let front = Arc::new(Front::new(
        node,
        caller,
        keeps_old_format,
        options.witness.clone(),
    ));
    for listener in listeners {
        let shared = front.clone();
        let accepted = front.node.accept(listener, move |incoming, hello| {
            shared.clone().serve(incoming, hello)
        });
        if let Err(error) = accepted {
            // The cluster can have refused this node already, and that is the reason to report.
            service.shutdown().await?;
            return Err(Failure::failed(format!("cannot listen: {error}")));
        }
    }
    let shared = front.clone();
    front.node.spawn(async move {
        tokio::join!(
            v1::learn_addresses(&shared.node),
            list_members(&shared.node, (id, shared.about))
        );
    });
    Ok(service)
}

pub(crate) fn open(id: u64, dir: &Path, form: Form, syncs: bool) -> Result<Opened, Failure> {
    let id = NodeId::new(id);
    let path = dir.join(format!("node-{id}.redb"));
    let failed = |error: &dyn std::fmt::Display| {
        let message = format!("the store {} cannot be used: {error}", path.display());
        Failure::new(Failure::STORE, message)
    };
    folder::make(dir).map_err(|error| {
        let dir = dir.display();
        let message = format!("cannot create the folder {dir}: {error}");
        Failure::new(Failure::STORE, message)
    })?;
    if folder::is_in_memory(dir) {
        let dir = dir.display();
        warn!(%dir, "the store is in memory (tmpfs): a restart of the machine empties it");
    }
    let (store, mut loaded) =
        store::open(&path, id, form, syncs).map_err(|error| failed(&error))?;
    // Version 0.1.0 stored its state, too. The snapshot and the log have the same.
    loaded.stored.applied = LogIndex::ZERO;
    Ok((store, loaded.stored))
}

fn recorder(options: &Options) -> Result<Option<Recorder>, Failure> {
    if !options.records {
        return Ok(options.shows.then(Recorder::to_stdout));
    }
    let path = options.dir.join(format!("node-{}.jsonl", options.id));
    let cannot = |error| Failure::failed(format!("cannot record to {}: {error}", path.display()));
    Recorder::open(&path, options.peers.len())
        .map(Some)
        .map_err(cannot)
}
