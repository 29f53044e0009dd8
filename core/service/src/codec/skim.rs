//! [`Skim`]: a deserializer that decodes all of a value, but keeps only the beginning of each long collection.
//!
//! So it finds out whether a large state can be decoded, without the memory for another copy. The resulting value is useless.
//!
//! The check ends early if a `Deserialize` implementation rejects a value, and it can miss a variant with serde's `skip`.

use alloc::string::String;
use alloc::vec::Vec;
use core::cell::Cell;
use core::fmt;
use core::marker::PhantomData;

use serde::de::{
    Deserialize, DeserializeSeed, Deserializer, EnumAccess, Error, MapAccess, SeqAccess,
    VariantAccess, Visitor,
};

use super::depth::pass_scalars;

/// A collection keeps its elements until they have taken this much of the input.
const KEPT_BYTES: u64 = 1 << 20;
/// It keeps this many elements in any case, because those of a short, hand-written sequence can differ in their types.
const KEPT_ELEMENTS: usize = 8;

/// Wraps a deserializer, and everything that it hands out.
pub(super) struct Skim<'a, T>(T, Place<'a>);

#[derive(Clone, Copy)]
struct Place<'a> {
    /// About how many bytes of the input are consumed.
    offset: &'a Cell<u64>,
    /// The offset at which this value began, if it is a sequence or a map. Structs and tuples need all their fields.
    collection_start: Option<u64>,
    /// The number of elements that this value has got.
    elements: usize,
}

impl<'a, T> Skim<'a, T> {
    pub(super) fn new(inner: T, offset: &'a Cell<u64>) -> Self {
        let place = Place {
            offset,
            collection_start: None,
            elements: 0,
        };
        Self(inner, place)
    }
}

impl<'a> Place<'a> {
    fn wrap<T>(&self, inner: T) -> Skim<'a, T> {
        Skim::new(inner, self.offset)
    }

    fn wrap_collection<T>(&self, inner: T) -> Skim<'a, T> {
        let mut wrapped = self.wrap(inner);
        wrapped.1.collection_start = Some(self.offset.get());
        wrapped
    }

    /// Returns the next element. Once the collection is long enough, decodes and drops all further elements.
    fn next<T, E>(
        &mut self,
        mut decode: impl FnMut(&Self) -> Result<Option<T>, E>,
    ) -> Result<Option<T>, E> {
        let is_long = |start| self.offset.get().saturating_sub(start) > KEPT_BYTES;
        if self.elements >= KEPT_ELEMENTS && self.collection_start.is_some_and(is_long) {
            while decode(self)?.is_some() {}
            return Ok(None);
        }
        self.elements = self.elements.saturating_add(1);
        decode(self)
    }
}

/// Defines methods that forward their arguments, and pass their visitor through the method before the colon.
macro_rules! forward {
    ($wrap:ident: $($method:ident($($name:ident: $type:ty),*))*) => {$(
        fn $method<V: Visitor<'de>>(self, $($name: $type,)* visitor: V) -> Result<V::Value, Self::Error> {
            self.0.$method($($name,)* self.1.$wrap(visitor))
        }
    )*};
}

/// Defines a visitor's methods for compound values.
macro_rules! enter {
    ($($method:ident($access:ident))*) => {$(
        fn $method<A: $access<'de>>(self, content: A) -> Result<Self::Value, A::Error> {
            self.0.$method(Skim(content, self.1))
        }
    )*};
}

type Name = &'static str;

impl<'de, D: Deserializer<'de>> Deserializer<'de> for Skim<'_, D> {
    type Error = D::Error;

    forward! { wrap_collection: deserialize_seq() deserialize_map() }

    forward! {
        wrap:
        deserialize_any() deserialize_ignored_any() deserialize_identifier() deserialize_bool() deserialize_char()
        deserialize_i8() deserialize_i16() deserialize_i32() deserialize_i64() deserialize_i128() deserialize_f32()
        deserialize_u8() deserialize_u16() deserialize_u32() deserialize_u64() deserialize_u128() deserialize_f64()
        deserialize_string() deserialize_byte_buf() deserialize_unit() deserialize_option() deserialize_tuple(len: usize)
        deserialize_unit_struct(name: Name) deserialize_newtype_struct(name: Name) deserialize_tuple_struct(name: Name, len: usize)
        deserialize_struct(name: Name, fields: &'static [Name]) deserialize_enum(name: Name, variants: &'static [Name])
    }

    // A stream cannot lend its bytes.
    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.deserialize_string(visitor)
    }

    fn deserialize_bytes<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.deserialize_byte_buf(visitor)
    }

    fn is_human_readable(&self) -> bool {
        self.0.is_human_readable()
    }
}

impl<'de, V: Visitor<'de>> Visitor<'de> for Skim<'_, V> {
    type Value = V::Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.expecting(f)
    }

    pass_scalars!();

    enter! {
        visit_some(Deserializer) visit_newtype_struct(Deserializer) visit_seq(SeqAccess) visit_map(MapAccess) visit_enum(EnumAccess)
    }
}

impl<'de, S: DeserializeSeed<'de>> DeserializeSeed<'de> for Skim<'_, S> {
    type Value = S::Value;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<S::Value, D::Error> {
        self.0.deserialize(self.1.wrap(from))
    }
}

// A seed decodes only one element, so only the methods without a seed can drop elements. The usual collections call those.
impl<'de, A: SeqAccess<'de>> SeqAccess<'de> for Skim<'_, A> {
    type Error = A::Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, A::Error> {
        self.0.next_element_seed(self.1.wrap(seed))
    }

    fn next_element<T: Deserialize<'de>>(&mut self) -> Result<Option<T>, A::Error> {
        self.1
            .next(|place| self.0.next_element_seed(place.wrap(PhantomData)))
    }
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for Skim<'_, A> {
    type Error = A::Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, A::Error> {
        self.0.next_key_seed(self.1.wrap(seed))
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, A::Error> {
        self.0.next_value_seed(self.1.wrap(seed))
    }

    fn next_entry<K: Deserialize<'de>, V: Deserialize<'de>>(
        &mut self,
    ) -> Result<Option<(K, V)>, A::Error> {
        self.1.next(|place| {
            self.0
                .next_entry_seed(place.wrap(PhantomData), place.wrap(PhantomData))
        })
    }
}

impl<'a, 'de, A: EnumAccess<'de>> EnumAccess<'de> for Skim<'a, A> {
    type Error = A::Error;
    type Variant = Skim<'a, A::Variant>;

    fn variant_seed<S: DeserializeSeed<'de>>(
        self,
        seed: S,
    ) -> Result<(S::Value, Self::Variant), A::Error> {
        let (name, variant) = self.0.variant_seed(seed)?;
        Ok((name, self.1.wrap(variant)))
    }
}

impl<'de, A: VariantAccess<'de>> VariantAccess<'de> for Skim<'_, A> {
    type Error = A::Error;

    fn unit_variant(self) -> Result<(), A::Error> {
        self.0.unit_variant()
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, A::Error> {
        self.0.newtype_variant_seed(self.1.wrap(seed))
    }

    forward! { wrap: tuple_variant(len: usize) struct_variant(fields: &'static [Name]) }
}
