//! [`Kv`]: five key-value servers, which are removed and added again.

use std::time::Duration;

use raftbare_kit::{kv, wait};
use raftbare_kv::client::{Client, status};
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
        command.args((id == 1).then_some("--create-cluster=1,2,3"));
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
