//! Encodes and decodes values with postcard. Trailing bytes are an error.

use alloc::vec::Vec;
use core::fmt;

use postcard::ser_flavors::Flavor;
use serde::de::{DeserializeOwned, DeserializeSeed};
use serde::{Deserialize, Serialize, Serializer};

use super::depth::Nested;

/// A command, a response or a state cannot be decoded or encoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[doc(alias("DecodeError", "EncodeError"))]
pub struct FormatError;

impl fmt::Display for FormatError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the bytes do not match the type: was a command or the state changed since they were written?")
    }
}

impl core::error::Error for FormatError {}

/// Decodes the state of an older version, for [`upgrade`](crate::StateMachine::upgrade). Returns `None` if the bytes do
/// not match the type.
#[must_use]
#[doc(alias("deserialize"))]
pub fn decode<T: DeserializeOwned>(state: &[u8]) -> Option<T> {
    read(state).ok()
}

/// Encodes the state of an older version, for [`downgrade`](crate::StateMachine::downgrade). Returns `None` if the value
/// cannot be serialized.
#[must_use]
#[doc(alias("serialize"))]
pub fn encode<T: Serialize + ?Sized>(state: &T) -> Option<Vec<u8>> {
    postcard::serialize_with_flavor(state, Append(Vec::new())).ok()
}

/// Appends a value to `bytes`.
pub(crate) fn write(value: &impl Serialize, bytes: &mut Vec<u8>) -> Result<(), FormatError> {
    let start = Append(core::mem::take(bytes));
    *bytes = postcard::serialize_with_flavor(value, start).map_err(|_| FormatError)?;
    Ok(())
}

/// Appends each slice with `memcpy`, whereas [`postcard::to_extend`] iterates over its bytes.
struct Append(Vec<u8>);

impl Flavor for Append {
    type Output = Vec<u8>;

    #[inline]
    fn try_push(&mut self, byte: u8) -> postcard::Result<()> {
        // In the loop over a `Vec<u8>`, this takes fewer instructions than `push`.
        self.0.extend([byte]);
        Ok(())
    }

    #[inline]
    fn try_extend(&mut self, bytes: &[u8]) -> postcard::Result<()> {
        self.0.extend_from_slice(bytes);
        Ok(())
    }

    fn finalize(self) -> postcard::Result<Vec<u8>> {
        Ok(self.0)
    }
}

/// Serializes bytes with a single copy. The output is the same as if serde wrote each byte separately.
pub(crate) fn at_once<S: Serializer>(bytes: &[u8], to: S) -> Result<S::Ok, S::Error> {
    to.serialize_bytes(bytes)
}

/// Decodes a value that fills all of `bytes`.
pub(crate) fn read<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, FormatError> {
    match postcard::take_from_bytes(bytes) {
        Ok((value, [])) => Ok(value),
        _ => Err(FormatError),
    }
}

/// Like [`read`], but fails if the value is nested more than `depth` levels deep.
pub(crate) fn read_nested<'a, T: Deserialize<'a>>(
    bytes: &'a [u8],
    depth: usize,
) -> Result<T, FormatError> {
    let mut reader = postcard::Deserializer::from_bytes(bytes);
    let value = T::deserialize(Nested(&mut reader, depth));
    match (value, reader.finalize()) {
        (Ok(value), Ok([])) => Ok(value),
        _ => Err(FormatError),
    }
}

/// Decodes a made-up value of at most eight levels from the start of `bytes`.
pub fn read_sample<'a, S: DeserializeSeed<'a>>(seed: S, bytes: &'a [u8]) -> Option<S::Value> {
    let mut reader = postcard::Deserializer::from_bytes(bytes);
    seed.deserialize(Nested(&mut reader, 8)).ok()
}

#[cfg(test)]
mod tests {
    use alloc::{boxed::Box, collections::BTreeMap, string::String, vec};
    use core::net::Ipv4Addr;

    use super::*;

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    enum Tree {
        Leaf,
        Option(Option<Box<Tree>>),
        List(Vec<Tree>),
        Map(BTreeMap<String, Tree>),
        Tuple(i128, Box<Tree>),
        // An address serializes differently in human-readable formats.
        Struct { at: Ipv4Addr, next: Box<Tree> },
    }

    #[test]
    fn each_kind_of_nesting_counts_towards_the_depth_limit() {
        let at = Ipv4Addr::LOCALHOST;
        let kinds: [&dyn Fn(Tree) -> Tree; 5] = [
            &|it| Tree::Option(Some(it.into())),
            &|it| Tree::List(vec![Tree::Leaf, it, Tree::Leaf]),
            &|it| Tree::Map([("key".into(), it)].into()),
            &|it| Tree::Tuple(-1, it.into()),
            &|tree| Tree::Struct {
                at,
                next: tree.into(),
            },
        ];
        for wrap in kinds {
            let (tree, mut bytes) = (wrap(wrap(Tree::Leaf)), Vec::new());
            write(&tree, &mut bytes).unwrap();
            assert_eq!(read_nested::<Tree>(&bytes, 4), Err(FormatError));
            assert_eq!(read_nested(&bytes, 5), Ok(tree));
            bytes.push(0);
            assert_eq!(read_nested::<Tree>(&bytes, 5), Err(FormatError));
        }
    }
}
