//! Checks the header of a request, and reads its body.
//!
//! No web page can use the API: all routes need POST, with which a browser always sends `Origin`, even to the page's own
//! origin. So DNS rebinding fails too, and `Host` can be any name, as behind a load balancer. **A route for GET would need a
//! list of allowed hosts.**

use std::future::poll_fn;
use std::pin::Pin;

use hyper::body::{Body as _, Incoming};
use hyper::header::ORIGIN;
use hyper::{Method, Request, StatusCode};

use super::failure::Failure;
use super::patience;
use super::token::Token;
use crate::rpc::connection::IDLE;
use crate::rpc::drain::Drain;

#[derive(Debug, Clone, Copy)]
pub(super) enum Route {
    Write(Option<Token>),
    Read,
    Query,
    Token,
}

impl Route {
    pub(super) fn of(request: &Request<Incoming>) -> Result<Self, Failure> {
        if request.headers().contains_key(ORIGIN) {
            let reason = "web pages cannot use this port, so it refuses the header Origin: use the node's `web` port";
            return Err(Failure::new(StatusCode::FORBIDDEN, reason));
        }
        let route = match request.uri().path() {
            "/write" => Self::Write(token_of(request)),
            "/read" => Self::Read,
            "/query" => Self::Query,
            "/token" => Self::Token,
            _ => {
                let reason = "no such route: POST to /write, /read, /query or /token";
                return Err(Failure::new(StatusCode::NOT_FOUND, reason));
            }
        };
        if request.method() != Method::POST {
            let reason = "all routes need POST: with curl, add `-X POST`";
            return Err(Failure::new(StatusCode::METHOD_NOT_ALLOWED, reason));
        }
        // A caller who expects deduplication must not silently go without it.
        let expects_more =
            request.uri().query().is_some() || request.headers().contains_key("idempotency-key");
        if expects_more && !matches!(route, Self::Write(Some(_))) {
            return Err(Failure::malformed(
                "the API takes no parameter and no Idempotency-Key, except for a token that it has issued: POST the command to \
                 /token, and then to /write?token=TOKEN",
            ));
        }
        Ok(route)
    }
}

pub(super) fn token_of(request: &Request<Incoming>) -> Option<Token> {
    Token::parse(request.uri().query()?.strip_prefix("token=")?)
}

/// Reads a body of up to `max` bytes. Its content type is ignored, because `curl -d` calls everything a form.
pub(super) async fn read_body(
    body: Incoming,
    max: usize,
    drain: &Drain,
) -> Result<String, Failure> {
    let too_slow = || {
        if drain.has_begun() {
            return Failure::stopping();
        }
        let reason = format!("the body has not arrived within {IDLE:?}: check its Content-Length");
        Failure::new(StatusCode::REQUEST_TIMEOUT, reason)
    };
    let bytes = tokio::select! {
        biased;
        bytes = read_bytes(body, max) => bytes?,
        () = patience::for_transfer(drain) => return Err(too_slow()),
    };
    let mut text = String::from_utf8(bytes).map_err(|_| {
        Failure::malformed("the body is not UTF-8: send JSON in that encoding, without compression")
    })?;
    // Editors on Windows begin a file with a byte order mark.
    if text.starts_with('\u{feff}') {
        text.remove(0);
    }
    Ok(text)
}

async fn read_bytes(mut body: Incoming, max: usize) -> Result<Vec<u8>, Failure> {
    let mut bytes = Vec::new();
    // The hint is the rest of a declared length. It reserves no memory, because the client may never send that much.
    while body.size_hint().lower().saturating_add(bytes.len() as u64) <= max as u64 {
        let Some(frame) = poll_fn(|context| Pin::new(&mut body).poll_frame(context)).await else {
            return Ok(bytes);
        };
        let frame = frame.map_err(|_| {
            Failure::malformed("the body is incomplete: check its Content-Length or its chunks")
        })?;
        if let Some(data) = frame.data_ref() {
            bytes.extend_from_slice(data);
        }
    }
    let reason = format!("the body is longer than {max} bytes: send less in one request");
    Err(Failure::new(StatusCode::PAYLOAD_TOO_LARGE, reason))
}
