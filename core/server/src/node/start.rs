//! [`start`]: starts the threads of a node, and ends them.

use std::collections::HashMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread;
use std::time::{Duration, Instant};

use raftbare::NodeId;
use raftbare::replica::Snapshot;
use raftbare_service::StateMachine;
use raftbare_service::engine::{
    About, Engine, Explaining, Healing, Options, Replicated, roster_in_log,
};
use tokio::sync::{oneshot, watch};
use tracing::info;

use crate::backend::memory::Memory;
use crate::backend::{Start, Surroundings};
use crate::cluster::address_book::Directory;
use crate::cluster::bootstrap::{self, Bootstrap};
use crate::cluster::join::{self, join};
use crate::cluster::witness_links::Lines;
use crate::inbox::Input;
use crate::net::handshake::verify_peer::{Dialect, Identity};
use crate::node::Node;
use crate::node::maintenance::Upkeep;
use crate::node::network::{Addresses, Network};
use crate::node::panic_guard;
use crate::node::witness_task;
use crate::rpc::connection::Connections;
use crate::rpc::read_sharing::Readers;
use crate::storage::disk::Disk;
use crate::storage::open::{DAMAGED, MAX_ROSTER, Open, failure};
use crate::telemetry::gauges::Gauges;
use crate::telemetry::metrics::{RequestCounts, Work};
use crate::telemetry::recorder::{Did, Recorder};
use crate::telemetry::watch_feed::Recorders;
use crate::util::panics::text_of;
use crate::util::tasks::job;
use crate::{Service, Status, Stop};

/// Everything that a node needs to start.
pub(crate) struct Plan<M> {
    pub(crate) readers: Readers<M>,
    pub(crate) addresses: Addresses,
    pub(crate) timeout: Duration,
    pub(crate) options: Options,
    pub(crate) open: Open,
    pub(crate) allows_bootstrap: bool,
    /// The folder of the store.
    pub(crate) folder: PathBuf,
    /// Only a [custom](crate::custom) node has one.
    pub(crate) dialect: Option<Arc<dyn Dialect>>,
    /// The file for a recording.
    pub(crate) record: Option<PathBuf>,
    pub(crate) watching: Recorders,
}

/// Starts a node on threads of its own.
pub(crate) async fn launch<M: StateMachine + Send>(
    plan: Plan<M>,
) -> Result<(Service<M>, Connections<M>), Stop> {
    let (started, service) = oneshot::channel();
    let thread = thread::Builder::new().name(format!("raft-{}", plan.addresses.id));
    let run = move || {
        let (inbox, inputs) = channel();
        let (status, status_receiver) = watch::channel(Status::new());
        let (stop, stop_receiver) = watch::channel(None);
        let timeout = plan.timeout;
        let (mut node, connections) = match begin::<M>(plan, inbox.clone(), inputs, status) {
            Ok(begun) => begun,
            Err(error) => return drop(started.send(Err(error))),
        };
        let service = Service::new(inbox, timeout, status_receiver, stop_receiver);
        node.follow_roster();
        node.publish(false);
        // If nobody waits for the service, this drops it, and the node ends.
        drop(started.send(Ok((service, connections))));
        stop.send_replace(Some(run_to_its_end(node)));
    };
    thread
        .spawn(job(run))
        .map_err(|error| Stop::no_thread(&error))?;
    let started = service.await;
    started.unwrap_or_else(|_| Err(Stop::failed("the start has panicked: this is a bug")))
}

/// Starts a node, and lets it join its cluster if it must.
pub(crate) async fn start<M: StateMachine + Send>(plan: Plan<M>) -> Result<Service<M>, Stop> {
    let (member, patience) = (plan.addresses.join.clone(), plan.timeout);
    let folder = plan.folder.clone();
    let (service, Connections { peers, .. }) = launch(plan).await?;
    if peers.identity.waits_to_bootstrap_alone() {
        let mut status = service.status.clone();
        if status.wait_for(|it| it.has_vote).await.is_err() {
            return Err(service.stopped().await);
        }
    }
    // A node can have the whole log and no vote, if its last process ended while it joined.
    let Some(member) = member.filter(|_| !service.status().has_vote) else {
        return Ok(service);
    };
    let joined = tokio::select! {
        joined = join(&peers, &service.status, &folder, &member, patience) => joined,
        stop = service.stopped() => Err(stop),
    };
    if joined.is_err() {
        // The caller may try again at once, with the same folder and port.
        let _ = service.inbox.send(Input::End);
        service.stopped().await;
    }
    joined.map(|()| service)
}

