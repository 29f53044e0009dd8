//! Refuses a firmware in whose command a variant has moved.
//!
//! The position of a variant is its encoding, and a board replays its log with whatever firmware it has. So each commit mark has
//! a hash of each variant's name. The test is symmetric: a board that has accepted an edit also accepts its rollback.

use alloc::vec::Vec;
use core::fmt;

use raftbare::replica::Replica;
use raftbare_service::engine::command_in;
use serde::de::value::U32Deserializer;
use serde::de::{self, Deserialize, Deserializer, Expected, Unexpected, Visitor};

use super::admission::Payload;
use super::{Config, Stop};
use crate::CRC;
use crate::store::MAX_VARIANTS;

pub(super) type Names = &'static [&'static str];

/// Returns the names to check. There are none if the type is not an enum, or if serde's `alias` or `other` hides the positions.
pub(super) fn names<'a, T: Deserialize<'a>>(config: &Config) -> Names {
    let probe = |past_last| {
        let mut names = None;
        let _ = T::deserialize(Probe {
            past_last,
            names: &mut names,
        });
        names
    };
    // Aliases are in serde's list too, which is then longer than the enum.
    let names = (!config.accepts_changed_data).then(|| probe(0)).flatten();
    let names = names.filter(|_| probe(1).is_none()).unwrap_or_default();
    &names[..names.len().min(MAX_VARIANTS)]
}

/// Returns two bytes for each name. This is a stored format.
#[inline(never)]
pub(super) fn hashes(names: Names) -> Vec<u8> {
    let mut hashes = Vec::new();
    for name in names {
        // `AddV1` counts as `Add`: a firmware may rename a variant in that way, and append a new `Add`.
        let ([stem @ .., b'V', b'0'..=b'9'] | stem) = name.as_bytes();
        hashes.extend_from_slice(&CRC.checksum(stem).to_le_bytes()[..2]);
    }
    hashes
}

/// Fails if both lists have a name, but never at the same position. Returns whether they are equal.
#[inline(never)]
pub(super) fn check(names: Names, stored: &[u8], replica: &Replica<Payload>) -> Result<bool, Stop> {
    let own = hashes(names);
    let (new, old) = (own.as_chunks::<2>().0, stored.as_chunks().0);
    for (hash, name) in new.iter().zip(names) {
        let is_in_place = new.iter().zip(old).any(|pair| pair == (hash, hash));
        if !is_in_place && old.contains(hash) && has_data(replica) {
            return Err(Stop::Reordered(name));
        }
    }
    Ok(own == stored)
}

fn has_data(replica: &Replica<Payload>) -> bool {
    let mut entries = replica.node().log().entries().iter_with_positions();
    let is_command = |entry: &Payload| command_in(entry).is_some();
    replica.snapshot().is_some()
        || entries.any(|(position, _)| replica.payload(position).is_some_and(is_command))
}

/// Receives the names that serde's derive passes to a deserializer, if the enum has a variant this far past the last name.
struct Probe<'a> {
    past_last: u32,
    names: &'a mut Option<Names>,
}

impl<'de> Deserializer<'de> for Probe<'_> {
    type Error = Ended;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Ended> {
        Err(Ended::Otherwise)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        names: Names,
        visitor: V,
    ) -> Result<V::Value, Ended> {
        let position = U32Deserializer::new((names.len() as u32 + self.past_last).wrapping_sub(1));
        if !matches!(visitor.visit_enum(position), Err(Ended::WithoutVariant)) {
            *self.names = Some(names);
        }
        Err(Ended::Otherwise)
    }

    fn is_human_readable(&self) -> bool {
        false
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf option unit unit_struct
        newtype_struct seq tuple tuple_struct map struct identifier ignored_any
    }
}

#[derive(Debug)]
enum Ended {
    WithoutVariant,
    Otherwise,
}

impl de::Error for Ended {
    fn custom<T: fmt::Display>(_: T) -> Self {
        Self::Otherwise
    }

    fn invalid_value(_: Unexpected<'_>, _: &dyn Expected) -> Self {
        Self::WithoutVariant
    }
}

impl fmt::Display for Ended {
    fn fmt(&self, _: &mut fmt::Formatter<'_>) -> fmt::Result {
        Ok(())
    }
}

impl core::error::Error for Ended {}

#[cfg(test)]
mod tests {
    use super::hashes;

    #[test]
    fn the_hashes_are_a_stored_format() {
        assert_eq!(hashes(&["Add", "AddV1", "Beep"]), [7, 53, 7, 53, 191, 168]);
    }
}
