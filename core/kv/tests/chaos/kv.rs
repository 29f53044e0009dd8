//! [`Kv`]: five key-value servers, which are removed and added again.

use std::time::Duration;

use raftbare_kit::{kv, wait};
use raftbare_kv::client::{Client, status};
use raftbare_kv::pairs::Write;
use raftbare_kv::protocol::Status;
use tokio::task::JoinHandle;

use crate::nodes::Nodes;
use crate::pairs::PairLoad;
use crate::program::Program;

pub(crate) const BINARY: &str = env!("CARGO_BIN_EXE_raftbare-kv");

#[derive(Default)]
pub(crate) struct Kv {
    changing: Option<JoinHandle<Option<&'static str>>>,
}

impl Program for Kv {
    type Load = PairLoad<true>;
    const NAME: &str = "raftbare-kv";
    const IS_KV: bool = true;
    const NODES: u64 = 5;

    fn start(&self, nodes: &mut Nodes, id: u64) {
        let mut command = kv::serve(BINARY, id, &nodes.proxy_addresses(), nodes.processes.dir());
        command.args(["--listen", &nodes.address(id), "--snapshot-after", "300"]);
        if id == 1 {
            let voters = [1, 2, 3].map(|id| (id, nodes.address(id))).into();
            kv::init(BINARY, id, &voters, nodes.processes.dir());
        }
        nodes.processes.start(id, &mut command);
    }

    fn begin_change(&mut self, nodes: &mut Nodes, choice: u64) {
        let id = 1 + choice % Self::NODES;
        let address = nodes.proxy_address(id);
        let mut client = Client::new(nodes.addresses().borrow().clone(), Duration::from_secs(5));
        // In these troubles it may well fail.
        self.changing = Some(tokio::spawn(async move {
            match client.is_member(id).await.ok()? {
                true if choice.is_multiple_of(3) => {
                    client.remove_node(id).await.ok().map(|()| "removals")
                }
                true => None,
                false => client
                    .add_node(id, &address)
                    .await
                    .ok()
                    .map(|()| "additions"),
            }
        }));
    }

    async fn continue_change(&mut self, nodes: &mut Nodes) -> Option<&'static str> {
        assert_eq!(nodes.exited(), None, "a node has ended on its own");
        self.changing.take_if(|it| it.is_finished())?.await.unwrap()
    }

    fn is_changing(&self) -> bool {
        self.changing.is_some()
    }

    async fn voters(&mut self, nodes: &mut Nodes) -> Vec<u64> {
        // A leader continues a change whose client has given up. A restart ends that.
        let ids = nodes.kill(&nodes.ids()).await;
        ids.iter().for_each(|&id| self.start(nodes, id));
        let voters = wait::until_some("a leader has a final configuration", async || {
            for &id in &ids {
                if let Ok(node) = status(&nodes.address(id)).await
                    && node.role == "leader"
                    && node.new_voters.is_empty()
                    && node.commit == node.last
                {
                    return Some(node.voters);
                }
            }
            None
        });
        voters.await
    }

    /// These servers redirect a client to the leader, instead of forwarding its write.
    async fn expect_writes(&mut self, nodes: &mut Nodes, ids: &[u64]) {
        let mut end = 0;
        for &id in ids {
            let answers = async || status(&nodes.address(id)).await.ok();
            end = end.max(wait::until_some("the node answers", answers).await.commit);
        }
        let addresses = ids.iter().map(|&id| (id, nodes.address(id)));
        let mut client = Client::new(addresses.collect(), wait::TIMEOUT);
        let key = "probe".into();
        client
            .write(Write::Delete { key })
            .await
            .expect("a majority takes writes");
        for &id in ids {
            let has_applied = async || {
                status(&nodes.address(id))
                    .await
                    .ok()
                    .filter(|node| node.applied > end)
            };
            wait::until_some(
                &format!("node {id} of {ids:?} applies a new entry"),
                has_applied,
            )
            .await;
        }
    }

    async fn expect_agreement(&mut self, nodes: &mut Nodes) {
        wait::until_ok("the voters agree", async || {
            let mut statuses = Vec::new();
            for id in nodes.ids() {
                statuses.extend(status(&nodes.address(id)).await);
            }
            let has_all = |leader: &Status, id| {
                statuses
                    .iter()
                    .any(|it| it.id == id && it.applied == leader.last)
            };
            let leaders = statuses.iter().filter(|it| it.role == "leader");
            let mut complete = leaders.filter(|it| it.voters.iter().all(|&id| has_all(it, id)));
            complete
                .next()
                .map(drop)
                .ok_or_else(|| format!("{statuses:#?}"))
        })
        .await;
    }
}
