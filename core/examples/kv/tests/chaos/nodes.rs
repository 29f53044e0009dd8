//! [`Nodes`]: the processes, each behind a door at which the wires from the others end.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{Arc, Mutex};
use std::{fs, io};

use raftbare_kv::processes::free_ports;
use raftbare_kv::wires::{Wire, Wires};
use rustix::process::{Pid, Signal, kill_process};
use tokio::io::AsyncWriteExt as _;
use tokio::net::{TcpListener, TcpStream};
use tokio::process::{Child, Command};
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::client::Addresses;

/// Stands for all clients, whose wires are never cut.
const CLIENTS: u64 = 0;

pub(crate) struct Nodes {
    pub(crate) dir: PathBuf,
    addresses: watch::Sender<BTreeMap<u64, String>>,
    /// The address of each node for the others, and the task that listens there.
    doors: BTreeMap<u64, (String, JoinSet<()>)>,
    wires: Arc<Mutex<Wires>>,
    children: BTreeMap<u64, Child>,
}

impl Nodes {
    pub(crate) fn new(dir: &Path) -> Self {
        Self {
            dir: dir.to_owned(),
            addresses: watch::Sender::default(),
            doors: BTreeMap::new(),
            wires: Arc::default(),
            children: BTreeMap::new(),
        }
    }

    pub(crate) fn ids(&self) -> Vec<u64> {
        self.doors.keys().copied().collect()
    }

    pub(crate) fn addresses(&self) -> Addresses {
        self.addresses.subscribe()
    }

    pub(crate) fn address(&self, id: u64) -> String {
        self.addresses.borrow()[&id].clone()
    }

    pub(crate) fn door(&self, id: u64) -> String {
        self.doors[&id].0.clone()
    }

    /// Gives a node a new address and a new door. The old door closes.
    pub(crate) fn give_address(&mut self, id: u64) {
        let (door, address) = (new_address(), new_address());
        let listener = std::net::TcpListener::bind(&door).unwrap();
        listener.set_nonblocking(true).unwrap();
        let (listener, wires) = (TcpListener::from_std(listener).unwrap(), self.wires.clone());
        self.addresses
            .send_modify(|all| drop(all.insert(id, address.clone())));
        let mut task = JoinSet::new();
        task.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (wires, address) = (wires.clone(), address.clone());
                tokio::spawn(async move {
                    if let Ok(from) = sender_of(&stream).await {
                        wires.lock().unwrap().carry((from, id), stream, address);
                    }
                });
            }
        });
        self.doors.insert(id, (door, task));
    }

    pub(crate) fn forget(&mut self, id: u64) {
        self.doors.remove(&id);
        self.children.remove(&id);
        self.addresses.send_modify(|all| drop(all.remove(&id)));
    }

    pub(crate) fn set_wires(&self, to: Wire, is_meant: impl Fn(u64, u64) -> bool) {
        self.wires
            .lock()
            .unwrap()
            .set(to, |from, to| from != CLIENTS && is_meant(from, to));
    }

    pub(crate) fn start(&mut self, id: u64, mut command: Command) {
        let log = fs::File::options()
            .create(true)
            .append(true)
            .open(self.log_file(id));
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(log.unwrap());
        self.children
            .insert(id, command.kill_on_drop(true).spawn().unwrap());
    }

    /// Returns the nodes that were still running.
    pub(crate) async fn kill(&mut self, ids: &[u64]) -> Vec<u64> {
        ids.iter().for_each(|id| self.signal(*id, Signal::KILL));
        let mut killed = Vec::new();
        for id in ids {
            let status = self.children.get_mut(id).unwrap().wait().await.unwrap();
            killed.extend(status.code().is_none().then_some(id));
        }
        killed
    }

    pub(crate) fn signal(&self, id: u64, signal: Signal) {
        if let Some(process) = self.children[&id].id() {
            kill_process(Pid::from_raw(process.try_into().unwrap()).unwrap(), signal).unwrap();
        }
    }

    /// Types a line at a node, which may just have ended.
    pub(crate) async fn type_at(&mut self, id: u64, line: &str) {
        if let Some(input) = &mut self.children.get_mut(&id).unwrap().stdin {
            let _ = input.write_all(format!("{line}\n").as_bytes()).await;
        }
    }

    /// Returns a node that has ended on its own, and the end of its log.
    pub(crate) fn ended(&mut self) -> Option<(u64, String)> {
        let id = self
            .children
            .iter_mut()
            .find_map(|(id, it)| it.try_wait().unwrap().map(|_| *id))?;
        Some((
            id,
            self.log(id)
                .lines()
                .rev()
                .take(3)
                .collect::<Vec<_>>()
                .join("\n"),
        ))
    }

    pub(crate) fn log(&self, id: u64) -> String {
        fs::read_to_string(self.log_file(id)).unwrap_or_default()
    }

    fn log_file(&self, id: u64) -> PathBuf {
        self.dir.join(format!("node-{id}.log"))
    }

    /// Returns how often the logs of all nodes have this text.
    pub(crate) fn count_in_logs(&self, text: &str) -> usize {
        let logs = (1..).map(|id| self.log(id)).take_while(|it| !it.is_empty());
        logs.map(|it| it.matches(text).count()).sum()
    }
}

/// Returns an address that no node has had. That of a killed node only looks free.
fn new_address() -> String {
    static USED: Mutex<Vec<u16>> = Mutex::new(Vec::new());
    let mut used = USED.lock().unwrap();
    let port = std::iter::repeat_with(|| free_ports(1).unwrap()[0]).find(|it| !used.contains(it));
    used.extend(port);
    format!("127.0.0.1:{}", port.unwrap())
}

/// Reads from the greeting who has connected.
async fn sender_of(stream: &TcpStream) -> io::Result<u64> {
    let mut frame = [0; 32];
    let len = stream.peek(&mut frame).await?;
    // A greeting arrives in one piece, behind its length and its checksum.
    let sender = match frame[..len].get(8..).unwrap_or_default() {
        // A node of the key-value server, or one that joins.
        [1 | 3, from @ ..] => postcard::from_bytes(from),
        [2, to_and_from @ ..] => postcard::from_bytes::<(u64, u64)>(to_and_from).map(|it| it.1),
        _ => Ok(CLIENTS),
    };
    sender.map_err(io::Error::other)
}
