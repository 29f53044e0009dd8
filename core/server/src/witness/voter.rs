//! [`Voter`]: serves the links of all servers, and persists its record before each response that depends on it.

use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use raftbare::NodeId;
use raftbare::codec::{Limits, decode_message};
use raftbare_service::witness::{Engine, Frame, Reader, Record, Sealed};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use super::files::Files;
use crate::cluster::witness_links::WitnessStream;
use crate::net::accept::{ClientLimit, ConnectionPermit};
use crate::net::frames::write_value;
use crate::net::handshake::refusal_log::RefusalLog;
use crate::net::handshake::{Details, Hello, Refusal, Welcome, decode, is_client_only, read_hello};
use crate::net::links::MAX_HANDSHAKE;
use crate::net::tls::Tls;
use crate::telemetry::watch_feed::Recorders;
use crate::util::lock::lock;
use crate::{Action, Stop, StopKind};

/// A link is closed after this long without a frame. A server pings twice a second.
const IDLE: Duration = Duration::from_secs(10);
/// How many addresses of servers a witness remembers.
const MAX_SERVERS: usize = 8;

#[derive(Debug)]
pub(super) struct Voter {
    /// The state, or the storage error that has ended it. After such an error, the witness must never respond again.
    state: Mutex<Result<State, Stop>>,
    started: Instant,
    tls: Option<Tls>,
    /// The limit on open links.
    links: ClientLimit,
    refusals: RefusalLog,
    /// The addresses that servers have last sent, newest first.
    servers: Mutex<VecDeque<String>>,
}

#[derive(Debug)]
struct State {
    engine: Engine,
    files: Files,
    recording: Recorders,
    /// The node ID with which this witness joins by itself.
    join_id: Option<u64>,
    /// Whether the witness was removed under that node ID, and the servers now offer it another one.
    is_displaced: bool,
}

impl Voter {
    pub(super) fn open(
        data_dir: &Path,
        join_id: Option<u64>,
        tls: Option<Tls>,
    ) -> Result<Self, Stop> {
        let (files, record) = Files::open(data_dir).map_err(|error| {
            let dir = data_dir.display();
            Stop::of_file(error)
                .map_text(|cause| format!("the data directory {dir} cannot be used: {cause}"))
        })?;
        let mut state = State {
            engine: Engine::restart(record),
            files,
            recording: Recorders::default(),
            join_id,
            is_displaced: false,
        };
        state.recording.find_watcher()?;
        state.record_start();
        Ok(Self {
            state: Mutex::new(Ok(state)),
            started: Instant::now(),
            tls,
            links: ClientLimit::new(),
            refusals: RefusalLog::default(),
            servers: Mutex::default(),
        })
    }

    pub(super) fn record(&self) -> Result<Option<Record>, Stop> {
        self.with(|state| Ok(state.engine.record()))
    }

    /// Persists a new record, and restarts the engine from it.
    pub(super) fn replace(&self, record: Record) -> Result<(), Stop> {
        self.with(|state| {
            state.files.save(&record)?;
            let store_ms = state.engine.store_ms;
            state.engine = Engine::restart(Some(record));
            state.engine.store_ms = store_ms;
            state.record_start();
            Ok(())
        })
    }

    /// Sets the storage latency that the servers learn.
    pub(super) fn set_store_ms(&self, store_ms: u64) {
        if let Ok(state) = &mut *lock(&self.state) {
            state.engine.store_ms = Some(store_ms);
        }
    }

    /// Serves a connection until it ends.
    pub(super) async fn serve(
        self: Arc<Self>,
        stream: TcpStream,
        handshake_permit: ConnectionPermit,
    ) -> io::Result<()> {
        let from = stream.peer_addr()?.ip();
        let handshake = read_hello(stream, self.tls.as_ref()).await;
        let handshake =
            handshake.and_then(|(stream, hello)| Ok((stream, decode::<_, Details>(&hello)?)));
        let (mut stream, (hello, details)) = handshake.inspect_err(|error| {
            if error.kind() == io::ErrorKind::InvalidData {
                self.refusals.log(from, error);
            }
        })?;
        if matches!(hello, Hello::Witness) && is_client_only(&stream, self.tls.as_ref()).await? {
            let refusal = Refusal::ClientCertificate;
            self.refusals.log(from, &refusal);
            return write_value(&mut stream, &Welcome::Err(refusal), MAX_HANDSHAKE).await;
        }
        let permit = self.links.take();
        drop(handshake_permit);
        write_value(&mut stream, &Welcome::Err(Refusal::Witness), MAX_HANDSHAKE).await?;
        if !matches!((hello, &permit), (Hello::Witness, Some(_))) {
            self.refusals.log(from, &Refusal::Witness);
            return Ok(());
        }
        let Some(details) = details else {
            self.refusals.log(from, &Refusal::TooOld);
            return Ok(());
        };
        self.remember_servers(details);
        let mut link = WitnessStream::new(stream);
        loop {
            let frame = timeout(IDLE, link.receive()).await??;
            let reply = self.with(|state| state.handle_frame(frame, self.now_ms()));
            link.send(&reply.map_err(io::Error::other)?).await?;
        }
    }

    fn remember_servers(&self, details: Details) {
        let mut servers = lock(&self.servers);
        for address in details.nodes.into_values() {
            servers.retain(|it| *it != address);
            servers.push_front(address);
            servers.truncate(MAX_SERVERS);
        }
    }

    pub(super) fn server_addresses(&self) -> BTreeSet<String> {
        lock(&self.servers).iter().cloned().collect()
    }

