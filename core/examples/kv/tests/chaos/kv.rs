//! [`Kv`]: five key-value servers, which are removed and added again.

use std::time::{Duration, Instant};

use raftbare_kv::client::{Client, status};
use raftbare_kv::protocol::Status;
use tokio::process::Command;
use tokio::task::JoinHandle;
use tokio::time::sleep;

use crate::nodes::Nodes;
use crate::pairs::PairLoad;
use crate::program::{PATIENCE, Program};

#[derive(Default)]
pub(crate) struct Kv {
    changing: Option<JoinHandle<Option<&'static str>>>,
}

impl Program for Kv {
    type Load = PairLoad<true>;
    const NAME: &str = "raftbare-kv";
    const IS_KV: bool = true;
    const NODES: u64 = 5;

    fn command(&self, nodes: &Nodes, id: u64) -> Command {
        let peers: Vec<_> = nodes
            .ids()
            .into_iter()
            .map(|id| format!("{id}={}", nodes.door(id)))
            .collect();
        let mut command = Command::new(env!("CARGO_BIN_EXE_raftbare-kv"));
        command
            .args([
                "serve",
                "--id",
                &id.to_string(),
                "--peers",
                &peers.join(","),
            ])
            .args(["--listen", &nodes.address(id), "--snapshot-after", "300"])
            .args(["--stop-with-stdin", "--dir"])
            .arg(&nodes.dir)
            .args((id == 1).then_some("--create-cluster=1,2,3"));
        command
    }

    fn begin_change(&mut self, nodes: &mut Nodes, choice: u64) {
        let id = 1 + choice % Self::NODES;
        let door = nodes.door(id);
        let mut client = Client::new(nodes.addresses().borrow().clone(), Duration::from_secs(5));
        // In these troubles it may well fail.
        self.changing = Some(tokio::spawn(async move {
            match client.is_member(id).await.ok()? {
                true if choice.is_multiple_of(3) => {
                    client.remove_node(id).await.ok().map(|()| "removals")
                }
                true => None,
                false => client.add_node(id, &door).await.ok().map(|()| "additions"),
            }
        }));
    }

    async fn continue_change(&mut self, nodes: &mut Nodes) -> Option<&'static str> {
        assert_eq!(nodes.ended(), None, "a node has ended on its own");
        self.changing.take_if(|it| it.is_finished())?.await.unwrap()
    }

    fn is_changing(&self) -> bool {
        self.changing.is_some()
    }

    async fn expect_agreement(&mut self, nodes: &mut Nodes) {
        let begun = Instant::now();
        loop {
            let mut statuses = Vec::new();
            for id in nodes.ids() {
                statuses.extend(status(&nodes.address(id)).await);
            }
            let has_all = |leader: &Status, id| {
                statuses
                    .iter()
                    .any(|it| it.id == id && it.applied == leader.last)
            };
            if statuses
                .iter()
                .any(|it| it.role == "leader" && it.voters.iter().all(|&id| has_all(it, id)))
            {
                return;
            }
            assert!(
                begun.elapsed() < PATIENCE,
                "the voters do not agree: {statuses:#?}"
            );
            sleep(Duration::from_millis(100)).await;
        }
    }
}
