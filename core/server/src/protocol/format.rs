//! [`Format`]: the encoding of states, queries and query results for clients.

use std::io::{self, Write};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use raftbare_service::engine::read_query;
use raftbare_service::engine::round_trip::check_encoding;
use raftbare_service::{Queries, StateMachine};
use serde::Serialize;

use crate::erased::AnyState;
use crate::error::JSON_TYPES;
use crate::protocol::MAX_CONTENT;
use crate::protocol::encoding::{self, Sink};
use crate::util::deadline;
use crate::util::panics::text_of;

#[derive(Debug, Clone, Copy)]
pub(crate) enum Format {
    Postcard,
    #[cfg(any(feature = "http", feature = "web"))]
    Json,
}

/// Decodes and evaluates a query, and returns the encoded result or an error message.
pub(crate) type Find = fn(AnyState<'_>, Format, &[u8]) -> Result<Vec<u8>, String>;

/// Encodes the whole state, or returns an error message.
pub(crate) type EncodeState = fn(AnyState<'_>, Format) -> Result<Vec<u8>, String>;

impl Format {
    /// Longer values are encoded twice: first to measure them, then into a buffer of the exact size.
    const MAX_SINGLE_PASS: usize = 1 << 20;

    /// Encodes a value. Error messages call the value `what`, and suggest `remedy` if it is too long.
    pub(crate) fn encode(
        self,
        value: &impl Serialize,
        what: &str,
        remedy: &str,
    ) -> Result<Vec<u8>, String> {
        let (mut bytes, mut len) = (Vec::new(), 0);
        let measure = |part: &[u8]| {
            len += part.len();
            match len {
                ..=Self::MAX_SINGLE_PASS => bytes.write_all(part),
                _ if len <= MAX_CONTENT => Ok(()),
                _ => Err(io::ErrorKind::FileTooLarge.into()),
            }
        };
        let mut result = self.write(value, &mut Sink(measure));
        if result.is_ok() && len > Self::MAX_SINGLE_PASS {
            bytes = Vec::with_capacity(len);
            result = self.write(value, &mut bytes);
        }
        result
            .map(|()| bytes)
            .map_err(|error| match len > MAX_CONTENT {
                true => {
                    format!("{what} has more than 64 MiB, which is too long for a client: {remedy}")
                }
                false => format!("{what} cannot be written {error}"),
            })
    }

    fn write(self, value: &impl Serialize, to: &mut dyn Write) -> Result<(), String> {
        match self {
            Self::Postcard => {
                check_encoding(value).map_err(|defect| format!("as bytes, because {defect}"))?;
                encoding::write(value, to).map_err(|error| format!("as bytes: {error}"))
            }
            #[cfg(any(feature = "http", feature = "web"))]
            Self::Json => {
                serde_json::to_writer(to, value).map_err(|error| format!("as JSON: {error}"))
            }
        }
    }
}

/// Parses a command or a query. An unknown field is an error, because it can be a misspelled condition.
#[cfg(any(feature = "http", feature = "web"))]
pub(crate) fn from_json<T: serde::de::DeserializeOwned>(json: &[u8]) -> serde_json::Result<T> {
    let mut from = serde_json::Deserializer::from_slice(json);
    let mut unknown = None;
    let value = serde_ignored::deserialize(&mut from, |path| {
        // The path has a `?` for each `Option` and newtype on the way, which the caller has not written.
        unknown.get_or_insert_with(|| format!("unknown field `{path}`").replace("?.", ""));
    });
    match (value, unknown) {
        (Ok(value), None) => from.end().map(|()| value),
        // serde_ignored gives up at a map whose keys are floats. The fields after that map are not checked.
        (Err(_), None) => serde_json::from_slice(json),
        (_, Some(text)) => Err(serde::de::Error::custom(text)),
    }
}

/// The [`EncodeState`] of `M`.
pub(crate) fn encode_state<M: StateMachine>(
    state: AnyState<'_>,
    format: Format,
) -> Result<Vec<u8>, String> {
    let remedy = "implement `Queries`, and ask for a part of it with `query`";
    format.encode(state.downcast::<M>(), "the state", remedy)
}

/// The [`Find`] of a node that serves queries.
pub(crate) fn find<M: Queries>(
    state: AnyState<'_>,
    format: Format,
    query: &[u8],
) -> Result<Vec<u8>, String> {
    let query = match format {
        Format::Postcard => read_query::<M>(query).map_err(|_| {
            format!("the node cannot read the query: upgrade all nodes before clients send new queries. {JSON_TYPES}")
        })?,
        #[cfg(any(feature = "http", feature = "web"))]
        Format::Json => from_json(query).map_err(|error| {
            let error = crate::util::text::abridged(error);
            format!("the node cannot read the query ({error}): correct its JSON, or upgrade all nodes before clients send new queries")
        })?,
    };
    // After two seconds, a client would retry at another node.
    let (time, remedy) = (Duration::from_millis(1_500), "run it through `Service`");
    let find = || {
        deadline::within(time, remedy, || {
            state.downcast::<M>().find_or_explain(query)
        })
    };
    let found = catch_unwind(AssertUnwindSafe(find));
    let found = found.map_err(|panic| {
        format!(
            "`find` has panicked: {}. Correct it, or change the query",
            text_of(&*panic)
        )
    })???;
    format.encode(&found, "the answer", "ask for one page at a time")
}

/// The [`Find`] of a node that serves no queries.
pub(crate) fn find_nothing(_: AnyState<'_>, _: Format, _: &[u8]) -> Result<Vec<u8>, String> {
    Err("the node answers no queries: add `.queries()` to its builder".to_owned())
}

#[cfg(all(test, any(feature = "http", feature = "web")))]
mod tests {
    use std::collections::BTreeMap;

    use serde::Deserialize;

    use super::from_json;

    #[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
    #[serde(from = "f64")]
    struct Price(u64);

    impl From<f64> for Price {
        fn from(price: f64) -> Self {
            Self(price.to_bits())
        }
    }

    #[test]
    fn the_keys_of_a_map_can_be_floats() {
        let offers: BTreeMap<Price, u8> = from_json(br#"{"1.5": 2}"#).unwrap();
        assert_eq!(offers, [(1.5.into(), 2)].into());
        assert!(from_json::<BTreeMap<Price, u8>>(br#"{"1.5": 2} 3"#).is_err());
    }
}
