//! [`Cluster`]: nodes, and a client that writes one command after the other.

use std::collections::BTreeMap;
use std::fs::File;
use std::process::ExitStatus;

use raftbare_kit::ports;
use raftbare_kit::wait::{TIMEOUT, until_some};
use raftbare_server::Client;
use raftbare_server::sqlite::Sqlite;

use crate::node::Node;
use crate::notes::{Note, Notes};

/// The numbers of bytes that a command adds to the database and to the log.
#[derive(Clone, Copy)]
pub(crate) struct Size(u32, usize);

pub(crate) const SMALL: Size = Size(100, 0);
/// Five of these make a node drop its log.
pub(crate) const FOR_LOG: Size = Size(20_000, 1_000_000);
/// Some twenty of these cause a checkpoint.
pub(crate) const FOR_WAL: Size = Size(2_000_000, 0);

pub(crate) type Writer = Client<Sqlite<Notes<true>>>;

pub(crate) async fn connect(nodes: &BTreeMap<u64, String>) -> Writer {
    let connect = async || Writer::open(nodes.values()).await.ok();
    until_some("a node listens", connect)
        .await
        .with_timeout(TIMEOUT)
}

pub(crate) fn note(number: u32, Size(len, ballast): Size) -> Note {
    let ballast = "x".repeat(ballast);
    Note {
        number,
        len,
        ballast,
    }
}

/// The state of a test when the record has a certain length.
#[derive(Clone, Copy, Default)]
pub(crate) struct Mark {
    pub(crate) place: u64,
    pub(crate) chapter: &'static str,
    /// Number of commands that the recorded node must have, because they could not be acknowledged without it.
    pub(crate) promised: u32,
}

pub(crate) struct Cluster {
    pub(crate) nodes: BTreeMap<u64, Node>,
    /// The node whose file operations are recorded.
    pub(crate) recorded: u64,
    pub(crate) marks: Vec<Mark>,
    /// Number of acknowledged commands.
    pub(crate) written: u32,
    client: Writer,
}

impl Cluster {
    /// Starts nodes 1 to `count`.
    pub(crate) async fn start(count: u64, recorded: Option<u64>) -> Self {
        let addresses = ports::addresses(count);
        let mut nodes = BTreeMap::new();
        for id in 1..=count {
            let mut node = Node::new(id, addresses.clone());
            if recorded == Some(id) {
                File::create(node.record()).unwrap();
            }
            node.start();
            nodes.insert(id, node);
        }
        Self {
            nodes,
            recorded: recorded.unwrap_or_default(),
            marks: Vec::new(),
            written: 0,
            client: connect(&addresses).await,
        }
    }

    pub(crate) fn node(&mut self, id: u64) -> &mut Node {
        self.nodes.get_mut(&id).unwrap()
    }

    /// Names the events from now on. Each chapter gets its share of the images.
    pub(crate) fn chapter(&mut self, name: &'static str) {
        self.mark(|it| it.chapter = name);
    }

    fn mark(&mut self, change: impl FnOnce(&mut Mark)) {
        let mut mark = self.marks.last().copied().unwrap_or_default();
        mark.place = self.nodes[&self.recorded]
            .record()
            .metadata()
            .unwrap()
            .len();
        change(&mut mark);
        self.marks.push(mark);
    }

    /// Lets a node lead, and waits until the running nodes have all writes.
    pub(crate) fn lead(&mut self, leader: u64) {
        let mut running = Vec::from_iter(self.nodes.values_mut().filter_map(Node::running));
        for process in &mut running {
            process.send_line(&leader.to_string());
        }
        for process in running {
            process.read_line();
        }
    }

    pub(crate) async fn write(&mut self, count: u32, size: Size) {
        for _ in 0..count {
            let answer = self.client.write(note(self.written + 1, size)).await;
            self.acknowledge(&answer);
        }
    }

    /// Writes until a node has ended, and returns its status and its output. If the others need it, it is started again.
    pub(crate) async fn write_until_end_of(&mut self, id: u64, size: Size) -> (ExitStatus, String) {
        let is_needed = self.has_bare_majority();
        for _ in 0..500 {
            let (node, mut end) = (self.nodes.get_mut(&id).unwrap(), None);
            let watch = async {
                end = Some((node.ended().await, node.output()));
                if is_needed {
                    node.start();
                }
                std::future::pending().await
            };
            let answer = tokio::select! {
                answer = self.client.write(note(self.written + 1, size)) => answer,
                never = watch => never,
            };
            self.acknowledge(&answer);
            if let Some(end) = end {
                return end;
            }
        }
        panic!("node {id} goes on:\n{}", self.node(id).output());
    }

    fn has_bare_majority(&self) -> bool {
        self.nodes.values().filter(|it| it.is_running()).count() == self.nodes.len() / 2 + 1
    }

    fn acknowledge(&mut self, answer: &Result<u32, raftbare_server::Error>) {
        self.written += 1;
        let written = self.written;
        let outputs = || self.nodes.values().map(Node::output).collect::<Vec<_>>();
        assert_eq!(*answer, Ok(written), "{}", outputs().join("\n"));
        if self.has_bare_majority() && self.nodes.get(&self.recorded).is_some_and(Node::is_running)
        {
            self.mark(|it| it.promised = written);
        }
    }
}