    /// Logs changes in the set of connected servers, until the witness must stop.
    pub(super) async fn watch(&self) -> Result<(), Stop> {
        let mut logged = None;
        loop {
            sleep(Duration::from_millis(Engine::PING_MS * 2)).await;
            self.check_displaced()?;
            let (record, mut servers) = self.with(|State { engine, .. }| {
                Ok((
                    engine.record(),
                    Vec::from_iter(engine.servers(self.now_ms())),
                ))
            })?;
            servers.sort_unstable();
            let now = (
                record.filter(|it| !it.has_left).map(|it| it.seat.id),
                servers,
            );
            match (&now, now.1.len()) {
                _ if logged.as_ref() == Some(&now) => {}
                ((None, _), _) => {
                    info!(
                        "the witness waits for a cluster: configure it on the servers, or let it join"
                    );
                }
                ((Some(id), _), 0) => warn!(
                    id,
                    "no server is connected: start the servers, or stop this witness if it was removed"
                ),
                ((Some(id), servers), 1) => warn!(
                    id,
                    ?servers,
                    "only one server is connected: start the other server"
                ),
                ((Some(id), servers), _) => info!(id, ?servers, "the servers are connected"),
            }
            logged = Some(now);
        }
    }

    /// Fails if the witness can never be a member again. Otherwise the servers would wait for it without knowing why.
    fn check_displaced(&self) -> Result<(), Stop> {
        let displaced = self.with(|state| Ok(state.join_id.filter(|_| state.is_displaced)))?;
        displaced.map_or(Ok(()), |id| {
            let text = format!("witness {id} was removed from the cluster");
            Err(Stop::store(StopKind::Removed, text).advise(Action::Rejoin))
        })
    }

    /// Runs `work` under the lock. An I/O error poisons the state for good.
    fn with<T>(&self, work: impl FnOnce(&mut State) -> io::Result<T>) -> Result<T, Stop> {
        let mut state = lock(&self.state);
        work(state.as_mut().map_err(|it| it.clone())?).map_err(|error| {
            let advice = "Check the disk, then restart the machine and the witness";
            let stop = Stop::of_file(error)
                .map_text(|cause| format!("cannot store the record: {cause}. {advice}"));
            *state = Err(stop.clone());
            stop
        })
    }

    fn now_ms(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX)
    }
}

impl State {
    /// Handles a frame. Returns the encoded response only after the record on which it depends is durable.
    fn handle_frame(&mut self, frame: Sealed, now_ms: u64) -> io::Result<Vec<u8>> {
        if self.recording.is_partitioned() {
            return Ok(Vec::new());
        }
        let had_seat = self.engine.node().is_some();
        // With the node ID from the servers' settings, the witness would refuse its own data directory.
        if let Some(id) = self.join_id.filter(|_| !had_seat)
            && matches!(frame.clone().open(0, 0), Some(Frame::Offer(seat)) if seat.id != id)
        {
            self.is_displaced = self.engine.record().is_some_and(|it| it.seat.id == id);
            return Ok(Vec::new());
        }
        let watched = (!self.recording.recorders.is_empty()).then(|| frame.clone());
        let step = self.engine.receive(frame, now_ms);
        if let Some(record) = &step.record {
            self.files.save(record)?;
        }
        if !had_seat {
            self.record_start();
        }
        if let Some(frame) = watched {
            self.record_exchange(frame, &step.reply);
        }
        Ok(step.reply)
    }

    fn record_start(&mut self) {
        if let Some((node, record)) = self.engine.node().zip(self.engine.record()) {
            self.recording.record(|recorder| {
                recorder.set_alone(record.alone);
                recorder.record_witness_start(node);
                recorder.flush();
            });
        }
    }

    /// Adds a request and its response to the visualizer's recording.
    fn record_exchange(&mut self, call: Sealed, reply: &[u8]) -> Option<()> {
        let (node, record) = (self.engine.node()?, self.engine.record()?);
        let store = record.seat.store;
        let Frame::Call(call) = call.open(store, 0)? else {
            return None;
        };
        let server: NodeId = decode_message(&call, &Limits::default()).ok()?.from();
        let mut reader = Reader::default();
        let reply = reply
            .iter()
            .find_map(|&byte| reader.push(byte)?.open(store, server.get()));
        self.recording.record(|recorder| {
            recorder.set_alone(record.alone);
            recorder.record_receive(node, &call);
            if let Some(Frame::Reply(reply)) = &reply {
                recorder.record_send(server, reply);
            }
            recorder.flush();
        });
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use raftbare_service::witness::Seat;

    use super::*;

    #[tokio::test]
    async fn a_witness_that_joins_takes_no_other_node_id() {
        let directory = tempfile::tempdir().unwrap();
        let voter = Voter::open(directory.path(), Some(4), None).unwrap();
        let (near, far) = tokio::io::duplex(1024);
        let [mut near, mut far] =
            [near, far].map(|it| WitnessStream::new(tokio::io::BufReader::new(Box::new(it))));
        let mut offer = async |id| {
            let (cluster, store) = (7, 8);
            let offer = Frame::Offer(Seat { cluster, id, store });
            near.send(&offer.encode(0, 0)).await.unwrap();
            let frame = far.receive().await.unwrap();
            voter.with(|state| state.handle_frame(frame, 0)).unwrap();
            let id = voter.record().unwrap().map(|record| record.seat.id);
            (id, voter.check_displaced().err().map(|stop| stop.kind()))
        };
        assert_eq!(offer(3).await, (None, None));
        assert_eq!(offer(4).await, (Some(4), None));
        assert_eq!(offer(3).await, (Some(4), None));
        let (has_left, record) = (true, voter.record().unwrap().unwrap());
        voter.replace(Record { has_left, ..record }).unwrap();
        assert_eq!(offer(3).await, (Some(4), Some(StopKind::Removed)));
    }
}
