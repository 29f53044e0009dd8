//! [`Stored`]: key-value servers on the stores of a stopped cluster.

use std::ops::{Deref, DerefMut};
use std::process::Output;

use raftbare_kv::pairs::{Outcome, Write};
use raftbare_released::files::{directory, read, unpack_directory};

use crate::command_line::run_kv;
use crate::nodes::Nodes;
use crate::versions::Version::Today;

/// A cluster in which each acknowledged write N has set `key-N` to `value-N`.
pub(super) struct Stored {
    nodes: Nodes,
    /// The text beside the stores. Some of its lines have a name, a colon and a number.
    text: String,
    acknowledged: u64,
}

impl Deref for Stored {
    type Target = Nodes;

    fn deref(&self) -> &Nodes {
        &self.nodes
    }
}

impl DerefMut for Stored {
    fn deref_mut(&mut self) -> &mut Nodes {
        &mut self.nodes
    }
}

impl Stored {
    pub(super) fn empty(nodes: Nodes) -> Self {
        Self {
            nodes,
            text: String::new(),
            acknowledged: 0,
        }
    }

    /// Copies the stores, and gives new addresses to nodes 1 to `count`. Starts no process.
    pub(super) fn unpack(name: &str, count: u64) -> Self {
        let mut stored = Self::empty(Nodes::stopped(count));
        let files = directory().join(format!("{name}.store"));
        unpack_directory(&files, stored.processes.dir()).unwrap();
        stored.text = read(&files.with_extension("txt")).unwrap();
        stored.acknowledged = stored.number("acknowledged writes");
        stored
    }

    pub(super) fn number(&self, name: &str) -> u64 {
        let mut lines = self.text.lines().filter_map(|line| line.split_once(": "));
        let (_, number) = lines.find(|(found, _)| *found == name).expect(name);
        number.parse().unwrap()
    }

    pub(super) fn start(&mut self, ids: &[u64]) {
        ids.iter().for_each(|id| self.start_node(*id, Today));
    }

    pub(super) fn kill_all(&mut self) {
        for id in self.processes.running() {
            self.processes[id].kill();
        }
    }

    /// Runs `recover` on a stopped node.
    pub(super) fn recover(&self, id: &str, others: &str) -> Output {
        let dir = self.processes.dir().to_str().unwrap();
        run_kv(
            Today,
            &[
                "recover",
                "--id",
                id,
                "--others",
                others,
                "--dir",
                dir,
                "--accept-data-loss",
            ],
        )
    }

    /// Creates new keys. A write that is applied twice fails.
    pub(super) async fn write(&mut self, count: u64) {
        let mut client = self.client();
        for number in self.acknowledged + 1..=self.acknowledged + count {
            let create = Write::Cas {
                key: format!("key-{number}"),
                expected: None,
                value: format!("value-{number}"),
            };
            assert_eq!(client.write(create).await.unwrap(), Outcome::Done);
        }
        self.acknowledged += count;
    }

    /// Makes each running node the leader in turn, and reads all acknowledged writes from it.
    pub(super) async fn expect_all_writes(&mut self) {
        for id in self.processes.running() {
            self.hand_over_to(id).await;
            let mut client = self.client();
            for number in 1..=self.acknowledged {
                let value = client.get(&format!("key-{number}")).await.unwrap();
                assert_eq!(value, Some(format!("value-{number}")), "node {id}");
            }
        }
    }
}
