//! [`Front`]: the greetings and the clients of a node. Everything behind them is the service.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use raftbare_server::custom::{Access, Dialect, Incoming};
use raftbare_server::{Problem, Role};
use tokio::time::timeout;

use crate::handlers::leader::not_leader;
use crate::protocol::findings::Findings;
use crate::protocol::transport::{self, VERSION, read_hello, read_value, refuse, write_value};
use crate::protocol::witnesses::{NEEDS_NEW_FORMAT, Witnesses};
use crate::protocol::{About, Answer, Hello, Request, Welcome, encode};
use crate::server::bootstrap::Founders;
use crate::util::failure;
use crate::v1::Machine;
use crate::{handlers, v1};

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
        failure::explain(problem)
    }
}

#[derive(Debug)]
pub(crate) struct Front {
    pub(crate) node: Access<Machine>,
    pub(crate) about: About,
    caller: Arc<Caller>,
    has_new_format: AtomicBool,
    /// The value of `--witness`.
    witness: Option<(u64, String)>,
}

impl Front {
    pub(crate) fn new(
        node: Access<Machine>,
        caller: Arc<Caller>,
        keeps_old_format: bool,
        witness: Option<(u64, String)>,
    ) -> Self {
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
            witness,
        }
    }

    /// Serves a connection until it ends.
    pub(crate) async fn serve(
        self: Arc<Self>,
        incoming: Incoming,
        hello: Vec<u8>,
    ) -> io::Result<()> {
        if Access::<Machine>::is_witness(&hello) {
            return self.serve_witness(incoming, &hello).await;
        }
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
            (Err(reason), new) => {
                self.node.observe(new.map_or(&[], |it| it.1));
                refuse(&self.node, incoming, reason).await
            }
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

    /// Serves a witness that joins. Its row in the roster would end the old format, so it must wait for the new one.
    async fn serve_witness(&self, incoming: Incoming, hello: &[u8]) -> io::Result<()> {
        if !self.has_new_format().await {
            self.node.log_refusal(&incoming, NEEDS_NEW_FORMAT);
            // Its first greeting is harmless, and the answer tells it that the cluster is not ready.
            if Access::<Machine>::is_joining(hello) {
                return Ok(());
            }
        }
        Box::pin(self.node.serve(incoming, hello)).await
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
                let status = self.node.status().borrow().clone();
                let witnesses =
                    Witnesses::of(&status, self.witness.as_ref(), about.cluster.is_some());
                let findings = Findings::of(&status, witnesses);
                write_value(&mut stream, &(answer, about, findings)).await?;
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
            true => handlers::answer(&self.node, request).await,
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
