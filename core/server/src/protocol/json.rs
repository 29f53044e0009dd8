//! The JSON form of requests and responses, for clients in browsers.

use raftbare_service::StateMachine;
use raftbare_service::engine::read_answer;
use serde::Deserialize;
use serde_json::value::RawValue;

use crate::Error;
use crate::protocol::command::encode_command;
use crate::protocol::format::from_json;
use crate::protocol::{Request, Response, When, is_from_log};
use crate::util::text::abridged;

/// Parses a request, and encodes its command as in the log. An error comes with the request ID.
pub(crate) type ReadRequest = fn(&str) -> Result<Envelope<Request>, (u64, String)>;

/// Returns the tag of a response, and its value as JSON. Further fields of the reply can follow the value.
pub(crate) type WriteResponse = fn(Response) -> (&'static str, String);

/// A request, and the ID that its response echoes. The field names are part of the wire format.
#[derive(Debug, Deserialize)]
pub(crate) struct Envelope<A> {
    pub(crate) id: u64,
    pub(crate) ask: A,
    /// Whether a long response may be split into parts.
    #[serde(default)]
    pub(crate) parts: bool,
}

/// The JSON form of a [`Request`].
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
enum JsonRequest {
    Write {
        session: u64,
        number: u64,
        open_from: u64,
        command: Box<RawValue>,
    },
    Read {
        known: u64,
    },
    Watch {
        known: u64,
    },
    Query {
        when: When,
        /// The query stays text. A `Value` can take ninety times its length, on the thread that sends the heartbeats.
        query: Box<RawValue>,
    },
    End {
        session: u64,
        open_from: u64,
    },
}

/// The [`WriteResponse`] of `M`.
pub(crate) fn write_response<M: StateMachine>(response: Response) -> (&'static str, String) {
    let text = |value: &str| serde_json::Value::from(value).to_string();
    let applied = |reason| ("invalid", text(&Error::Applied(reason).to_string()));
    match response {
        Response::Written(answer) => match read_answer::<M>(&answer) {
            Ok(answer) => match serde_json::to_string(&answer) {
                Ok(answer) => ("written", answer),
                Err(error) => applied(format!("its answer cannot be encoded as JSON: {error}")),
            },
            Err(_) => ("failed", "null".to_owned()),
        },
        Response::NotModified => ("known", "null".to_owned()),
        Response::State { index, bytes } => {
            let state = String::from_utf8_lossy(&bytes);
            ("state", format!(r#"{{"index":{index},"value":{state}}}"#))
        }
        Response::Found { digest, bytes } => {
            let found = String::from_utf8_lossy(&bytes);
            ("found", format!(r#"{{"digest":{digest},"value":{found}}}"#))
        }
        Response::Applied(reason) => applied(reason),
        Response::Invalid(reason) if is_from_log(&reason) => ("invalid", text(&reason)),
        // Another node can have accepted an earlier attempt of the same write. The flag is not `isLocal`, with which older
        // pages would report a wrong command as a timeout whenever an idle connection has closed.
        Response::Invalid(reason) => ("invalid", text(&reason) + r#","isFinal":false"#),
        Response::Failed => ("failed", "null".to_owned()),
        // Older pages ignore the value, and try another node.
        Response::UnknownSession => ("failed", text("unknownSession")),
        Response::Excluded(reason) => ("failed", format!(r#"{{"excluded":{}}}"#, text(&reason))),
    }
}

/// The [`ReadRequest`] of `M`.
pub(crate) fn read_request<M: StateMachine>(
    text: &str,
) -> Result<Envelope<Request>, (u64, String)> {
    let invalid = |error| {
        format!(
            "this cluster does not know such a command: {}",
            abridged(error)
        )
    };
    let read = serde_json::from_str::<Envelope<JsonRequest>>(text);
    let Envelope { id, ask, parts } = read.map_err(|error| {
        // The client must learn which request was invalid.
        let envelope = serde_json::from_str::<EnvelopeId>(text);
        (envelope.map_or(0, |envelope| envelope.id), invalid(error))
    })?;
    let ask = match ask {
        JsonRequest::Read { known } => Request::Read { known },
        JsonRequest::Watch { known } => Request::Watch { known },
        JsonRequest::Query { when, query } => Request::Query {
            when,
            query: Box::<str>::from(query).into_string().into_bytes().into(),
        },
        JsonRequest::End { session, open_from } => Request::End {
            session,
            first_unacked: open_from,
        },
        JsonRequest::Write {
            session,
            number,
            open_from,
            command,
        } => Request::Write {
            session,
            seq: number,
            first_unacked: open_from,
            command: from_json(command.get().as_bytes())
                .map_err(invalid)
                .and_then(|command| {
                    encode_command::<M>(&command).map_err(|error| error.to_string())
                })
                .map_err(|reason| (id, reason))?,
        },
    };
    Ok(Envelope { id, ask, parts })
}

#[derive(Debug, Deserialize)]
struct EnvelopeId {
    id: u64,
}
