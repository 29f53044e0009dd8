//! [`digest`]: a hash of a value that ignores the order of maps and sets. Digests are stored and sent, so the algorithm is a format.
//!
//! The edits of a type that keep its encoding in postcard should keep its digest too. So names and the nesting of structs do not
//! count, nor do the width of an integer and `serde_bytes`.

use std::any::type_name;
use std::fmt::Error;
use std::mem;

use serde::ser::{self, Serialize, Serializer};

/// Returns `None` if the value cannot be serialized.
pub(crate) fn digest<T: Serialize + ?Sized>(value: &T) -> Option<u64> {
    Digest::of(value).ok()
}

/// Returns a hash that ignores the order of the bytes, and so the order of each map that they encode.
pub(crate) fn unordered_digest(bytes: &[u8]) -> u64 {
    // Each write pays for this, so the arithmetic is narrow enough to be vectorized.
    let hash = |&byte: &u8| {
        let product = (u16::from(byte) + 1).wrapping_mul(0x9e37);
        u32::from(product ^ (product >> 7))
    };
    bytes.iter().map(hash).fold(0, u32::wrapping_add).into()
}

pub(crate) fn mix(hash: u64, word: u64) -> u64 {
    let hash = (hash.rotate_left(23) ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (hash ^ (hash >> 32)).wrapping_add(1)
}

/// The hash of the values so far.
#[derive(Default)]
struct Digest {
    hash: u64,
    /// Up to seven bytes that `hash` lacks. Mixing whole words keeps long strings cheap.
    bytes: u64,
    byte_count: u8,
}

impl Digest {
    fn of<T: Serialize + ?Sized>(value: &T) -> Result<u64, Error> {
        let mut digest = Self::default();
        value.serialize(&mut digest)?;
        Ok(digest.finish())
    }

    #[inline]
    fn add(&mut self, word: u64) -> &mut Self {
        if self.byte_count > 0 {
            self.flush();
        }
        self.hash = mix(self.hash, word);
        self
    }

    #[inline]
    fn add_byte(&mut self, byte: u8) {
        self.bytes = self.bytes << 8 | u64::from(byte);
        self.byte_count += 1;
        if self.byte_count == 8 {
            self.flush();
        }
    }

    #[inline]
    fn flush(&mut self) {
        self.hash = mix(self.hash, mem::take(&mut self.bytes));
        self.byte_count = 0;
    }

    /// The last round spreads the last word over all bits, so that the sum of two digests keeps the parts of each together.
    #[inline]
    fn finish(mut self) -> u64 {
        self.add(0).hash
    }

    fn unordered(&mut self) -> Unordered<'_> {
        Unordered {
            parent: self,
            sum: 0,
            entry: Self::default(),
        }
    }
}

/// A collection whose order does not count.
struct Unordered<'a> {
    parent: &'a mut Digest,
    /// The sum of the digests of the complete entries.
    sum: u64,
    entry: Digest,
}

/// To serde, a set is a sequence, and only the name of its type tells them apart. An unknown collection counts as a set: that can
/// hide a difference, but never invents one.
#[inline]
fn is_list<C>() -> bool {
    let name = type_name::<C>();
    let outer = name.split_once('<').map_or(name, |(outer, _)| outer);
    let lists = ["::Vec", "::VecDeque", "::LinkedList"];
    name.starts_with("&[") || lists.iter().any(|list| outer.ends_with(list))
}

/// Defines methods that add one word.
macro_rules! words {
    ($($method:ident($($argument:tt: $type:ty),*) => $word:expr;)*) => {$(
        #[inline]
        fn $method(self, $($argument: $type),*) -> Result<(), Error> {
            self.add($word);
            Ok(())
        }
    )*};
}

type Name = &'static str;

