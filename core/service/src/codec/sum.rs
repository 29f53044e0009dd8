//! [`sum_of`]: a checksum of the numbers in a value. Boards store it, so its result is a stored format.
//!
//! Equal states must have equal sums, even in a firmware that was rebuilt or tidied up. So the sum ignores names, the width of
//! numbers, the nesting of structs, appended fields that are zero or empty, and the order within a collection, in which equal
//! hash maps differ. It does depend on the positions of fields and of the elements of arrays.

use core::fmt::{self, Display, Error, Write};

use serde::ser::{self, Serialize, Serializer};

/// Returns `None` if the value cannot be serialized. This allocates nothing.
pub(crate) fn sum_of(value: &(impl Serialize + ?Sized)) -> Option<u32> {
    let mut sum = Sum::default();
    value.serialize(&mut sum).ok().map(|()| sum.total)
}

#[derive(Default)]
struct Sum {
    total: u32,
    /// The position of the last number. All elements of a collection share one position.
    place: u32,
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

    /// Begins a collection.
    fn items(&mut self) -> Items<'_> {
        self.push(0);
        Items(self, Self::default())
    }
}

/// The sum of a value, and that of the current element of its collection.
struct Items<'a>(&'a mut Sum, Sum);

impl Items<'_> {
    #[inline(never)]
    fn end_element(&mut self) {
        // An element that is zero counts too.
        self.0.add(core::mem::take(&mut self.1).total ^ 1);
    }

    /// `serde_bytes` must not change the sum of a `Vec<u8>`.
    #[inline(never)]
    fn extend(&mut self, bytes: &[u8]) {
        for &byte in bytes {
            self.1.push(byte.into());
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
        serialize_str(text: &str) -> () { self.items().extend(text.as_bytes()) }
        serialize_bytes(bytes: &[u8]) -> () { self.items().extend(bytes) }
        serialize_none() -> () { self.push(0) }
        serialize_unit() -> () {}
        serialize_unit_struct(_: Name) -> () {}
        serialize_unit_variant(_: Name, index: u32, _: Name) -> () { self.push(index.into()) }
        serialize_seq(_: Option<usize>) -> Items<'a> { self.items() }
        serialize_map(_: Option<usize>) -> Items<'a> { self.items() }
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
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: Name,
        index: u32,
        _: Name,
        value: &T,
    ) -> fmt::Result {
        self.push(index.into());
        value.serialize(self)
    }

    fn collect_str<T: Display + ?Sized>(self, value: &T) -> fmt::Result {
        write!(self.items(), "{value}")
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
                value.serialize(&mut $sum)?;
                $($this.$then();)?
                Ok(())
            })+

            methods! { self: end() -> () {} }
        }
    )*};
}

parts! {
    self:
    SerializeSeq for Items<'_> { serialize_element(): self.1, end_element; }
    SerializeMap for Items<'_> { serialize_key(): self.1; serialize_value(): self.1, end_element; }
    SerializeTuple for &mut Sum { serialize_element(): **self; }
    SerializeTupleStruct for &mut Sum { serialize_field(): **self; }
    SerializeTupleVariant for &mut Sum { serialize_field(): **self; }
    SerializeStruct for &mut Sum { serialize_field(Name): **self; }
    SerializeStructVariant for &mut Sum { serialize_field(Name): **self; }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeMap;
    use alloc::vec;

    use super::sum_of;

    #[test]
    fn only_the_numbers_and_their_positions_count() {
        let sum = sum_of(&(7_u8, -2_i8, vec![(1_u8, "ab"), (2, "")], [true, false]));
        let map = BTreeMap::from([(1_u32, &b"ab"[..]), (2, b"")]);
        assert_eq!(sum, sum_of(&((7_u64, -2_i32), map, true, false, "", 0)));
        assert_eq!(sum_of(&vec![1, 2]), sum_of(&vec![2, 1]));
        assert_ne!(sum_of(&[true, false]), sum_of(&[false, true]));
        assert_ne!(sum_of(&vec![(1, 3), (2, 4)]), sum_of(&vec![(1, 4), (2, 3)]));
        assert_ne!(sum_of(&vec![0]), sum_of(&vec![0, 0]));
        assert_eq!(
            sum_of(&(f32::NAN, f64::NAN)),
            sum_of(&(-f32::NAN, -f64::NAN))
        );
        assert_ne!(sum_of(&f32::INFINITY), sum_of(&f32::NEG_INFINITY));
        // Another result would make the next release refuse every store.
        assert_eq!(sum, Some(3_882_485_292));
    }
}