fn begin<M: StateMachine + Send>(
    plan: Plan<M>,
    inbox: Sender<Input<M>>,
    inputs: Receiver<Input<M>>,
    status: watch::Sender<Status>,
) -> Result<(Node<M>, Connections<M>), Stop> {
    let Plan {
        mut addresses,
        mut options,
        open,
        allows_bootstrap,
        folder,
        dialect,
        record,
        mut watching,
        readers,
        ..
    } = plan;
    let (id, nodes) = (addresses.id, addresses.nodes.clone());
    let (store, stored) = open()?;
    let damaged = |error: &dyn std::fmt::Display| {
        let text = format!("the store of node {id} cannot be used: {error}. {DAMAGED}");
        Stop::store(text)
    };
    let identity = store.identity();
    options.driver.has_copy = true;
    options.driver.guard = Some(panic_guard::guard);
    let engine = Engine::restart(NodeId::new(id), M::default(), options, stored, 0);
    let mut engine = engine.map_err(|error| damaged(&error))?;
    let log = engine.replica().node().log();
    let [first, last] = [log.snapshot_position(), log.last_position()].map(|it| it.index.get());
    let notes = panic_guard::prepare(&folder, first, last);
    let notes = notes.map_err(|error| Stop::store(failure(&error.into())))?;
    let healing =
        Healing::new(&mut engine, &notes.panicked).with_never_applied(notes.never_applied);

    let len = engine.replica().snapshot().map_or(0, Snapshot::len);
    let len = usize::try_from(len).unwrap_or(usize::MAX).min(MAX_ROSTER);
    let snapshot = store.snapshot().and_then(|mut it| it.read(0, len));
    let roster = roster_in_log(
        engine.replica(),
        &snapshot.map_err(|error| Stop::store(failure(&error)))?,
    );
    let has_peers = engine.replica().node().peers().next().is_some();
    if addresses.own.is_empty() && has_peers && dialect.is_none() {
        addresses.own = roster
            .get(id)
            .map(|it| it.address.clone())
            .unwrap_or_default();
        if addresses.own.is_empty() && addresses.listen.is_none() {
            return Err(Stop::usage(format!(
                "the other nodes cannot reach node {id}: start it with `address`"
            )));
        }
    }
    if !addresses.own.is_empty() {
        engine.set_about(About {
            address: addresses.own.clone(),
            store: identity,
        });
    }
    let node = engine.replica().node();
    if let Some(file) = record {
        // A node that joins does not know yet how many recordings must fit together.
        let count = nodes
            .len()
            .max(node.config().voters.len())
            .max(addresses.join.as_ref().map_or(1, |_| 5));
        let cannot = |error| Stop::usage(format!("cannot record to {}: {error}", file.display()));
        watching
            .recorders
            .push(Recorder::open(&file, count).map_err(cannot)?);
    }
    watching.find_watcher()?;
    watching.record(|it| it.note(node, Did::Start, None));
    let is_new = node.config().unique_nodes().next().is_none() && !join::has_begun(&folder);
    // Before a node that is alone takes the lead.
    let explaining = Explaining::new(node, 0);
    // A custom node without `first_nodes` waits until it is added.
    let may_bootstrap =
        is_new && addresses.join.is_none() && (dialect.is_none() || !nodes.is_empty());
    if may_bootstrap && !allows_bootstrap {
        return Err(bootstrap::forbidden(id, &folder));
    }
    let mut configured = addresses.nodes.clone();
    configured
        .entry(addresses.id)
        .or_insert_with(|| addresses.own.clone());
    let has_join = addresses.join.is_some();
    let bootstrap = Bootstrap::new(configured, has_join, &folder, node, may_bootstrap);
    let mut first_nodes = bootstrap.initial_cluster().cloned();
    // No other node can reach a node without a port.
    if nodes.is_empty()
        && addresses.own.is_empty()
        && addresses.listen.is_none()
        && first_nodes.take().is_some()
    {
        engine.found(&[NodeId::new(id)]);
        info!("creates a cluster of this node alone");
    }
    let card = (id, addresses.own.clone(), identity);
    let refused = inbox.clone();
    let refuse = move |refusal| drop(refused.send(Input::Refused(refusal)));
    let mut identity = Identity::new(card, M::SERVICE_NAME, roster.clone(), first_nodes, refuse);
    identity.dialect = dialect;

    let witnesses = addresses.witnesses.clone();
    let (network, connections) = Network::start(
        addresses,
        Arc::new(identity),
        inbox.clone(),
        status.subscribe(),
        readers,
    )?;
    // A custom store need not be a folder.
    let scratch = folder
        .parent()
        .filter(|_| !folder.is_dir())
        .unwrap_or(&folder);
    let around = Surroundings {
        id,
        folder: scratch.into(),
        peers: network.peers.clone(),
        inbox: inbox.clone(),
    };
    let keeper = keeper_of::<M>()(around, &mut engine)?;
    let report = move |done| drop(inbox.send(Input::Done(Box::new(done))));
    let disk = Disk::start::<Replicated<M>>(id, store, network.links.clone(), report);
    let node = Node {
        engine,
        started: Instant::now(),
        inbox: inputs,
        disk: disk.map_err(|error| Stop::no_thread(&error))?,
        keeper,
        upkeep: Upkeep::new(healing),
        explaining,
        gauges: Gauges::start(network.links.runtime()),
        lines: Lines::new(witnesses, witness_task::spawner(connections.clone())),
        network,
        directory: Directory::new(roster, last),
        status,
        waiting: HashMap::new(),
        last_steps: Vec::new(),
        requests: RequestCounts::default(),
        leaving: None,
        peeks: Vec::new(),
        exports: Vec::new(),
        bootstrap,
        scouted: Vec::new(),
        watching,
        work: Work::default(),
    };
    Ok((node, connections))
}

fn keeper_of<M: StateMachine + Send>() -> Start<M> {
    let external = M::EXTERNAL.and_then(|it| (it.keeper)().downcast().ok());
    external.map_or(Memory::start, |it| *it)
}

/// Runs a node. When this returns, its store and its port are closed.
fn run_to_its_end<M: StateMachine + Send>(mut node: Node<M>) -> Stop {
    let stop = catch_unwind(AssertUnwindSafe(|| node.run())).unwrap_or_else(|panic| {
        let text = text_of(&*panic);
        Stop::failed(format!("the state machine has panicked: {text}"))
    });
    node.status.send_modify(Status::stop);
    node.keeper.close(&mut node.engine);
    drop(node);
    info!(reason = %stop, "the node has stopped");
    stop
}
