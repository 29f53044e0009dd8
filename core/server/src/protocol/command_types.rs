//! [`CommandTypes`]: the types within a client's commands, which a node compares with its own in the handshake.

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

/// The order of the fields is a wire format, and so are their types.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct CommandTypes {
    /// A binary with `panic = "abort"` knows only this.
    order: CommandOrder,
    shapes: Shapes,
}

impl CommandTypes {
    pub(crate) fn of<C: DeserializeOwned>() -> Self {
        Self {
            order: CommandOrder {
                variants: variants_of::<C>(),
            },
            shapes: Shapes::of::<C>(),
        }
    }

    /// Returns the bytes for the handshake. They are empty if the types are too large, and such a client is not checked.
    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        let bytes = encode(self);
        match bytes.len() <= MAX_HANDSHAKE / 2 {
            true => bytes,
            false => Vec::new(),
        }
    }

    /// Returns the changes from a client's types to these types, the outermost first.
    fn changes_from(&self, client: &Self) -> Vec<Change> {
        let mut changes = match client.shapes.count() <= MAX_SHAPES {
            true => changes::between(&client.shapes, &self.shapes, "Command"),
            false => Vec::new(),
        };
        if changes.is_empty() {
            changes.extend(client.order.moved_in(&self.order).map(|name| Change {
                place: "Command".into(),
                what: format!("the variant `{name}` has moved"),
                old_form: client.order.to_string(),
                new_form: self.order.to_string(),
                name: self.order.to_string(),
            }));
        }
        changes
    }
}

/// Refuses the clients whose commands this node would misread. Clones are cheap.
#[derive(Debug, Clone)]
pub(crate) struct ClientCheck(Arc<OwnTypes>);

#[derive(Debug)]
struct OwnTypes {
    types: CommandTypes,
    bytes: Vec<u8>,
    /// The value of `accept_command_order`.
    accepted: Option<String>,
}

impl ClientCheck {
    pub(crate) fn new(types: CommandTypes, accepted: Option<String>) -> Self {
        Self(Arc::new(OwnTypes {
            bytes: types.to_bytes(),
            types,
            accepted,
        }))
    }

    /// A client that sends no types passes.
    pub(crate) fn check(&self, client: &[u8]) -> Result<(), Refusal> {
        let own = &*self.0;
        if client == own.bytes {
            return Ok(());
        }
        let Ok(client) = postcard::from_bytes(client) else {
            return Ok(());
        };
        let changes = own.types.changes_from(&client);
        let is_refused = |change: &&Change| !is_accepted(&change.name, own.accepted.as_deref());
        let Some(change) = changes.iter().find(is_refused) else {
            return Ok(());
        };
        let names = Vec::from_iter(changes.iter().map(|change| &*change.name));
        Err(Refusal::OtherCommands(format!(
            "the node would misread the commands of this client, because {} in `{}`. The client has {}, and the node has {}. \
             Build both with the same types, and append new variants at the end. Only if each position has kept its meaning, \
             as after renaming `Add` to `AddV1` and appending a new `Add`, run the nodes with `accept_command_order` \
             (--accept-command-order) set to {}",
            change.what,
            change.place,
            change.old_form,
            change.new_form,
            names.join("+")
        )))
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
        ClientCheck::new(CommandTypes::of::<Own>(), None).check(client)
    }

    #[test]
    fn a_client_that_cannot_trace_its_types_has_its_variants_checked() {
        let client = CommandTypes {
            shapes: Shapes::default(),
            ..CommandTypes::of::<Swapped>()
        };
        let text = check(&client.to_bytes()).unwrap_err().to_string();
        assert!(text.ends_with("set to Add,Delete"), "{text}");
    }

    #[test]
    fn types_that_would_fill_the_handshake_are_left_out() {
        let mut client = CommandTypes::of::<Swapped>();
        client.order.variants.push(vec!["x".repeat(MAX_HANDSHAKE)]);
        assert!(client.to_bytes().is_empty());
        assert_eq!(check(&[]), Ok(()));
    }

    #[test]
    fn the_format_is_unchanged_and_no_damage_causes_a_panic() {
        let bytes = CommandTypes::of::<Own>().to_bytes();
        let order = b"\x02\x01\x03Add\x01\x06Delete";
        let shapes = b"\x04\x02\x03Own\x02\x01\x03Add\x01\x01\x01\x06Delete\x01\x02\x01\0\x01\x01\x05count\x01\x03\x01\0\0\0\x03u32\0";
        assert_eq!(bytes, [&order[..], shapes].concat());
        for position in 0..bytes.len() {
            for byte in [0, 1, 2, 3, 4, 0x7f, 0xff] {
                let mut damaged = bytes.clone();
                damaged[position] = byte;
                let _ = check(&damaged);
            }
        }
    }
}
