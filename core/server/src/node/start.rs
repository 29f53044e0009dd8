//! Creates a node on its own thread, in three steps: opens the store, decides whether to bootstrap, and starts the other
//! threads. This code is compiled for each type of state machine.

use std::collections::{BTreeMap, HashMap};
use std::hash::{BuildHasher as _, RandomState};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

use raftbare::NodeId;
use raftbare::replica::Snapshot;
use raftbare_service::StateMachine;
use raftbare_service::control_plane::{ControlPlane, Timing};
use raftbare_service::engine::{
    Engine, Maintenance, Membership, NodeInfo, Options, PoisonRecovery, membership_in_log,
};
use tokio::sync::{oneshot, watch};
use tracing::info;

use crate::admin_server::AdminServer;
use crate::backend::{self, Backend, BackendContext};
use crate::cluster::address_book::AddressBook;
use crate::cluster::bootstrap::{self, Bootstrap};
use crate::cluster::join;
use crate::cluster::peer_list::waiting;
use crate::cluster::witness_links::WitnessLinks;
use crate::cluster::{last_copy, removal};
use crate::inbox::channel::{Receiver, channel};
use crate::inbox::read_queue::ReadQueue;
use crate::inbox::{InboxSender, Input};
use crate::machine_type::MachineType;
use crate::net::handshake::verify_peer::Identity;
use crate::node::Node;
use crate::node::connectivity::ConnectivityChecker;
use crate::node::divergence::Divergence;
use crate::node::launch::{NodeConfig, Started};
use crate::node::network::{Network, NetworkConfig};
use crate::node::panic_guard;
use crate::node::poison_log::PoisonLog;
use crate::node::publish::LastRebuild;
use crate::node::stale_reads::StaleReads;
use crate::node::store_watch::StoreWatch;
use crate::node::tls_watch::TlsWatch;
use crate::node::witness_task;
use crate::rpc::connection::Connections;
use crate::service::handle::NodeHandle;
use crate::storage::disk::Disk;
use crate::storage::log::{Cause, Payload, Store};
use crate::storage::open::{self, MAX_MEMBERSHIP, Open, OpenStore, failure};
use crate::storage::type_record::TypeRecord;
use crate::telemetry::gauges::Gauges;
use crate::telemetry::metrics::{RequestCounts, Work};
use crate::telemetry::recorder::{EventKind, Recorder};
use crate::telemetry::watch_feed::Recorders;
use crate::telemetry::watchdog::Watchdog;
use crate::util::panics::text_of;
use crate::util::progress::LongWork;
use crate::util::text::one_line;
use crate::{Action, Monitor, Status, Stop, StopKind};

/// Creates a node, reports the result to `started`, and runs the node on this thread until it stops.
pub(crate) fn run<M: StateMachine + Send>(config: NodeConfig, started: oneshot::Sender<Started>) {
    let (inbox, inputs) = channel();
    let (stop, stop_receiver) = watch::channel(None);
    let timeout = config.timeout;
    let admin = config.admin.clone();
    let id = config.network.id;
    let has_peer_list = !config.network.peer_list.is_empty();
    let advise = |stop| {
        if has_peer_list {
            waiting::advise(id, stop)
        } else {
            stop
        }
    };
    let channels = Channels {
        inbox,
        inputs,
        status: config.status.clone(),
        monitor: config.monitor.clone(),
    };
    let (mut node, connections) = match create_node::<M>(config, channels) {
        Ok(created) => created,
        Err(error) => return drop(started.send(Err(error))),
    };
    let handle = NodeHandle::new(&connections, timeout, stop_receiver);
    // The caller of `start` must find the node's ID and members in the status, even before the first turn.
    node.sync_witness_links();
    node.publish(0);
    let admin = AdminServer::start(&admin, &handle, &connections);
    // If the caller has gone, this drops the handle, which stops the node.
    drop(started.send(Ok((handle, connections))));
    stop.send_replace(Some(run_until_stopped(node, &admin, advise)));
}

/// The channels between a node and the rest of the process.
struct Channels {
    inbox: InboxSender,
    inputs: Receiver<Input>,
    status: watch::Sender<Status>,
    monitor: Monitor,
}

