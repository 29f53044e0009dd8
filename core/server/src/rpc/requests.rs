//! Dispatches client requests, and submits them to the node.

use std::time::Duration;

use raftbare_service::engine::{ClientWrite, Error};
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::Finding;
use crate::cluster::problems::{exclusion, is_poison, write_refusal};
use crate::inbox::{Call, Callback, Completion, LastStep, visit};
use crate::protocol::format::Format;
use crate::protocol::{MAX_CONTENT, Request, Response, When};
use crate::rpc::connection::Connections;

/// How long a request waits for a starting node to ask its peers, before its client tries another node.
const START_DELAY: Duration = Duration::from_secs(1);

impl Connections {
    pub(crate) async fn handle_request(&self, request: Request, format: Format) -> Response {
        let is_stale_read = matches!(
            request,
            Request::Query {
                when: When::Old,
                ..
            }
        );
        if let Some(refusal) = self.refusal(is_stale_read).await {
            return refusal;
        }
        match request {
            Request::Write {
                session,
                seq,
                first_unacked,
                command,
            } => {
                let write = ClientWrite {
                    session,
                    number: seq,
                    open_from: first_unacked,
                    command,
                };
                self.write(Call::ClientWrite(write)).await
            }
            Request::Read { .. } | Request::Watch { .. } if self.machine.backend.has_database => {
                Response::Invalid(
                    "the state is a database, and is not sent as a whole: use a query".into(),
                )
            }
            Request::Read { known } => self.read_state(known, format).await,
            // The first state of a watch is a stale read.
            Request::Watch { known: 0 } => self.watch_state(0, format).await,
            Request::Watch { known } => self.with_quorum(self.watch_state(known, format)).await,
            Request::Query {
                when: when @ When::Changed(_),
                query,
            } => self.with_quorum(self.query(query, when, format)).await,
            Request::Query { when, query } => self.query(query, when, format).await,
            Request::End {
                session,
                first_unacked,
            } => {
                visit(&self.inbox, move |context| {
                    context
                        .engine
                        .acknowledge(session, first_unacked, context.now_ms);
                })
                .await;
                Response::NotModified
            }
            // A state transfer takes over the whole connection, so it cannot be handled here.
            Request::Transfer { .. } => Response::Failed,
        }
    }

    /// Returns the response with which this node sends a client elsewhere, if it must not serve.
    pub(super) async fn refusal(&self, is_stale_read: bool) -> Option<Response> {
        // A node that waits at a poison command still has the state before that command.
        if let Some(problem) = exclusion(&self.status.borrow())
            && !(is_stale_read && is_poison(&problem))
        {
            return Some(Response::Excluded(Finding::of(problem).to_string()));
        }
        if self.monitor.may_be_second_cluster()
            && timeout(START_DELAY, self.monitor.peers_asked())
                .await
                .is_err()
        {
            return Some(Response::Failed);
        }
        None
    }

    /// Submits a command. The caller has checked for a [`refusal`](Self::refusal).
    pub(super) async fn write(&self, call: Call) -> Response {
        // This is not `Invalid`, because an earlier attempt of this write can be in the log.
        if let Some(problem) = write_refusal(&self.status.borrow()) {
            return Response::Excluded(Finding::of(problem).to_string());
        }
        let command_result = self.machine.backend.command_result;
        let response = move |end: Completion<'_>| {
            command_result(end.answer).map_or_else(Response::Invalid, written)
        };
        self.respond(call, response).await
    }

    pub(crate) async fn respond(
        &self,
        call: Call,
        then: impl FnOnce(Completion<'_>) -> Response + Send + 'static,
    ) -> Response {
        let end = self.call(call, then).await;
        end.map_or(Response::Failed, |it| it.unwrap_or_else(Response::from))
    }

    /// Submits a call to the node, and maps its result with `then`. Returns `None` if the node stops.
    pub(crate) async fn call<T: Send + 'static>(
        &self,
        call: Call,
        then: impl FnOnce(Completion<'_>) -> T + Send + 'static,
    ) -> Option<Result<T, Error>> {
        let _timer = self.monitor.request_times().start(&call);
        // Queries that pile up behind a slow query must not use up the permits for writes.
        let limit = if matches!(call, Call::Query { .. } | Call::EncodeState) {
            &self.query_limit
        } else {
            &self.request_limit
        };
        let permit = limit.take(0).await;
        if self.drain.has_begun() && !self.calls_while_draining {
            return None;
        }
        let (sender, answer) = oneshot::channel();
        let mut then = Callback::new(sender, move |end, sender| {
            let end = end.map(then);
            let last_step = move || {
                // The client may have disconnected.
                let _ = sender.send(end);
                drop(permit);
            };
            Some(Box::new(last_step) as LastStep)
        });
        then.outlives_caller = matches!(call, Call::EncodeState);
        self.calls.push((call, then));
        answer.await.ok()
    }
}

fn written(answer: Vec<u8>) -> Response {
    match answer.len() {
        ..=MAX_CONTENT => Response::Written(answer),
        _ => Response::Applied(
            "its answer has more than 64 MiB: return less, and ask for the rest with queries"
                .into(),
        ),
    }
}