impl<'a> Serializer for &'a mut Digest {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Unordered<'a>;
    type SerializeMap = Unordered<'a>;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    words! {
        serialize_bool(value: bool) => value.into();
        serialize_u16(value: u16) => value.into();
        serialize_u32(value: u32) => value.into();
        serialize_u64(value: u64) => value;
        serialize_i8(value: i8) => i64::from(value).cast_unsigned();
        serialize_i16(value: i16) => i64::from(value).cast_unsigned();
        serialize_i32(value: i32) => i64::from(value).cast_unsigned();
        serialize_i64(value: i64) => value.cast_unsigned();
        serialize_u128(value: u128) => u64::try_from(value).unwrap_or_else(|_| fold(value));
        serialize_i128(value: i128) => i64::try_from(value).map_or_else(|_| fold(value.cast_unsigned()), i64::cast_unsigned);
        // The bits of a NaN differ between processors, and between builds.
        serialize_f32(value: f32) => if value.is_nan() { u64::MAX } else { value.to_bits().into() };
        serialize_f64(value: f64) => if value.is_nan() { u64::MAX } else { value.to_bits() };
        serialize_none() => 0;
        serialize_unit_variant(_: Name, index: u32, _: Name) => index.into();
    }

    #[inline]
    fn serialize_u8(self, value: u8) -> Result<(), Error> {
        self.add_byte(value);
        Ok(())
    }

    fn serialize_bytes(self, value: &[u8]) -> Result<(), Error> {
        self.add(value.len() as u64);
        let (words, rest) = value.as_chunks();
        for &word in words {
            self.hash = mix(self.hash, u64::from_be_bytes(word));
        }
        rest.iter().for_each(|&byte| self.add_byte(byte));
        Ok(())
    }

    fn serialize_str(self, value: &str) -> Result<(), Error> {
        self.serialize_bytes(value.as_bytes())
    }

    fn serialize_char(self, value: char) -> Result<(), Error> {
        self.serialize_str(value.encode_utf8(&mut [0; 4]))
    }

    fn serialize_unit(self) -> Result<(), Error> {
        Ok(())
    }

    fn serialize_unit_struct(self, _: Name) -> Result<(), Error> {
        Ok(())
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result<(), Error> {
        value.serialize(self.add(1))
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        _: Name,
        value: &T,
    ) -> Result<(), Error> {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: Name,
        index: u32,
        _: Name,
        value: &T,
    ) -> Result<(), Error> {
        value.serialize(self.add(index.into()))
    }

    fn serialize_tuple(self, _: usize) -> Result<Self, Error> {
        Ok(self)
    }

    fn serialize_tuple_struct(self, _: Name, _: usize) -> Result<Self, Error> {
        Ok(self)
    }

    fn serialize_struct(self, _: Name, _: usize) -> Result<Self, Error> {
        Ok(self)
    }

    fn serialize_tuple_variant(
        self,
        _: Name,
        index: u32,
        _: Name,
        _: usize,
    ) -> Result<Self, Error> {
        Ok(self.add(index.into()))
    }

    fn serialize_struct_variant(
        self,
        _: Name,
        index: u32,
        _: Name,
        _: usize,
    ) -> Result<Self, Error> {
        Ok(self.add(index.into()))
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Unordered<'a>, Error> {
        Ok(self.unordered())
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Unordered<'a>, Error> {
        Ok(self.unordered())
    }

    fn collect_seq<C: IntoIterator<Item: Serialize>>(self, items: C) -> Result<(), Error> {
        let mut items = items.into_iter();
        if is_list::<C>() {
            self.add(items.size_hint().0 as u64);
            return items.try_for_each(|item| item.serialize(&mut *self));
        }
        let mut set = self.unordered();
        items.try_for_each(|item| ser::SerializeSeq::serialize_element(&mut set, &item))?;
        ser::SerializeSeq::end(set)
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

fn fold(value: u128) -> u64 {
    mix(mix(0, (value >> 64) as u64), value as u64)
}

/// Implements the traits for the fields of structs, tuples and variants.
macro_rules! fields {
    ($($trait:ident::$method:ident($($name:ty)?);)*) => {$(
        impl ser::$trait for &mut Digest {
            type Ok = ();
            type Error = Error;

            fn $method<T: Serialize + ?Sized>(&mut self, $(_: $name,)? value: &T) -> Result<(), Error> {
                value.serialize(&mut **self)
            }

            fn end(self) -> Result<(), Error> {
                Ok(())
            }
        }
    )*};
}

fields! {
    SerializeTuple::serialize_element();
    SerializeTupleStruct::serialize_field();
    SerializeTupleVariant::serialize_field();
    SerializeStruct::serialize_field(Name);
    SerializeStructVariant::serialize_field(Name);
}

impl ser::SerializeSeq for Unordered<'_> {
    type Ok = ();
    type Error = Error;

    fn serialize_element<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        value.serialize(&mut self.entry)?;
        self.sum = self.sum.wrapping_add(mem::take(&mut self.entry).finish());
        Ok(())
    }

    fn end(self) -> Result<(), Error> {
        self.parent.add(self.sum);
        Ok(())
    }
}

impl ser::SerializeMap for Unordered<'_> {
    type Ok = ();
    type Error = Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), Error> {
        key.serialize(&mut self.entry)
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        ser::SerializeSeq::serialize_element(self, value)
    }

    fn end(self) -> Result<(), Error> {
        ser::SerializeSeq::end(self)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque};

    use serde::Serialize;

    use super::*;

    #[derive(Serialize)]
    struct Wrapper<T> {
        inner: T,
    }

    #[test]
    fn the_order_of_maps_and_sets_does_not_count() {
        let entries = || (0..100_u32).map(|key| (key, key.to_string()));
        let sorted = digest(&BTreeMap::from_iter(entries()));
        assert_eq!(digest(&HashMap::<_, _>::from_iter(entries())), sorted);
        assert_eq!(digest(&HashSet::<_>::from_iter(entries())), sorted);
        assert_eq!(digest(&BTreeSet::from_iter(entries())), sorted);
    }

    #[test]
    fn edits_that_keep_the_encoding_keep_the_digest() {
        let text = "more than eight bytes";
        let grouped = Wrapper {
            inner: (7_u128, (-7_i128, text.as_bytes().to_vec())),
        };
        assert_eq!(digest(&(7_u16, -7_i16, text)), digest(&grouped));
        assert_eq!(digest(&vec![1, 2]), digest(&VecDeque::from([1, 2])));
        assert_eq!(digest(&f64::NAN), digest(&-f64::NAN));
    }

    #[test]
    fn similar_values_have_different_digests() {
        let mut digests = HashSet::new();
        for (a, b, c) in (0..4_096_u16).map(|n| (n >> 8, n >> 4 & 15, n & 15)) {
            let bytes = [a, b, c].map(|number| number as u8);
            let map = BTreeMap::from([(0, a), (1, b), (2, c)]);
            let lists = (vec![0_u8; a.into()], vec![(); b.into()], Some(c));
            for digest in [digest(&bytes[..]), digest(&map), digest(&(99, lists))] {
                assert!(digests.insert(digest), "{a} {b} {c}");
            }
        }
    }

    #[test]
    fn the_algorithm_is_unchanged() {
        let numbers = (1_u8, -2_i32, u128::MAX, 0.5_f32, true, 'é');
        let lists = (vec![Some("a longer text"), None], VecDeque::from([1, 2]));
        let value = (
            numbers,
            lists,
            HashMap::<_, Result<_, ()>>::from([(3, Ok(4))]),
        );
        assert_eq!(digest(&value), Some(11_422_406_756_863_713_713));
        assert_eq!(unordered_digest(&[1, 2, 200]), 86_147);
    }
}
