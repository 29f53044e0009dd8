//! The types that a Rust client and a node exchange. The node compares the client's types with its own, and refuses a client if
//! either would misread the other.
//!
//! A client sends its [`WriteTypes`] in the handshake. It knows its [`QueryTypes`] only once it has a query, so it appends them
//! to the first query of each connection. Types that are missing or too large are not checked.

use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::net::handshake::{Refusal, encode};
use crate::net::links::MAX_HANDSHAKE;
use crate::storage::command_order::{CommandOrder, is_accepted};
use crate::util::shapes::changes::{self, Change};
use crate::util::shapes::{Shapes, variants_of};

/// A node compares no more types than this, because the comparison recurses through nested structs.
const MAX_SHAPES: usize = 1_000;
/// The limit for each kind of encoded types.
const MAX_BYTES: usize = MAX_HANDSHAKE / 2;

/// The types of commands and answers. The order of the fields is a wire format, and so are their types.
#[derive(Debug)]
pub(crate) struct WriteTypes {
    /// A binary with `panic = "abort"` knows only this.
    order: CommandOrder,
    command: Shapes,
    /// A client of 0.1.13 does not send it.
    answer: Shapes,
}

impl WriteTypes {
    pub(crate) fn of<C: DeserializeOwned, A: DeserializeOwned>() -> Self {
        Self {
            order: CommandOrder {
                variants: variants_of::<C>(),
            },
            command: Shapes::of::<C>(),
            answer: Shapes::of::<A>(),
        }
    }

    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let of_command = encode(&(&self.order, &self.command));
        let of_both = [of_command.clone(), encode(&self.answer)].concat();
        let mut choices = [of_both, of_command].into_iter();
        choices.find(|it| it.len() <= MAX_BYTES).unwrap_or_default()
    }

    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let ((order, command), rest) = postcard::take_from_bytes(bytes).ok()?;
        Some(Self {
            order,
            command,
            answer: postcard::from_bytes(rest).unwrap_or_default(),
        })
    }

    /// Returns the changes from a client's types to these types, the outermost first.
    fn changes_from(&self, client: &Self) -> Vec<Change> {
        let mut changes = between(&client.command, &self.command, "Command");
        if changes.is_empty() {
            changes.extend(client.order.moved_in(&self.order).map(|name| Change {
                place: "Command".into(),
                what: format!("the variant `{name}` has moved"),
                old_form: client.order.to_string(),
                new_form: self.order.to_string(),
                name: self.order.to_string(),
            }));
        }
        changes.extend(between(&client.answer, &self.answer, "Answer"));
        changes
    }
}

/// The types of queries and their results. The order of the fields is a wire format, and so are their types.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct QueryTypes {
    query: Shapes,
    found: Shapes,
}

impl QueryTypes {
    pub(crate) fn of<Q: DeserializeOwned, F: DeserializeOwned>() -> Self {
        Self {
            query: Shapes::of::<Q>(),
            found: Shapes::of::<F>(),
        }
    }

    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let bytes = Some(encode(self));
        bytes.filter(|it| it.len() <= MAX_BYTES).unwrap_or_default()
    }
}

fn between(client: &Shapes, own: &Shapes, root: &str) -> Vec<Change> {
    match client.count() <= MAX_SHAPES {
        true => changes::between(client, own, root),
        false => Vec::new(),
    }
}

/// Compares the types of clients with those of this node. Clones are cheap.
#[derive(Debug, Clone)]
pub(crate) struct ClientCheck(Arc<OwnTypes>);

#[derive(Debug)]
struct OwnTypes {
    writes: WriteTypes,
    queries: QueryTypes,
    /// Most clients send exactly these bytes.
    write_bytes: Vec<u8>,
    query_bytes: Vec<u8>,
    /// The value of `accept_command_order`.
    accepted: Option<String>,
}

impl ClientCheck {
    pub(crate) fn new(writes: WriteTypes, queries: QueryTypes, accepted: Option<String>) -> Self {
        Self(Arc::new(OwnTypes {
            write_bytes: writes.to_bytes(),
            query_bytes: queries.to_bytes(),
            writes,
            queries,
            accepted,
        }))
    }

