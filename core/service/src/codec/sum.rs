//! [`sum_of`]: a checksum of the numbers in a value. Boards store it, so its result is a stored format.
//!
//! Equal states must have equal sums, even in a firmware that was rebuilt or tidied up. So the sum ignores names, the width of
//! numbers, the nesting of structs, appended fields that are zero or empty, and the order of maps and sets. It does depend on the
//! positions of fields, and on the order of texts, arrays and [lists](is_list).

use core::any::type_name;
use core::fmt::{self, Display, Error, Write};
use core::mem::take;

use serde::ser::{self, Serialize, Serializer};

/// Returns `None` if the value cannot be serialized. This allocates nothing.
pub(crate) fn sum_of(value: &(impl Serialize + ?Sized)) -> Option<u32> {
    let mut sum = Sum::default();
    sum.add_value(value).ok().map(|()| sum.total)
}

/// To serde, a set is a sequence, and only the name of its type tells them apart. An unknown collection counts as a set: that can
/// hide a difference, but never invents one.
#[expect(
    clippy::inline_always,
    reason = "folded to a constant, this leaves no name in a firmware"
)]
#[inline(always)]
fn is_list<T: ?Sized>() -> bool {
    let ([b'&', name @ ..] | name) = type_name::<T>().as_bytes();
    // Unlike `==`, patterns call no function, which a build for size would keep.
    matches!(name.first_chunk(), Some(b"alloc::vec::"))
        || matches!(name.first_chunk(), Some(b"alloc::collections::vec_deque::"))
        || matches!(name.first_chunk(), Some(b"heapless::vec::"))
        || matches!(name.first_chunk(), Some(b"heapless::deque::"))
}

#[derive(Default)]
struct Sum {
    total: u32,
    /// The position of the last number. All elements of a collection share one position.
    place: u32,
    /// Whether the value that is being added is a list.
    is_list: bool,
}

impl Sum {
    /// Adds a number at the current position. A zero adds nothing.
    #[inline(never)]
    fn add(&mut self, number: u32) {
        let mix = |bits: u32| (bits ^ bits >> 15).wrapping_mul(0x9e37_79b1);
        let factor = mix(mix(self.place)) | 1;
        self.total = self
            .total
            .wrapping_add(mix(mix(number.wrapping_mul(factor))));
    }

    /// Adds a number at the next position.
    #[inline(never)]
    fn push(&mut self, number: u64) {
        self.place = self.place.wrapping_add(1);
        self.add(number as u32 ^ ((number >> 32) as u32).wrapping_mul(0x85eb_ca6b));
    }

    fn add_value<T: Serialize + ?Sized>(&mut self, value: &T) -> fmt::Result {
        self.is_list = is_list::<T>();
        value.serialize(self)
    }

    /// Begins a collection.
    fn items(&mut self, is_ordered: bool) -> Items<'_> {
        self.push(0);
        Items {
            parent: self,
            element: Self::default(),
            tag: 1,
            step: if is_ordered { 0x85eb_ca6b } else { 0 },
        }
    }
}

struct Items<'a> {
    parent: &'a mut Sum,
    /// The sum of the current element.
    element: Sum,
    /// Makes an element count even if it is zero. If the order counts, it grows by `step` with each element.
    tag: u32,
    step: u32,
}

impl Items<'_> {
    #[inline(never)]
    fn end_element(&mut self) {
        self.parent.add(take(&mut self.element).total ^ self.tag);
        self.tag = self.tag.wrapping_add(self.step);
    }

    /// `serde_bytes` must not change the sum of a `Vec<u8>`.
    #[inline(never)]
    fn extend(&mut self, bytes: &[u8]) {
        for &byte in bytes {
            self.element.push(byte.into());
            self.end_element();
        }
    }
}

impl Write for Items<'_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.extend(text.as_bytes());
        Ok(())
    }
}

/// Returns the bits of a float, but the same number for each NaN, whose bits differ between processors and between builds.
/// `is_nan` would bring floating-point routines into a firmware.
fn float(bits: u64, infinity: u64, sign: u64) -> u64 {
    if bits & !sign > infinity {
        u64::MAX
    } else {
        bits
    }
}

type Name = &'static str;

/// Defines methods that run a statement, and return a value.
macro_rules! methods {
    ($this:ident: $($method:ident($($name:tt: $type:ty),*) -> $output:ty $body:block)*) => {$(
        fn $method($this, $($name: $type),*) -> Result<$output, Error> {
            Ok($body)
        }
    )*};
    ($($method:ident($type:ty))*) => {
        methods! { self: $($method(number: $type) -> () { self.push(number as u64) })* }
    };
}

#[allow(
    clippy::cast_lossless,
    clippy::cast_sign_loss,
    trivial_numeric_casts,
    reason = "one macro serves all numbers"
)]
impl<'a> Serializer for &'a mut Sum {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Items<'a>;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Items<'a>;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    methods! {
        serialize_i8(i8) serialize_i16(i16) serialize_i32(i32) serialize_i64(i64) serialize_i128(i128) serialize_bool(bool)
        serialize_u8(u8) serialize_u16(u16) serialize_u32(u32) serialize_u64(u64) serialize_u128(u128) serialize_char(char)
    }

