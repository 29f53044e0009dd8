//! Turns each route into a call of the node, and its result into a response.

use std::panic::resume_unwind;
use std::time::Duration;

use hyper::StatusCode;
use hyper::body::Incoming;
use raftbare_service::engine::Error;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::caller::Caller;
use super::failure::{Failure, UNAVAILABLE};
use super::request::{Route, read_body, token_of};
use super::token::Token;
use crate::inbox::Call;
use crate::protocol::format::Format;
use crate::protocol::{Request, Response, When};
use crate::rpc::connection::Connections;
use crate::telemetry::http::{JSON, TEXT, response};
use crate::util::tasks::job;

/// The most bytes that are converted on the network's thread, which also sends the heartbeats.
const MAX_INLINE: usize = 16 << 10;

#[derive(Debug, Clone, Copy)]
pub(crate) struct RequestLimits {
    /// How long a request waits for the cluster.
    pub(crate) timeout: Duration,
    pub(crate) max_command: usize,
}

pub(super) async fn respond(
    node: &Connections,
    caller: &Caller,
    request: hyper::Request<Incoming>,
    is_admitted: bool,
    limits: RequestLimits,
) -> hyper::Response<String> {
    let has_token = token_of(&request).is_some();
    let result = match is_admitted {
        // A write with a token is still served, because its refusal could not say that no earlier attempt was applied.
        true if node.drain.has_begun() && !has_token => Err(Failure::stopping()),
        true => serve(node, caller, request, limits).await,
        false => Err(Failure::new(
            UNAVAILABLE,
            "this node has too many clients: try another node",
        )),
    };
    match result {
        Ok(response) => response,
        Err(failure) if has_token => failure.for_retry().into_response(),
        Err(failure) => failure.into_response(),
    }
}

async fn serve(
    node: &Connections,
    caller: &Caller,
    request: hyper::Request<Incoming>,
    limits: RequestLimits,
) -> Result<hyper::Response<String>, Failure> {
    let route = Route::of(&request)?;
    let body = read_body(request.into_body(), node.max_frame, &node.drain).await?;
    let result = tokio::select! {
        biased;
        result = timeout(limits.timeout, call(node, route, body, limits.max_command)) => result,
        // A write goes on without its caller.
        () = caller.left(), if matches!(route, Route::Read | Route::Query) => return Err(Failure::unavailable()),
    };
    let text = result.map_err(|_| match route {
        Route::Write(_) => Failure::undecided(),
        Route::Read | Route::Query | Route::Token => Failure::unavailable(),
    })??;
    Ok(match route {
        // A script can put this text into a URL as it is.
        Route::Token => response(StatusCode::OK, TEXT, text),
        _ => response(StatusCode::OK, JSON, text + "\n"),
    })
}

async fn call(
    node: &Connections,
    route: Route,
    body: String,
    max_command: usize,
) -> Result<String, Failure> {
    match route {
        Route::Write(token) => write(node, admit(node, body).await?, token).await,
        Route::Token => {
            let command = admit(node, body).await?;
            if command.encoded.len() > max_command {
                return Err(Failure::of_refusal(Error::TooLong(max_command).into()));
            }
            let token = Token::issue(node, command.checksum).await;
            Ok(token.ok_or_else(Failure::unavailable)?.to_string())
        }
        Route::Read if body.is_empty() => read(node, Request::Read { known: u64::MAX }).await,
        Route::Read => Err(Failure::malformed(
            "/read returns the whole state, and takes no body: send a query to /query",
        )),
        Route::Query => {
            let when = When::Fresh;
            let query = body.into_bytes().into();
            read(node, Request::Query { when, query }).await
        }
    }
}

struct Command {
    encoded: Vec<u8>,
    /// The CRC of the JSON.
    checksum: u32,
}

/// Parses a command, and checks that this node takes commands.
async fn admit(node: &Connections, json: String) -> Result<Command, Failure> {
    let read_command = node.machine.read_json_command;
    let command = convert(json.len(), move || {
        let checksum = crc32fast::hash(json.as_bytes());
        read_command(&json).map(|encoded| Command { encoded, checksum })
    });
    let command = command.await.map_err(Failure::malformed)?;
    match node.refusal(false).await {
        Some(refusal) => Err(Failure::of_refusal(refusal)),
        None => Ok(command),
    }
}

async fn write(
    node: &Connections,
    Command { encoded, checksum }: Command,
    token: Option<Token>,
) -> Result<String, Failure> {
    let call = match token {
        Some(token) => Call::ClientWrite(token.redeem(node, encoded, checksum).await?),
        // The node's own session deduplicates its retries during a failover.
        None => Call::Write(encoded),
    };
    let answer = match node.write(call).await {
        Response::Written(answer) => answer,
        other => return Err(Failure::of_write(other)),
    };
    let write_answer = node.machine.write_json_answer;
    let json = convert(answer.len(), move || write_answer(&answer));
    json.await.map_err(Failure::applied)
}

async fn read(node: &Connections, request: Request) -> Result<String, Failure> {
    match node.handle_request(request, Format::Json).await {
        Response::State { bytes, .. } | Response::Found { bytes, .. } => {
            Ok(convert(bytes.len(), move || String::from_utf8_lossy(&bytes).into()).await)
        }
        other => Err(Failure::of_refusal(other)),
    }
}

/// Runs a conversion of `len` bytes, on another thread if they are many. A panic ends only the connection.
async fn convert<T: Send + 'static>(len: usize, work: impl FnOnce() -> T + Send + 'static) -> T {
    if len <= MAX_INLINE {
        return work();
    }
    let result = spawn_blocking(job(work)).await;
    result.unwrap_or_else(|error| resume_unwind(Box::new(error)))
}
