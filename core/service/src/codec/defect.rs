//! [`Defect`]: why a value does not survive its encoding.

use core::fmt;

/// Why a value cannot be encoded and decoded again. The message names the likely serde attribute, and the remedy.
///
/// The encoding has neither names nor types, so the attributes that shape JSON do not work with it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum Defect {
    /// The field with this name was left out. A decoder takes the next bytes for that field, and need not notice.
    OmittedField(&'static str),
    /// A map or a sequence does not tell its length in advance.
    UnknownLength,
    /// A `Serialize` implementation has failed.
    Unencodable,
    /// A type asks the decoder what comes next.
    NeedsSelfDescription,
    /// A variant is decoded as a later one.
    ShiftedVariant,
    /// The type reads something else than it writes.
    Undecodable,
}

impl Defect {
    pub(super) fn of_decoder(error: &postcard::Error) -> Self {
        match error {
            postcard::Error::WontImplement => Self::NeedsSelfDescription,
            _ => Self::Undecodable,
        }
    }
}

impl fmt::Display for Defect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OmittedField(name) => write!(
                f,
                "serde's `skip_serializing_if` leaves out the field `{name}`: remove that attribute"
            ),
            Self::UnknownLength => f.write_str(
                "a map or a sequence has no known length, as with serde's `flatten`: remove that attribute",
            ),
            Self::Unencodable => f.write_str(
                "a `Serialize` implementation fails, as with serde's `tag` or `skip` in an enum: remove that attribute",
            ),
            Self::NeedsSelfDescription => f.write_str(
                "a type needs a format like JSON, as with serde's `tag` or `untagged`, or a `serde_json::Value`: remove that \
                 attribute, or keep the JSON in a `String`",
            ),
            Self::ShiftedVariant => f.write_str(
                "a variant is decoded as another one, as after a variant with serde's `skip`: move that variant to the end",
            ),
            Self::Undecodable => f.write_str(
                "a type does not read what it writes, as with serde's `skip_serializing`, `skip_deserializing`, \
                 `serialize_with`, or `skip` on a variant: remove that attribute",
            ),
        }
    }
}

impl core::error::Error for Defect {}

impl serde::ser::Error for Defect {
    fn custom<T: fmt::Display>(_: T) -> Self {
        Self::Unencodable
    }
}