    methods! {
        self:
        serialize_f32(number: f32) -> () { self.push(float(number.to_bits().into(), f32::INFINITY.to_bits().into(), 1 << 31)) }
        serialize_f64(number: f64) -> () { self.push(float(number.to_bits(), f64::INFINITY.to_bits(), 1 << 63)) }
        serialize_str(text: &str) -> () { self.items(true).extend(text.as_bytes()) }
        serialize_bytes(bytes: &[u8]) -> () { self.items(true).extend(bytes) }
        serialize_none() -> () { self.push(0) }
        serialize_unit() -> () {}
        serialize_unit_struct(_: Name) -> () {}
        serialize_unit_variant(_: Name, index: u32, _: Name) -> () { self.push(index.into()) }
        serialize_seq(_: Option<usize>) -> Items<'a> { self.items(self.is_list) }
        serialize_map(_: Option<usize>) -> Items<'a> { self.items(false) }
        serialize_tuple(_: usize) -> Self { self }
        serialize_tuple_struct(_: Name, _: usize) -> Self { self }
        serialize_struct(_: Name, _: usize) -> Self { self }
        serialize_tuple_variant(_: Name, index: u32, _: Name, _: usize) -> Self { self.push(index.into()); self }
        serialize_struct_variant(_: Name, index: u32, _: Name, _: usize) -> Self { self.push(index.into()); self }
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> fmt::Result {
        self.serialize_newtype_variant("", 1, "", value)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: Name, value: &T) -> fmt::Result {
        self.add_value(value)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: Name,
        index: u32,
        _: Name,
        value: &T,
    ) -> fmt::Result {
        self.push(index.into());
        self.add_value(value)
    }

    fn collect_str<T: Display + ?Sized>(self, value: &T) -> fmt::Result {
        write!(self.items(true), "{value}")
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

/// Implements the traits that serialize a compound value part by part. Each method names its sum, and what follows the part.
macro_rules! parts {
    ($this:ident: $($trait:ident for $type:ty { $($method:ident($($name:ty)?): $sum:expr $(, $then:ident)?;)+ })*) => {$(
        impl ser::$trait for $type {
            type Ok = ();
            type Error = Error;

            $(fn $method<T: Serialize + ?Sized>(&mut $this, $(_: $name,)? value: &T) -> fmt::Result {
                $sum.add_value(value)?;
                $($this.$then();)?
                Ok(())
            })+

            methods! { self: end() -> () {} }
        }
    )*};
}

parts! {
    self:
    SerializeSeq for Items<'_> { serialize_element(): self.element, end_element; }
    SerializeMap for Items<'_> { serialize_key(): self.element; serialize_value(): self.element, end_element; }
    SerializeTuple for &mut Sum { serialize_element(): self; }
    SerializeTupleStruct for &mut Sum { serialize_field(): self; }
    SerializeTupleVariant for &mut Sum { serialize_field(): self; }
    SerializeStruct for &mut Sum { serialize_field(Name): self; }
    SerializeStructVariant for &mut Sum { serialize_field(Name): self; }
}

#[cfg(test)]
mod tests {
    use alloc::collections::{BTreeMap, BinaryHeap, VecDeque};
    use alloc::vec;

    use super::{is_list, sum_of};

    #[test]
    fn only_the_numbers_and_their_positions_count() {
        let sum = sum_of(&(7_u8, -2_i8, vec![(1_u8, "ab"), (2, "")], [true, false]));
        let list = VecDeque::from([(1_u32, b"ab".to_vec()), (2, vec![])]);
        assert_eq!(sum, sum_of(&((7_u64, -2_i32), list, true, false, "", 0)));
        assert_ne!(sum_of(&[true, false]), sum_of(&[false, true]));
        assert_ne!(sum_of(&vec![0]), sum_of(&vec![0, 0]));
        assert_eq!(
            sum_of(&(f32::NAN, f64::NAN)),
            sum_of(&(-f32::NAN, -f64::NAN))
        );
        assert_ne!(sum_of(&f32::INFINITY), sum_of(&f32::NEG_INFINITY));
        // Another result would make the next release refuse every store.
        assert_eq!(
            sum_of(&(sum, BTreeMap::from([(1, 0.5), (2, 0.0)]))),
            Some(2_290_981_189)
        );
    }

    #[test]
    fn the_order_counts_in_lists_and_texts_but_not_in_other_collections() {
        let in_map = |list| sum_of(&BTreeMap::from([(1, list)]));
        assert_ne!(in_map(vec![true, false]), in_map(vec![false, true]));
        assert_ne!(sum_of(&Some("ab")), sum_of(&Some("ba")));
        assert!(is_list::<heapless::Vec<u8, 2>>() && is_list::<&heapless::Deque<u8, 2>>());
        let heap = |numbers: [u8; 3]| sum_of(&vec![BinaryHeap::from(numbers)]);
        assert_eq!(heap([3, 1, 2]), heap([3, 2, 1]));
        let map = |values: [u8; 2]| sum_of(&BTreeMap::from_iter((1..).zip(values)));
        assert_ne!(map([3, 4]), map([4, 3]));
    }
}
