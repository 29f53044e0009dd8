//! [`Front`]: the greetings and the clients of a node. Everything behind them is the service.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use raftbare_server::custom::{Access, Dialect, Incoming};
use raftbare_server::{Problem, Role};
use tokio::time::timeout;

use crate::founding::Founders;
use crate::leading::not_leader;
use crate::protocol::{About, Answer, Hello, Request, Welcome, encode};
use crate::transport::{self, VERSION, read_hello, read_value, refuse, write_value};
use crate::v1::Machine;
use crate::{requests, v1};

/// A connection without a request for this time is closed. A client that is still there connects again.
const IDLE: Duration = Duration::from_secs(60);

/// The beginning of a node's greeting: who calls whom, the version, and the founders. The greeting of the service follows.
type Prefix = (Hello, u8, Option<Vec<u64>>);

/// This node, as it greets others.
#[derive(Debug)]
pub(crate) struct Caller {
    pub(crate) id: u64,
    pub(crate) founders: Founders,
}

impl Dialect for Caller {
    fn prefix(&self, to: u64) -> Vec<u8> {
        encode::<Prefix>(&(
            Hello::Node { from: self.id, to },
            VERSION,
            self.founders.get().cloned(),
        ))
    }

    fn check(&self, answer: &[u8]) -> Result<(), String> {
        transport::check(answer)
    }

    fn explain(&self, problem: Problem) -> String {
        match problem {
            Problem::NotJoined => "this node is not a member of a cluster: it waits for `add-node`, or for a node with --create-cluster".into(),
            other => other.to_string(),
        }
    }
}

#[derive(Debug)]
pub(crate) struct Front {
    pub(crate) node: Access<Machine>,
    pub(crate) about: About,
    caller: Arc<Caller>,
    has_new_format: AtomicBool,
}

impl Front {
    pub(crate) fn new(node: Access<Machine>, caller: Arc<Caller>, keeps_old_format: bool) -> Self {
        let (store, run) = node.identities();
        let about = About {
            store,
            run,
            cluster: None,
            keeps_old_format,
        };
        Self {
            node,
            about,
            caller,
            has_new_format: false.into(),
        }
    }

    /// Serves a connection until it ends.
    pub(crate) async fn serve(
        self: Arc<Self>,
        incoming: Incoming,
        hello: Vec<u8>,
    ) -> io::Result<()> {
        let Hello::Node { from, to } = read_hello(&hello)?.0 else {
            return match Access::<Machine>::is_client(&hello) {
                true if self.has_new_format().await => {
                    Box::pin(self.node.serve(incoming, &hello)).await
                }
                // It tries again.
                true => Ok(()),
                false => self.serve_client(incoming).await,
            };
        };
        let new = postcard::take_from_bytes::<Prefix>(&hello).ok();
        let founders = new.as_ref().and_then(|(it, _)| it.2.as_deref());
        match (self.welcome(from, to, founders), new) {
            (Ok(()), Some((_, hello))) => Box::pin(self.node.serve(incoming, hello)).await,
            (Ok(()), None) => v1::serve_node(&self.node, incoming, from).await,
            (Err(reason), _) => refuse(&self.node, incoming, reason).await,
        }
    }

    fn welcome(&self, from: u64, to: u64, founders: Option<&[u64]>) -> Welcome {
        let id = self.caller.id;
        if to != id {
            return Err(format!(
                "this is node {id}, not node {to}: the addresses in --peers are mixed up"
            ));
        }
        if self.node.address(from).is_none() {
            return Err(format!(
                "node {id} knows of no node {from}: add it with `add-node`, or name it in --peers"
            ));
        }
        let is_new = self.node.status().borrow().term == 0;
        founders.map_or(Ok(()), |it| {
            self.caller.founders.check((from, to), it, is_new)
        })
    }

    async fn serve_client(&self, incoming: Incoming) -> io::Result<()> {
        let Some(_place) = self.node.place() else {
            let id = self.caller.id;
            let reason = format!(
                "node {id} has no room for more clients: close some, or let it open more files (`ulimit -n`)"
            );
            return refuse(&self.node, incoming, reason).await;
        };
        let mut stream = incoming.stream;
        write_value(&mut stream, &Welcome::Ok(())).await?;
        loop {
            let mut answer = self
                .answer(timeout(IDLE, read_value(&mut stream)).await??)
                .await;
            if let Answer::NotLeader(Some(leader)) = &mut answer {
                leader.address = self.node.address(leader.id);
            }
            if let Answer::Status(_) = answer {
                let about = About {
                    cluster: self.cluster().await,
                    ..self.about
                };
                write_value(&mut stream, &(answer, about)).await?;
            } else {
                write_value(&mut stream, &answer).await?;
            }
        }
    }

    async fn answer(&self, request: Request) -> Answer {
        let (role, leader) = {
            let status = self.node.status().borrow();
            (status.role, status.leader)
        };
        let is_status = matches!(request, Request::Status);
        // The service could pass a request on, but the direct way is faster from the second one on.
        if role != Role::Leader && !is_status {
            return not_leader(leader);
        }
        match is_status || self.has_new_format().await {
            true => requests::answer(&self.node, request).await,
            false => Box::pin(v1::answer(&self.node, request)).await,
        }
    }

    async fn has_new_format(&self) -> bool {
        if !self.has_new_format.load(Relaxed) && self.cluster().await.is_some() {
            self.has_new_format.store(true, Relaxed);
        }
        self.has_new_format.load(Relaxed)
    }

    async fn cluster(&self) -> Option<u64> {
        self.node
            .visit(|it| it.engine.replicated().roster().cluster())
            .await?
    }
}
