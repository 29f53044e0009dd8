//! [`Cluster`]: nodes that can take any of several addresses.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use raftbare_server::{Builder, Client, Context, Error, Service, StateMachine, Stop, last_entry};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;
use tokio::time::{sleep, timeout};

use crate::wire::Wire;

/// Only a call that hangs takes this long, even on a busy machine.
pub(crate) const FOREVER: Duration = Duration::from_secs(60);

/// All numbers that were written, and the text of the last command. The answer is the place of the number.
///
/// Texts such as `panic at 1 3` and `differ at 2` plant mistakes at these nodes.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Numbers(pub(crate) Vec<u64>, pub(crate) String);

impl StateMachine for Numbers {
    type Command = (u64, String);
    type Answer = usize;
    const SERVICE_NAME: &str = "numbers";

    fn apply(&mut self, (number, text): (u64, String), _context: &Context) -> usize {
        self.0.push(number);
        // The names of a node's threads end with its number.
        let is_here = |nodes: &str| {
            std::thread::current()
                .name()
                .is_some_and(|it| it.ends_with(|id| nodes.contains(id)))
        };
        assert!(
            !text.strip_prefix("panic at ").is_some_and(is_here),
            "a planted panic"
        );
        if text.strip_prefix("differ at ").is_some_and(is_here) {
            self.0.push(number);
        }
        self.1 = text;
        self.0.len() - 1
    }
}

pub(crate) fn push(number: u64) -> (u64, String) {
    (number, String::new())
}

#[track_caller]
pub(crate) fn assert_invalid<T>(result: Result<T, Error>, text: &str) {
    let error = result.err();
    assert!(
        matches!(&error, Some(Error::Invalid(reason)) if reason.contains(text)),
        "{error:?}"
    );
}

/// Waits until a condition holds.
pub(crate) async fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let wait = async {
        while !holds() {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(FOREVER, wait).await.expect(what);
}

pub(crate) struct Cluster {
    pub(crate) nodes: BTreeMap<u64, Service<Numbers>>,
    /// The wire at which each running node is.
    pub(crate) places: BTreeMap<u64, usize>,
    pub(crate) wires: Vec<Wire>,
    folder: TempDir,
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            for (id, node) in &self.nodes {
                eprintln!(
                    "node {id} at {}: {node:?}",
                    self.wires[self.places[id]].front
                );
            }
        }
    }
}

impl Cluster {
    /// Starts this number of nodes, each at the wire with its number, and writes 0.
    pub(crate) async fn new(count: u64) -> Self {
        let mut this = Self::empty().await;
        this.start_all(&(1..=count).zip(1..).collect()).await;
        assert_eq!(this.nodes[&1].write(push(0)).await, Ok(0));
        this.agree().await;
        this
    }

    pub(crate) async fn empty() -> Self {
        crate::log::start();
        let mut wires = Vec::new();
        for _ in 0..8 {
            wires.push(Wire::new().await);
        }
        let folder = tempfile::tempdir().unwrap();
        Self {
            nodes: BTreeMap::new(),
            places: BTreeMap::new(),
            wires,
            folder,
        }
    }

    pub(crate) fn path(&self, name: impl std::fmt::Display) -> PathBuf {
        self.folder.path().join(name.to_string())
    }

    /// The settings of a node that does not name its address.
    pub(crate) fn behind<M: StateMachine + Send>(&self, id: u64, place: usize) -> Builder<M> {
        Service::builder(id, self.path(id))
            .listen(&self.wires[place].back)
            .timeout(FOREVER)
    }

    pub(crate) fn at(&self, id: u64, place: usize) -> Builder<Numbers> {
        self.behind(id, place)
            .address(&self.wires[place].front)
            .queries()
    }

    /// The settings of a node that joins at the running node with the lowest number.
    pub(crate) fn joining(&self, id: u64, place: usize) -> Builder<Numbers> {
        let member = self.places.values().next().unwrap();
        self.at(id, place).join(&self.wires[*member].front)
    }

    pub(crate) async fn start(&mut self, id: u64, place: usize) {
        self.run(id, place, self.at(id, place)).await.unwrap();
    }

    pub(crate) async fn join(&mut self, id: u64, place: usize) {
        self.run(id, place, self.joining(id, place)).await.unwrap();
    }

    /// Starts nodes with these places as their `first_nodes`.
    pub(crate) async fn start_all(&mut self, places: &BTreeMap<u64, usize>) {
        for (&id, &place) in places {
            let first = places
                .iter()
                .map(|(id, place)| (*id, &self.wires[*place].front));
            self.run(id, place, self.at(id, place).first_nodes(first))
                .await
                .unwrap();
        }
    }

    pub(crate) async fn run(
        &mut self,
        id: u64,
        place: usize,
        builder: Builder<Numbers>,
    ) -> Result<(), Stop> {
        let started = timeout(FOREVER, builder.start()).await;
        self.nodes.insert(id, started.expect("the start ends")?);
        self.places.insert(id, place);
        Ok(())
    }

    /// Lets a node crash, and waits until its folder and its port are free.
    pub(crate) async fn kill(&mut self, id: u64) {
        self.nodes.remove(&id);
        let place = self.places.remove(&id).unwrap();
        until("the store is closed", || {
            last_entry(id, self.path(id)).is_ok()
        })
        .await;
        until("the port is closed", || {
            std::net::TcpListener::bind(&self.wires[place].back).is_ok()
        })
        .await;
    }

    pub(crate) async fn kill_all(&mut self) {
        self.nodes.clear();
        for id in self.places.clone().into_keys() {
            self.kill(id).await;
        }
    }

    /// Lets a node begin to join, and kills it this long after it has opened its port.
    pub(crate) async fn interrupt_join(&mut self, id: u64, place: usize, after: Duration) {
        let joining = tokio::spawn(self.joining(id, place).start());
        until("the node listens", || {
            std::net::TcpStream::connect(&self.wires[place].back).is_ok()
        })
        .await;
        sleep(after).await;
        joining.abort();
        drop(joining.await);
        self.places.insert(id, place);
        self.kill(id).await;
    }

    pub(crate) async fn client(&self, places: impl IntoIterator<Item = usize>) -> Client<Numbers> {
        let addresses = places.into_iter().map(|it| &self.wires[it].front);
        Client::connect(addresses)
            .await
            .unwrap()
            .with_timeout(FOREVER)
    }

    /// Checks that the running nodes are the members, and that each can read. Returns the newest state.
    pub(crate) async fn agree(&self) -> Vec<u64> {
        let mut newest = Vec::new();
        for (id, node) in &self.nodes {
            let state = node.read(|it| it.0.clone()).await;
            let state = state.unwrap_or_else(|error| panic!("node {id}: {error}"));
            assert!(state.starts_with(&newest), "node {id} has another state");
            newest = state;
            let members = || node.status().members.into_iter().map(|it| it.id);
            until("the running nodes are the members", || {
                members().eq(self.nodes.keys().copied())
            })
            .await;
        }
        newest
    }
}