/// An open store, and the engine that has restarted from it.
struct Restarted<M> {
    store: Box<dyn Store>,
    engine: Engine<M, Payload>,
    poison_recovery: PoisonRecovery,
    /// The membership at the end of the log, including entries that may not be committed.
    membership: Membership,
    last_index: u64,
}

/// The handles to a node's other threads.
struct Threads<M> {
    network: Network,
    connections: Connections,
    backend: Box<dyn Backend<M>>,
    disk: Disk,
}

fn create_node<M: StateMachine + Send>(
    config: NodeConfig,
    channels: Channels,
) -> Result<(Node<M>, Connections), Stop> {
    let mut network = config.network;
    let mut recording = config.recording;
    let store_dir = config.store_dir;
    let id = network.id;
    let timeout_ms = config.options.timeout_ms;
    let mut restarted = open_store(id, config.open, config.options, &store_dir)?;
    advertise_address(&mut network, &mut restarted)?;
    let Restarted {
        store,
        mut engine,
        poison_recovery,
        membership,
        last_index,
    } = restarted;
    Timing::adapt(&mut engine);
    channels.monitor.set_timing(network.timing);
    if config.holds_upgrades {
        engine.hold_upgrades();
    }
    let node = engine.replica().node();
    last_copy::check(&store_dir, node)?;
    // This input precedes all frames and the first turn. `start` succeeds, as for a node that has yet to learn of its removal.
    if let Err(stop) = removal::check(&store_dir, node) {
        let _ = channels.inbox.send(Input::Failed(stop));
    }
    start_recording(&mut recording, config.record, &network, node)?;
    let maintenance = Maintenance::new(poison_recovery);
    let seed = RandomState::new().hash_one(());
    let mut control = ControlPlane::new(node, maintenance, config.witness_policy, seed);

    let bootstrap = decide_bootstrap(&network, &store_dir, node, config.allows_bootstrap)?;
    let initial_cluster = bootstrap_if_isolated(&bootstrap, &network, &mut engine);

    let own = (id, network.address.clone(), store.identity());
    let inbox = channels.inbox.clone();
    let on_refusal = move |refusal| drop(inbox.send(Input::Refused(refusal)));
    let identity = Identity::new(
        own,
        M::SERVICE_NAME,
        membership.clone(),
        initial_cluster,
        on_refusal,
    );
    let witnesses = network.witnesses.clone();
    let Threads {
        network,
        connections,
        backend,
        disk,
    } = start_threads(
        network,
        identity,
        config.machine,
        store,
        &store_dir,
        &mut engine,
        &channels,
    )?;

    engine.set_calendar(|_| {
        let since_1970 = std::time::UNIX_EPOCH.elapsed().unwrap_or_default();
        u64::try_from(since_1970.as_millis()).unwrap_or(u64::MAX)
    });
    let watchdog = Watchdog::start(id, channels.status.clone());
    let watchdog = watchdog.map_err(|error| Stop::cannot_start("a thread", error))?;
    let inquire = move |it| drop(channels.inbox.send(Input::Inquiry(it)));
    channels.monitor.attach(Box::new(inquire));
    let check = control.consistency_check_mut();
    check.set_quarantine(config.has_quarantine);
    if !config.machine.backend.has_database {
        check.use_digests();
    }
    let node = Node {
        stale_reads: StaleReads::new(&engine, timeout_ms),
        due_reads: ReadQueue::default(),
        engine,
        machine: config.machine,
        started: Instant::now(),
        inbox: channels.inputs,
        disk,
        backend,
        divergence: Divergence::start(&store_dir, control.consistency_check_mut()),
        control,
        poison_log: PoisonLog::default(),
        connectivity: ConnectivityChecker::new(config.connectivity_check),
        gauges: Gauges::start(),
        watchdog,
        store_watch: StoreWatch::start(&store_dir, network.links.runtime()),
        tls_watch: TlsWatch::start(&network.peers, network.links.runtime()),
        last_rebuild: LastRebuild::new(),
        witness_links: WitnessLinks::new(witnesses, witness_task::spawner(connections.clone())),
        network,
        address_book: AddressBook::new(membership, last_index),
        status: channels.status,
        pending_calls: HashMap::new(),
        read_probes: HashMap::new(),
        last_steps: Vec::new(),
        drain: connections.drain.clone(),
        requests: RequestCounts::default(),
        exports: Vec::new(),
        bootstrap,
        quorum: connections.quorum.clone(),
        clients: connections.clients.clone(),
        discovery_problems: Vec::new(),
        recording,
        work: Work::default(),
        store_dir,
        #[cfg(feature = "http")]
        _http_server: config.http_server,
    };
    Ok((node, connections))
}

