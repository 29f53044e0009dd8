//! [`Walk`]: a serializer that writes nothing, and fails at a part that postcard would leave out or refuse.

use core::fmt::Display;

use serde::ser::{self, Serialize, Serializer};

use super::defect::Defect;

/// Visits each part of a value, and passes the index of each variant to a function. It allocates nothing.
#[derive(Clone, Copy)]
pub(super) struct Walk<F>(pub(super) F);

type Name = &'static str;

/// Defines methods that always succeed, and that end the walk or continue it.
macro_rules! accept {
    (end: $($method:ident($($type:ty),*))*) => {$(
        fn $method(self, $(_: $type),*) -> Result<(), Defect> {
            Ok(())
        }
    )*};
    (continue: $($method:ident($($type:ty),*))*) => {$(
        fn $method(self, $(_: $type),*) -> Result<Self, Defect> {
            Ok(self)
        }
    )*};
}

/// Defines the methods for a value that wraps another one.
macro_rules! unwrap {
    ($($method:ident($($type:ty),*))*) => {$(
        fn $method<T: Serialize + ?Sized>(self, $(_: $type,)* value: &T) -> Result<(), Defect> {
            value.serialize(self)
        }
    )*};
}

impl<F: Fn(u32) + Copy> Serializer for Walk<F> {
    type Ok = ();
    type Error = Defect;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    accept! {
        end:
        serialize_i8(i8) serialize_i16(i16) serialize_i32(i32) serialize_i64(i64) serialize_i128(i128) serialize_f32(f32)
        serialize_u8(u8) serialize_u16(u16) serialize_u32(u32) serialize_u64(u64) serialize_u128(u128) serialize_f64(f64)
        serialize_bool(bool) serialize_char(char) serialize_str(&str) serialize_bytes(&[u8])
        serialize_unit() serialize_none() serialize_unit_struct(Name)
    }

    accept! { continue: serialize_tuple(usize) serialize_tuple_struct(Name, usize) serialize_struct(Name, usize) }

    unwrap! { serialize_some() serialize_newtype_struct(Name) }

    fn serialize_unit_variant(self, _: Name, index: u32, _: Name) -> Result<(), Defect> {
        self.0(index);
        Ok(())
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: Name,
        index: u32,
        _: Name,
        value: &T,
    ) -> Result<(), Defect> {
        self.0(index);
        value.serialize(self)
    }

    fn serialize_tuple_variant(
        self,
        _: Name,
        index: u32,
        _: Name,
        _: usize,
    ) -> Result<Self, Defect> {
        self.0(index);
        Ok(self)
    }

    fn serialize_struct_variant(
        self,
        _: Name,
        index: u32,
        _: Name,
        _: usize,
    ) -> Result<Self, Defect> {
        self.0(index);
        Ok(self)
    }

    fn serialize_seq(self, len: Option<usize>) -> Result<Self, Defect> {
        len.map(|_| self).ok_or(Defect::UnknownLength)
    }

    fn serialize_map(self, len: Option<usize>) -> Result<Self, Defect> {
        self.serialize_seq(len)
    }

    fn collect_str<T: Display + ?Sized>(self, _: &T) -> Result<(), Defect> {
        Ok(())
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

/// Implements the traits that serialize a compound value part by part. A method after `but` reports an omitted field.
macro_rules! visit_parts {
    ($($trait:ident { $($method:ident($($name:ty)?))+ } $(but $skip:ident)?;)*) => {$(
        impl<F: Fn(u32) + Copy> ser::$trait for Walk<F> {
            type Ok = ();
            type Error = Defect;

            $(fn $method<T: Serialize + ?Sized>(&mut self, $(_: $name,)? value: &T) -> Result<(), Defect> {
                value.serialize(*self)
            })+

            $(fn $skip(&mut self, name: Name) -> Result<(), Defect> {
                Err(Defect::OmittedField(name))
            })?

            accept! { end: end() }
        }
    )*};
}

visit_parts! {
    SerializeSeq { serialize_element() };
    SerializeTuple { serialize_element() };
    SerializeTupleStruct { serialize_field() };
    SerializeTupleVariant { serialize_field() };
    SerializeMap { serialize_key() serialize_value() };
    SerializeStruct { serialize_field(Name) } but skip_field;
    SerializeStructVariant { serialize_field(Name) } but skip_field;
}
