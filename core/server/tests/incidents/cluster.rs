//! [`Cluster`]: three processes, with a wire from each to each that can be cut.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::process::Stdio;
use std::time::Duration;

use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::{Child, Command};
use tokio::sync::watch::{Receiver, Sender};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::common;
use crate::node::View;

/// Wires by their ends: from, to.
pub(crate) type Wires = BTreeSet<(u64, u64)>;

pub(crate) struct Cluster {
    folder: TempDir,
    routes: BTreeMap<u64, Vec<String>>,
    pub(crate) children: BTreeMap<u64, Child>,
    pub(crate) cut: Sender<Wires>,
    pub(crate) views: Sender<BTreeMap<u64, View>>,
    tasks: JoinSet<()>,
}

impl Cluster {
    pub(crate) async fn start() -> Self {
        let mut this = Self {
            folder: tempfile::tempdir().unwrap(),
            routes: BTreeMap::new(),
            children: BTreeMap::new(),
            cut: Sender::default(),
            views: Sender::new((1..=3).map(|id| (id, View::default())).collect()),
            tasks: JoinSet::new(),
        };
        let nodes = common::nodes(3);
        for from in 1..=3 {
            for (&to, address) in &nodes {
                let route = match from == to {
                    true => address.clone(),
                    false => this.lay_wire((from, to), address.clone()).await,
                };
                this.routes.entry(from).or_default().push(route);
            }
        }
        (1..=3).rev().for_each(|id| this.start_node(id));
        this
    }

    /// Returns the address of the near end.
    async fn lay_wire(&mut self, ends: (u64, u64), target: String) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (address, cut) = (listener.local_addr().unwrap(), self.cut.subscribe());
        self.tasks.spawn(async move {
            while let Ok((near, _)) = listener.accept().await {
                tokio::spawn(carry(near, target.clone(), ends, cut.clone()));
            }
        });
        address.to_string()
    }

    pub(crate) fn start_node(&mut self, id: u64) {
        let folder = self.folder.path().join(id.to_string());
        let log = (File::options().create(true).append(true)).open(folder.with_extension("log"));
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.arg("node").arg(id.to_string()).arg(folder);
        command.args(&self.routes[&id]).stderr(log.unwrap());
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = command.kill_on_drop(true).spawn().unwrap();
        let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let views = self.views.clone();
        self.tasks.spawn(async move {
            while let Ok(Some(line)) = lines.next_line().await {
                let view = serde_json::from_str(&line).unwrap();
                views.send_modify(|all| drop(all.insert(id, view)));
            }
        });
        self.children.insert(id, child);
    }

    pub(crate) async fn tell(&mut self, id: u64, verb: &str, number: u64) {
        let input = self.children.get_mut(&id).unwrap().stdin.as_mut().unwrap();
        let line = format!("{verb} {number}\n");
        input.write_all(line.as_bytes()).await.unwrap();
    }

    /// Waits for at most this number of seconds until the views of the nodes yield a value.
    pub(crate) async fn find<T>(
        &self,
        seconds: u64,
        find: impl Fn(&BTreeMap<u64, View>) -> Option<T>,
    ) -> Option<T> {
        let mut views = self.views.subscribe();
        let found = views.wait_for(|it| find(it).is_some());
        find(
            &*timeout(Duration::from_secs(seconds), found)
                .await
                .ok()?
                .ok()?,
        )
    }

    /// Waits until all nodes have the same leader, know why, and have no problem. Returns the leader and its term.
    pub(crate) async fn calm_leader(&self) -> (u64, u64) {
        let agree = |views: &BTreeMap<u64, View>| {
            let leader = views[&1].leader?;
            let is_calm = |it: &View| {
                let last = it.changes.last().map(|it| (it.leader, it.term));
                it.leader == Some(leader) && last == it.leader && it.problems.is_empty()
            };
            views.values().all(is_calm).then_some(leader)
        };
        let leader = self.find(60, agree).await;
        leader.unwrap_or_else(|| panic!("no leader: {:?}\n{}", self.views.borrow(), self.log(1)))
    }

    pub(crate) fn log(&self, id: u64) -> String {
        fs::read_to_string(self.folder.path().join(format!("{id}.log"))).unwrap()
    }
}

async fn carry(mut near: TcpStream, target: String, ends: (u64, u64), mut cut: Receiver<Wires>) {
    let copy = async {
        let mut far = TcpStream::connect(target).await?;
        near.set_nodelay(true)?;
        far.set_nodelay(true)?;
        copy_bidirectional(&mut near, &mut far).await
    };
    tokio::select! {
        biased;
        _ = cut.wait_for(|it| it.contains(&ends)) => {}
        _ = copy => {}
    }
}
