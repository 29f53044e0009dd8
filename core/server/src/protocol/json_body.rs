//! Commands and answers as the bodies of the JSON API.

use raftbare_service::StateMachine;
use raftbare_service::engine::read_answer;
use serde_json::error::Category;

use crate::error::JSON_TYPES;
use crate::protocol::command::encode_command;
use crate::protocol::format::from_json;
use crate::util::text::abridged;

/// Parses a command, and encodes it as in the log.
pub(crate) type ReadCommand = fn(&str) -> Result<Vec<u8>, String>;

/// Converts an encoded answer to JSON. An error is the reason of an [`Error::Applied`](crate::Error::Applied).
pub(crate) type WriteAnswer = fn(&[u8]) -> Result<String, String>;

/// The [`ReadCommand`] of `M`.
pub(crate) fn read_command<M: StateMachine>(json: &str) -> Result<Vec<u8>, String> {
    let command = from_json(json.as_bytes()).map_err(|error| explain(&error))?;
    encode_command::<M>(&command).map_err(|error| error.to_string())
}

fn explain(error: &serde_json::Error) -> String {
    let cause = abridged(error);
    let remedy = match error.classify() {
        Category::Data => "send the service's `Command` as serde_json writes it",
        // serde_json tells its limits from bad syntax only in its text.
        _ if cause.starts_with("recursion limit") => "nest it less deeply",
        _ if cause.starts_with("number out of range") => "send a number that fits its type",
        _ => "send one JSON value, and check that your shell keeps its double quotes",
    };
    format!("the body is not a command ({cause}): {remedy}")
}

/// The [`WriteAnswer`] of `M`.
pub(crate) fn write_answer<M: StateMachine>(answer: &[u8]) -> Result<String, String> {
    let answer = read_answer::<M>(answer).map_err(|_| {
        format!("this node cannot read its answer: give it the leader's version. {JSON_TYPES}")
    })?;
    serde_json::to_string(&answer)
        .map_err(|error| format!("its answer cannot be encoded as JSON: {error}"))
}