    pub(crate) fn check_writes(&self, client: &[u8]) -> Result<(), Refusal> {
        if client != self.0.write_bytes
            && let Some(client) = WriteTypes::from_bytes(client)
        {
            let misread = "the commands of this client, or the client their answers";
            let judged = self.judge(&self.0.writes.changes_from(&client), misread);
            judged.map_err(Refusal::OtherCommands)?;
        }
        Ok(())
    }

    pub(crate) fn check_queries(&self, client: &[u8]) -> Result<(), String> {
        if client != self.0.query_bytes
            && client.len() <= MAX_BYTES
            && let Ok(QueryTypes { query, found }) = postcard::from_bytes(client)
        {
            let mut changes = between(&query, &self.0.queries.query, "Query");
            changes.extend(between(&found, &self.0.queries.found, "Found"));
            let misread = "the queries of this client, or the client their results";
            self.judge(&changes, misread)?;
        }
        Ok(())
    }

    /// Fails unless the operator has accepted each change.
    fn judge(&self, changes: &[Change], misread: &str) -> Result<(), String> {
        let is_refused = |change: &&Change| !is_accepted(&change.name, self.0.accepted.as_deref());
        let Some(change) = changes.iter().find(is_refused) else {
            return Ok(());
        };
        let names = Vec::from_iter(changes.iter().map(|change| &*change.name));
        Err(format!(
            "the node would misread {misread}, because {} in `{}`. The client has {}, and the node has {}. Build both with \
             the same types, and append new variants at the end. Only if each position has kept its meaning, as after \
             renaming `Add` to `OldAdd` and appending a new `Add`, run the nodes with `accept_command_order` \
             (--accept-command-order) set to {}",
            change.what,
            change.place,
            change.old_form,
            change.new_form,
            names.join("+")
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Deserialize)]
    #[expect(dead_code, reason = "only the type is traced")]
    enum Own {
        Add { count: u32 },
        Delete,
    }

    #[derive(Deserialize)]
    enum Swapped {
        Delete,
        Add,
    }

    fn check(client: &[u8]) -> Result<(), Refusal> {
        ClientCheck::new(WriteTypes::of::<Own, Own>(), QueryTypes::default(), None)
            .check_writes(client)
    }

    #[test]
    fn a_client_that_cannot_trace_its_types_has_its_variants_checked() {
        let client = WriteTypes {
            command: Shapes::default(),
            ..WriteTypes::of::<Swapped, ()>()
        };
        let text = check(&client.to_bytes()).unwrap_err().to_string();
        assert!(text.ends_with("set to Add,Delete"), "{text}");
    }

    #[test]
    fn a_client_that_sends_no_type_of_its_answers_has_its_commands_checked() {
        let bytes = |types: WriteTypes| encode(&(types.order, types.command));
        assert_eq!(check(&bytes(WriteTypes::of::<Own, Swapped>())), Ok(()));
        assert!(check(&bytes(WriteTypes::of::<Swapped, Own>())).is_err());
    }

    #[test]
    fn types_that_would_fill_the_handshake_are_left_out() {
        let mut client = WriteTypes::of::<Swapped, ()>();
        client.order.variants.push(vec!["x".repeat(MAX_HANDSHAKE)]);
        assert!(client.to_bytes().is_empty());
        assert_eq!(check(&[]), Ok(()));
    }

    #[test]
    fn the_format_is_unchanged_and_no_damage_causes_a_panic() {
        let bytes = WriteTypes::of::<Own, Own>().to_bytes();
        let order = b"\x02\x01\x03Add\x01\x06Delete";
        let shapes = b"\x04\x02\x03Own\x02\x01\x03Add\x01\x01\x01\x06Delete\x01\x02\x01\0\x01\x01\x05count\x01\x03\x01\0\0\0\x03u32\0";
        assert_eq!(bytes, [&order[..], shapes, shapes].concat());
        assert_eq!(QueryTypes::of::<Own, Own>().to_bytes(), shapes.repeat(2));
        for position in 0..bytes.len() {
            for byte in [0, 1, 2, 3, 4, 0x7f, 0xff] {
                let mut damaged = bytes.clone();
                damaged[position] = byte;
                let _ = check(&damaged);
            }
        }
    }
}
