//! [`Failure`]: the status code and the JSON body of a request that has no answer. Both are a wire format.

use hyper::StatusCode;
use hyper::header::{ALLOW, CONNECTION, HeaderValue};
use serde_json::json;

use crate::protocol::{Response, is_from_log};
use crate::telemetry::http::{JSON, response};

/// The node or the state machine has rejected the request. Nothing was applied.
const REJECTED: StatusCode = StatusCode::UNPROCESSABLE_ENTITY;
/// Nothing was applied, and another node may serve the request.
pub(super) const UNAVAILABLE: StatusCode = StatusCode::SERVICE_UNAVAILABLE;
/// The outcome is unknown. A retry with the same token can tell it.
const UNDECIDED: StatusCode = StatusCode::GATEWAY_TIMEOUT;
/// The outcome is unknown, and the same request would fail again.
pub(super) const UNKNOWABLE: StatusCode = StatusCode::CONFLICT;
/// The command was applied. This is not a 5xx code, which clients and proxies would retry.
const APPLIED: StatusCode = StatusCode::GONE;

/// Why a request has no answer. The outcome follows from the status code, so the two cannot disagree.
#[derive(Debug)]
pub(super) struct Failure {
    code: StatusCode,
    reason: String,
}

impl Failure {
    pub(super) fn new(code: StatusCode, reason: impl Into<String>) -> Self {
        let reason = reason.into();
        Self { code, reason }
    }

    pub(super) fn malformed(reason: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, reason)
    }

    pub(super) fn applied(reason: impl Into<String>) -> Self {
        Self::new(APPLIED, crate::Error::Applied(reason.into()).to_string())
    }

    pub(super) fn stopping() -> Self {
        Self::new(UNAVAILABLE, "this node is shutting down: try another node")
    }

    pub(super) fn unavailable() -> Self {
        let reason =
            "this node is starting, stopping or overloaded, or reaches no quorum: try another node";
        Self::new(UNAVAILABLE, reason)
    }

    pub(super) fn undecided() -> Self {
        let reason = "this node has failed, is overloaded or reaches no quorum, and the command can still be applied: retry at \
                      another node if the write has a token, or else read the state first";
        Self::new(UNDECIDED, reason)
    }

    /// Returns the failure of a request that has submitted no command.
    pub(super) fn of_refusal(response: Response) -> Self {
        match response {
            Response::Invalid(reason) => Self::new(REJECTED, reason),
            Response::Excluded(reason) => Self::new(UNAVAILABLE, reason),
            _ => Self::unavailable(),
        }
    }

    /// Returns the failure of a submitted command.
    pub(super) fn of_write(response: Response) -> Self {
        match response {
            Response::Invalid(_) | Response::Excluded(_) => Self::of_refusal(response),
            Response::Applied(reason) => Self::applied(reason),
            Response::UnknownSession => Self::new(
                UNKNOWABLE,
                "the token has expired, or this cluster has not issued it: read the state to learn whether an earlier attempt \
                 was applied, and get a new token from /token",
            ),
            _ => Self::undecided(),
        }
    }

    /// Adapts the failure to a write with a token. Another node can have accepted an earlier attempt, and only a result
    /// from the log holds for all attempts.
    pub(super) fn for_retry(self) -> Self {
        let code = match self.code {
            UNDECIDED | UNKNOWABLE | APPLIED => return self,
            REJECTED if is_from_log(&self.reason) => return self,
            UNAVAILABLE | StatusCode::REQUEST_TIMEOUT => UNDECIDED,
            _ => UNKNOWABLE,
        };
        let reason = self.reason + ". An earlier attempt with this token can have been applied";
        Self { code, reason }
    }

    pub(super) fn into_response(self) -> hyper::Response<String> {
        let outcome = match self.code {
            UNDECIDED | UNKNOWABLE => "unknown",
            APPLIED => "applied",
            _ => "not_applied",
        };
        let body = json!({ "error": self.reason, "outcome": outcome });
        let mut response = response(self.code, JSON, format!("{body}\n"));
        let headers = response.headers_mut();
        if self.code == StatusCode::METHOD_NOT_ALLOWED {
            headers.insert(ALLOW, HeaderValue::from_static("POST"));
        }
        // Other failures can leave the body unread, or the connection without a client's permit.
        if self.code != REJECTED {
            headers.insert(CONNECTION, HeaderValue::from_static("close"));
        }
        response
    }
}
