//! [`Stored`]: key-value servers on the stores of a stopped cluster.

use std::fs;
use std::ops::{Deref, DerefMut};
use std::process::Output;

use raftbare_kv::pairs::{Outcome, Write};
use raftbare_released::files::{directory, read, unpack_directory};

use crate::nodes::{Nodes, output_of};
use crate::session::Session;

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
    /// Copies the stores, and gives new addresses to nodes 1 to `count`. Starts no process.
    pub(super) fn unpack(name: &str, count: u64) -> Self {
        let nodes = Nodes::stopped(count);
        let files = directory().join(format!("{name}.store"));
        unpack_directory(&files, nodes.processes.dir()).unwrap();
        let mut stored = Self {
            nodes,
            text: read(&files.with_extension("txt")).unwrap(),
            acknowledged: 0,
        };
        stored.acknowledged = stored.number("acknowledged writes");
        stored
    }

    pub(super) fn number(&self, name: &str) -> u64 {
        let mut lines = self.text.lines().filter_map(|line| line.split_once(": "));
        let (_, number) = lines.find(|(found, _)| *found == name).expect(name);
        number.parse().unwrap()
    }

    /// Creates new keys. A write that is applied twice fails.
    pub(super) async fn write(&mut self, count: u64) {
        let client = self.client().await;
        for number in self.acknowledged + 1..=self.acknowledged + count {
            let create = Write::Cas {
                key: format!("key-{number}"),
                expected: None,
                value: format!("value-{number}"),
            };
            assert_eq!(client.write(Some(create)).await.unwrap(), Outcome::Done);
        }
        self.acknowledged += count;
    }

    /// Makes each running node the leader in turn, and reads all acknowledged writes from it.
    pub(super) async fn expect_all_writes(&mut self) {
        for id in self.processes.running() {
            self.hand_over_to(id).await;
            self.expect_all_writes_at(&self.processes.addresses[&id])
                .await;
        }
    }

    pub(super) async fn expect_all_writes_at(&self, address: &str) {
        let mut node = Session::reader(vec![address.to_owned()]);
        for number in 1..=self.acknowledged {
            let value = node.get(&format!("key-{number}")).await;
            assert_eq!(value, Some(format!("value-{number}")), "{address}");
        }
    }
}

/// Runs `recover` on a stopped node.
pub(super) fn recover(nodes: &Nodes, id: u64) -> Output {
    output_of(&mut nodes.admin(id, "recover --accept-data-loss"))
}

/// Follows the advice of `recover`, which cannot check the other servers.
pub(super) fn recover_with_marker(nodes: &Nodes, id: u64) {
    let refused = recover(nodes, id);
    let error = String::from_utf8_lossy(&refused.stderr);
    let marker = nodes.data_dir(id).join("store").join("last-copy");
    let is_advised = error.contains(marker.to_str().unwrap());
    assert!(!refused.status.success() && is_advised, "{error}");
    fs::write(marker, "").unwrap();
    let recovered = recover(nodes, id);
    assert!(recovered.status.success(), "{recovered:?}");
}