/// Opens the store, and restarts the engine from it.
fn open_store<M: StateMachine>(
    id: u64,
    open: Open,
    mut options: Options,
    store_dir: &Path,
) -> Result<Restarted<M>, Stop> {
    let OpenStore {
        store,
        stored,
        record_binary,
    } = open()?;
    options.driver.has_copy = true;
    options.driver.guard = Some(panic_guard::guard);
    let engine = Engine::restart(NodeId::new(id), M::default(), options, stored, 0);
    let mut engine = engine.map_err(|error| {
        let text = format!("the store of node {id} cannot be used: {error}");
        open::advise(Stop::store(StopKind::Damaged, text), Cause::Damaged).with_source(error)
    })?;
    backend::check_replay::<M>(store_dir, engine.replica(), &*store)?;
    record_binary()?;

    let log = engine.replica().node().log();
    let snapshot_index = log.snapshot_position().index.get();
    let last_index = log.last_position().index.get();
    let panics = panic_guard::prepare(store_dir, snapshot_index, last_index);
    let panics = panics.map_err(failure)?;
    let poison_recovery =
        PoisonRecovery::new(&mut engine, &panics.panicked).with_never_applied(panics.never_applied);

    // The membership is at the start of a snapshot.
    let len = engine.replica().snapshot().map_or(0, Snapshot::len);
    let len = usize::try_from(len)
        .unwrap_or(usize::MAX)
        .min(MAX_MEMBERSHIP);
    let head = store.snapshot().and_then(|mut it| it.read(0, len));
    let head = head.map_err(failure)?;
    let membership = membership_in_log(engine.replica(), &head);
    Ok(Restarted {
        store,
        engine,
        poison_recovery,
        membership,
        last_index,
    })
}

/// Tells the engine which address to advertise. A member without a configured address keeps the one in the membership.
fn advertise_address<M: StateMachine>(
    network: &mut NetworkConfig,
    restarted: &mut Restarted<M>,
) -> Result<(), Stop> {
    let id = network.id;
    let has_peers = restarted.engine.replica().node().peers().next().is_some();
    if network.address.is_empty() && has_peers {
        let member = restarted.membership.get(id);
        network.address = member.map(|it| it.address.clone()).unwrap_or_default();
        if network.address.is_empty() && network.listen.is_none() {
            return Err(Stop::usage(format!(
                "the other nodes cannot reach node {id}: start it with `address`"
            )));
        }
    }
    if !network.address.is_empty() {
        restarted.engine.set_node_info(NodeInfo {
            address: network.address.clone(),
            store: restarted.store.identity(),
        });
    }
    Ok(())
}

/// Opens the recordings for the visualizer, if any, and records the node's start.
fn start_recording(
    recording: &mut Recorders,
    file: Option<PathBuf>,
    network: &NetworkConfig,
    node: &raftbare::Node,
) -> Result<(), Stop> {
    if let Some(file) = file {
        // The recordings of all nodes share one size limit. A joining node does not know the size of its cluster yet.
        let count = network
            .initial_cluster
            .len()
            .max(node.config().voters.len())
            .max(network.peer_list.len())
            .max(network.join.as_ref().map_or(1, |_| 5));
        let cannot = |error| {
            let stop = Stop::of_file(error);
            stop.map_text(|cause| format!("cannot record to {}: {cause}", file.display()))
                .with_usage_code()
        };
        recording
            .recorders
            .push(Recorder::open(&file, count).map_err(cannot)?);
    }
    recording.find_watcher()?;
    recording.record(|it| it.record(node, EventKind::Start, None));
    Ok(())
}

