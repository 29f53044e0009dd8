//! Describes a store of the key-value server.

use std::path::Path;

use anyhow::{Context as _, Result};
use raftbare::NodeId;
use raftbare::replica::{Batch, Replica, ReplicaOptions, Snapshot};
use raftbare_kv::v1::Machine;
use raftbare_kv::v1::state::{Command, Outcome, State, Write, encode};
use raftbare_kv::v1::store;
use raftbare_server::internal::store::Payload;
use raftbare_server::internal::store::Store;
use raftbare_service::driver::ReplicatedState as _;
use raftbare_service::engine::{self, Member, Replicated};

use crate::cluster::{Cluster, Service};
use crate::text;

/// A node without its connections.
#[derive(Debug)]
struct Server {
    store: Box<dyn Store>,
    state: State,
    /// The outcome of the last command.
    outcome: Option<Outcome>,
}

impl Service<Payload> for Server {
    fn save(&mut self, batch: &Batch<Payload>) -> Result<()> {
        Ok(self.store.save(batch)?)
    }

    fn load(&mut self, snapshot: &Snapshot) -> Result<()> {
        let bytes = self.store.snapshot()?.read(0, snapshot.len().try_into()?)?;
        Ok(self.state.load(&bytes)?)
    }

    fn apply(&mut self, index: u64, payload: &Payload) -> Result<()> {
        self.outcome = Some(self.state.apply(index, payload)?);
        Ok(())
    }
}

/// Describes the state of the service after replaying the whole store in this file. A state in the old format is
/// converted, as the leader would convert it.
pub fn describe_as_service(path: &Path, id: u64) -> Result<String> {
    let (store, stored) = store::open(path, NodeId::new(id), false)?;
    let start = stored.fitting_start();
    let replica = Replica::restart(NodeId::new(id), ReplicaOptions::default(), stored, start)?;
    let len = replica.snapshot().map_or(0, Snapshot::len).try_into()?;
    let (snapshot, mut state) = (
        store.snapshot()?.read(0, len)?,
        Replicated::<Machine>::default(),
    );
    if len > 0 {
        state.load(&snapshot)?;
    }
    let mut text = text::replica(&replica, &snapshot);
    for (position, _) in replica.node().log().entries().iter_with_positions() {
        if let Some(payload) = replica.payload(position)
            && let Some(it) = state.apply(position.index.get(), payload)?
        {
            text += &format!("  write {} of {}: {:?}\n", it.number, it.session, it.answer);
        }
    }
    if state.is_inherited() {
        state.apply(
            u64::MAX,
            &engine::member_entry(Member {
                id,
                address: String::new(),
                store: 1,
                standing: engine::MemberState::Member,
            })?,
        )?;
    }
    text += &format!("roster {}\n", serde_json::to_string(state.membership())?);
    for (key, value) in &state.machine().as_ref().0 {
        text += &format!("  pairs \"{key}\": \"{}\"\n", text::bytes(value.as_bytes()));
    }
    Ok(text)
}

/// Describes a store in the old format, then the progress of its node and a client. Modifies the file.
pub fn describe(path: &Path, id: u64) -> Result<String> {
    let (id, options) = (NodeId::new(id), ReplicaOptions::default());
    let (store, stored) = store::open(path, id, false)?;
    let server = Server {
        store,
        state: State::default(),
        outcome: None,
    };
    let mut cluster = Cluster::restart(id, &options, &stored, server)?;
    let snapshot = cluster.replica().snapshot();
    let len = snapshot.map_or(0, Snapshot::len).try_into()?;
    let snapshot = cluster.service.store.snapshot()?.read(0, len)?;
    let mut text = text::replica(cluster.replica(), &snapshot);
    cluster.elect()?;
    text += "state when all of the log is applied\n";
    text += &rows(&cluster.service.state)?;
    text += &serve_a_client(&mut cluster)?;

    drop(cluster);
    let (_, stored) = store::open(path, id, false)?;
    let start = stored.fitting_start();
    let replica = Replica::restart(id, options, stored, start)?;
    Ok(text + &text::last_commands(&replica, 2))
}

/// Retries the oldest client's last write, which must be deduplicated, then sends that client's next write.
fn serve_a_client(cluster: &mut Cluster<Payload, Server>) -> Result<String> {
    let (session, last) = oldest_client(&cluster.service.state)?;
    let mut text = "the oldest client\n".to_owned();
    for (what, number) in [("repeats its last write", last), ("writes", last + 1)] {
        let (key, value) = ("next".to_owned(), what.to_owned());
        let write = Write::Put { key, value };
        let command = Command::Write {
            session,
            number,
            write,
        };
        cluster.commit(encode(&command).into())?;
        let outcome = serde_json::to_value(&cluster.service.outcome)?;
        let value = cluster.service.state.get("next");
        text += &format!("  {what}: {outcome}, then the value is {value:?}\n");
    }
    Ok(text)
}

/// All pairs, sessions and addresses.
fn rows(state: &State) -> Result<String> {
    let state = serde_json::to_value(state)?;
    let mut text = String::new();
    for kind in ["pairs", "sessions", "addresses"] {
        let rows = state[kind].as_object().context("a table")?;
        for (key, row) in rows {
            let row = match row.as_str() {
                Some(value) => format!("\"{}\"", text::bytes(value.as_bytes())),
                None => row.to_string(),
            };
            text += &format!("  {kind} \"{key}\": {row}\n");
        }
    }
    Ok(text)
}

/// The session of the oldest client, and the sequence number of its last write.
fn oldest_client(state: &State) -> Result<(u64, u64)> {
    let state = serde_json::to_value(state)?;
    let sessions = state["sessions"].as_object().context("a table")?;
    let sessions = sessions.iter().map(|(id, session)| {
        let number = session["number"].as_u64().context("a number")?;
        Ok((id.parse()?, number))
    });
    let sessions = sessions.collect::<Result<Vec<_>>>()?;
    sessions.into_iter().min().context("there is no client")
}