/// Decides whether this node may take part in bootstrapping a cluster. Fails if it would, but that is not allowed.
fn decide_bootstrap(
    network: &NetworkConfig,
    store_dir: &Path,
    node: &raftbare::Node,
    is_allowed: bool,
) -> Result<Bootstrap, Stop> {
    let is_new = node.config().unique_nodes().next().is_none() && !join::has_started(store_dir);
    let has_join = network.join.is_some();
    // A node with a peer list bootstraps when it creates its store.
    let has_peer_list = !network.peer_list.is_empty();
    let may_bootstrap = is_new && !has_join && !has_peer_list;
    if may_bootstrap && !is_allowed {
        return Err(bootstrap::forbidden(network.id, store_dir));
    }
    let mut configured = network.initial_cluster.clone();
    configured
        .entry(network.id)
        .or_insert_with(|| network.address.clone());
    let mut bootstrap = Bootstrap::new(configured, has_join, store_dir, node, may_bootstrap);
    bootstrap.has_peer_list = has_peer_list;
    Ok(bootstrap)
}

/// Bootstraps at once if this node has no listener, because then no existing cluster can claim it.
///
/// Returns the initial cluster if its bootstrap is left to peer discovery.
fn bootstrap_if_isolated<M: StateMachine>(
    bootstrap: &Bootstrap,
    network: &NetworkConfig,
    engine: &mut Engine<M, Payload>,
) -> Option<BTreeMap<u64, String>> {
    let initial_cluster = bootstrap.initial_cluster()?;
    if network.initial_cluster.is_empty() && network.address.is_empty() && network.listen.is_none()
    {
        engine.bootstrap(&[NodeId::new(network.id)]);
        info!("bootstrapping a single-node cluster");
        return None;
    }
    Some(initial_cluster.clone())
}

/// Starts the network thread, the backend and the disk thread, in this order.
fn start_threads<M: StateMachine + Send>(
    config: NetworkConfig,
    identity: Identity,
    machine: MachineType,
    store: Box<dyn Store>,
    store_dir: &Path,
    engine: &mut Engine<M, Payload>,
    Channels { inbox, monitor, .. }: &Channels,
) -> Result<Threads<M>, Stop> {
    let id = config.id;
    let is_joining = (config.join.is_some() || !config.peer_list.is_empty())
        && engine.replica().node().config().voters.is_empty();
    let (network, connections) = Network::start(
        config,
        machine,
        Arc::new(identity),
        inbox.clone(),
        monitor.clone(),
    )?;
    let context = BackendContext {
        id,
        store_dir: store_dir.into(),
        is_joining,
        peers: network.peers.clone(),
        inbox: inbox.clone(),
    };
    let backend = (backend::of::<M>().start)(context, engine)?;
    let inbox = inbox.clone();
    let report = move |done| drop(inbox.send(Input::DiskDone(Box::new(done))));
    let disk = Disk::start(id, store, network.links.clone(), report);
    let disk = disk.map_err(|error| Stop::cannot_start("a thread", error))?;
    Ok(Threads {
        network,
        connections,
        backend,
        disk,
    })
}

/// Runs a node until it stops. On return, its store and its listeners are closed. `advise` adapts the reason to
/// the node's settings.
fn run_until_stopped<M: StateMachine + Send>(
    mut node: Node<M>,
    admin: &AdminServer,
    advise: impl FnOnce(Stop) -> Stop,
) -> Stop {
    let stop = catch_unwind(AssertUnwindSafe(|| node.run())).unwrap_or_else(|panic| {
        let text = one_line(text_of(&*panic));
        Stop::failed(
            StopKind::Panic,
            format!("the state machine has panicked: {text}"),
        )
        .advise(Action::CorrectBinary)
    });
    let stop = stop.with_restart_at_file_limit();
    removal::remember(&node.store_dir, node.engine.replica().node(), &stop);
    if stop.is_unreadable_data() {
        TypeRecord::retract(&node.store_dir);
    }
    node.status.send_modify(Status::stop);
    admin.stop(&stop);
    // Closing a database can take long, which the watchdog must not report as a hang.
    let _closing = LongWork::begin();
    node.backend.close(&mut node.engine);
    drop(node);
    let stop = advise(stop);
    info!(reason = %one_line(&stop), "the node has stopped");
    stop
}
