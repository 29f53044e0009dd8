//! [`Decoder`]: finds the type of one nested *part* (a field, a variant or an element). It runs a `Deserialize` implementation
//! on a fake deserializer, steers it to that part, and notes which `deserialize_*` method it calls there.
//!
//! A *path* selects the part, with one index for each level of nesting. A struct is presented as a map with only the wanted
//! field, so a field that cannot be traced hides no other. Only a tuple needs *samples*: made-up values for the elements before
//! the wanted one.

use std::any::type_name;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::mem::discriminant;
use std::ops::Range;

use serde::de::value::Error;
use serde::de::{
    DeserializeOwned, DeserializeSeed, Deserializer, EnumAccess, Error as _, IntoDeserializer as _,
    MapAccess, SeqAccess, VariantAccess, Visitor,
};
use serde::{Deserialize, Serialize, forward_to_deserialize_any};

use super::texts;
use crate::util::panics::catch_quietly;

/// Bounds the stack that a decoder needs.
const MAX_DEPTH: usize = 48;
/// What one level of a sample adds to the depth. The sample of a recursive type can use all the depth that is left.
const SAMPLE_LEVEL: usize = 4;
/// The longest tuple or array that is traced. serde itself supports no longer ones.
const MAX_TUPLE: usize = 32;

type Names = &'static [&'static str];

/// The `Deserialize` implementation of a type.
#[derive(Clone, Copy)]
pub(super) struct Decoder(fn(Probe<'_>));

/// What a decoder requests from its deserializer. Equal requests stand for the same type, except within variants.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Request {
    visitor: &'static str,
    pub(super) kind: Kind,
    pub(super) name: &'static str,
    pub(super) names: Names,
    pub(super) unnamed_parts: usize,
    pub(super) is_variant: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum Kind {
    Number,
    /// A struct, a tuple or an array.
    Fields,
    Enum,
    /// A sequence or an option, whose part is the element.
    Sequence,
    /// Its parts are the key and the value.
    Map,
}

impl Request {
    /// Stands for the unknown request of a part that comes after a text without a sample.
    ///
    /// Release 0.1.8 traces such a part, and after a rollback takes this record of it for an empty struct. So it finds no field wider
    /// in the record than in its binary. If some were wider and some narrower, it could take them for regrouped, and pair them wrongly.
    pub(super) const HIDDEN: Self = Self {
        visitor: "",
        kind: Kind::Fields,
        name: "?",
        names: &[],
        unnamed_parts: 0,
        is_variant: false,
    };
}

/// Selects a field or a variant.
#[derive(Clone, Copy)]
pub(super) enum Key {
    Index(usize),
    Name(&'static str),
}

impl Decoder {
    pub(super) fn of<T: DeserializeOwned>() -> Self {
        Self(|probe| drop(T::deserialize(probe)))
    }

    pub(super) fn request_at(self, path: &[usize]) -> Option<Request> {
        self.run(path, None).request
    }

    /// Returns a value that stands for the part which `key` selects at this path. It means nothing outside this process.
    pub(super) fn identify(self, path: &[usize], key: Key) -> Option<u64> {
        self.run(path, Some(key)).identifier
    }

    fn run(self, path: &[usize], key: Option<Key>) -> Run {
        let mut run = Run {
            key,
            ..Run::default()
        };
        let probe = Probe {
            run: &mut run,
            path: Some(path),
            depth: 0,
            is_variant: false,
            target: "",
            may_be_validated: false,
        };
        catch_quietly(|| self.0(probe));
        run
    }
}

/// One call of a decoder.
#[derive(Default)]
struct Run {
    /// The key to present at the end of the path.
    key: Option<Key>,
    /// All further requests fail, in case the decoder ignores errors.
    is_over: bool,
    request: Option<Request>,
    identifier: Option<u64>,
}

struct Probe<'a> {
    run: &'a mut Run,
    /// The rest of the path, or `None` within a sample.
    path: Option<&'a [usize]>,
    depth: usize,
    is_variant: bool,
    /// Within a sample, the name of the type that is being decoded.
    target: &'static str,
    /// Whether the decoder of an enclosing type could pass a sample to the application's code.
    may_be_validated: bool,
}

fn end<T>() -> Result<T, Error> {
    Err(Error::custom("the type is only being traced"))
}

impl<'a> Probe<'a> {
    fn descend(mut self) -> Result<Self, Error> {
        self.depth += self.path.map_or(SAMPLE_LEVEL, |_| 1);
        self.run.is_over |= self.depth > MAX_DEPTH;
        if self.run.is_over { end() } else { Ok(self) }
    }

    /// Fails unless a sample is wanted here.
    fn sample(self) -> Result<Self, Error> {
        self.run.is_over |= self.path.is_some();
        self.descend()
    }

    /// Returns the sample for a text. Ends the run if a validator could get that sample.
    fn text(self) -> Result<&'static str, Error> {
        let probe = self.sample()?;
        match texts::sample_for(probe.target) {
            Some(text) if !probe.may_be_validated => Ok(text),
            _ => {
                probe.run.request = Some(Request::HIDDEN);
                probe.run.is_over = true;
                end()
            }
        }
    }

    fn decode<'de, S: DeserializeSeed<'de>>(mut self, seed: S) -> Result<S::Value, Error> {
        self.target = type_name::<S::Value>();
        seed.deserialize(self)
    }

    /// Notes that visitor `V` gets the samples of the parts.
    fn visited_by<'de, V: Visitor<'de>>(mut self) -> Self {
        // A value on the path is never completed, so its samples get no further than its visitor.
        let is_passed_on = self.path.is_none()
            && (self.may_be_validated || texts::needs_conversion::<V::Value>(self.target));
        self.may_be_validated = is_passed_on || texts::is_hand_written::<V>();
        self
    }

    /// Notes the request of visitor `V` if the path ends here. Returns the parts to present to the visitor.
    fn enter<V>(
        self,
        kind: Kind,
        name: &'static str,
        names: Names,
        unnamed_parts: usize,
    ) -> Result<Parts<'a>, Error> {
        let probe = self.descend()?;
        let indexes = match probe.path {
            Some([]) => {
                let visitor = type_name::<V>();
                let is_variant = probe.is_variant;
                probe.run.request = Some(Request {
                    visitor,
                    kind,
                    name,
                    names,
                    unnamed_parts,
                    is_variant,
                });
                probe.run.is_over = true;
                if probe.run.key.is_none() {
                    return end();
                }
                0..1
            }
            Some(&[index, ..]) if kind == Kind::Fields && names.is_empty() => 0..index + 1,
            Some(&[index, ..]) => index..index + 1,
            None if matches!(kind, Kind::Sequence | Kind::Map) => 0..0,
            None => 0..names.len() + unnamed_parts,
        };
        Ok(Parts { probe, indexes })
    }
}

macro_rules! numbers {
    ($($deserialize:ident $visit:ident $number:ident,)*) => {$(
        fn $deserialize<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            self.enter::<$number>(Kind::Number, stringify!($number), &[], 0)?;
            visitor.$visit(true.into())
        }
    )*};
}

macro_rules! samples {
    ($($deserialize:ident $visit:ident $sample:expr,)*) => {$(
        fn $deserialize<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            self.sample()?;
            visitor.$visit($sample)
        }
    )*};
}

impl<'de> Deserializer<'de> for Probe<'_> {
    type Error = Error;

    // The sample is 1, which also suits `NonZero`.
    numbers! {
        deserialize_u8 visit_u8 u8, deserialize_u16 visit_u16 u16, deserialize_u32 visit_u32 u32,
        deserialize_u64 visit_u64 u64, deserialize_u128 visit_u128 u128, deserialize_f32 visit_f32 f32,
        deserialize_i8 visit_i8 i8, deserialize_i16 visit_i16 i16, deserialize_i32 visit_i32 i32,
        deserialize_i64 visit_i64 i64, deserialize_i128 visit_i128 i128, deserialize_f64 visit_f64 f64,
    }

    // A UUID has 16 bytes.
    samples! {
        deserialize_bool visit_bool false,
        deserialize_bytes visit_borrowed_bytes &[1; 16], deserialize_byte_buf visit_borrowed_bytes &[1; 16],
    }

    fn deserialize_char<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_str(visitor)
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_borrowed_str(self.text()?)
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_str(visitor)
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.unit_variant()?;
        visitor.visit_unit()
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.deserialize_unit(visitor)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        let probe = self.visited_by::<V>().descend()?;
        if probe.path.is_some() || probe.may_be_validated {
            return visitor.visit_newtype_struct(probe);
        }
        // A derived visitor also accepts a sequence, and only then reveals the type of its content.
        visitor.visit_seq(Parts {
            probe,
            indexes: 0..1,
        })
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.enter::<V>(Kind::Sequence, "", &[], 1)?.next_part() {
            Some(content) => visitor.visit_some(content),
            None => visitor.visit_none(),
        }
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(self.enter::<V>(Kind::Sequence, "", &[], 1)?)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let probe = self.visited_by::<V>();
        visitor.visit_map(Entries(probe.enter::<V>(Kind::Map, "", &[], 2)?))
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, len: usize, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_tuple_struct("", len, visitor)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        len: usize,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.run.is_over |= len > MAX_TUPLE;
        let probe = self.visited_by::<V>();
        visitor.visit_seq(probe.enter::<V>(Kind::Fields, name, &[], len)?)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        names: Names,
        visitor: V,
    ) -> Result<V::Value, Error> {
        let probe = self.visited_by::<V>();
        let fields = probe.enter::<V>(Kind::Fields, name, names, 0)?;
        match fields.probe.path {
            Some(_) => visitor.visit_map(fields),
            None => visitor.visit_seq(fields),
        }
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        names: Names,
        visitor: V,
    ) -> Result<V::Value, Error> {
        let probe = self.visited_by::<V>();
        visitor.visit_enum(&mut probe.enter::<V>(Kind::Enum, name, names, 0)?)
    }

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        end()
    }

    forward_to_deserialize_any! { identifier ignored_any }

    fn is_human_readable(&self) -> bool {
        false
    }
}

impl<'de> VariantAccess<'de> for Probe<'_> {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        self.enter::<()>(Kind::Fields, "", &[], 0).map(drop)
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Error> {
        self.decode(seed)
    }

    fn tuple_variant<V: Visitor<'de>>(mut self, len: usize, visitor: V) -> Result<V::Value, Error> {
        self.is_variant = true;
        self.deserialize_tuple(len, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(
        mut self,
        names: Names,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.is_variant = true;
        self.deserialize_struct("", names, visitor)
    }
}

/// The parts that a visitor has yet to get.
struct Parts<'a> {
    probe: Probe<'a>,
    indexes: Range<usize>,
}

impl Parts<'_> {
    fn next_part(&mut self) -> Option<Probe<'_>> {
        self.indexes.next().map(|index| self.part(index))
    }

    fn part(&mut self, index: usize) -> Probe<'_> {
        Probe {
            run: self.probe.run,
            path: self.probe.path.and_then(|path| path.strip_prefix(&[index])),
            is_variant: false,
            ..self.probe
        }
    }

    /// Presents the key of the next field or variant. Returns the decoder's identifier for it.
    fn select<'de, S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Error> {
        let wanted = self.probe.run.key.filter(|_| self.probe.path == Some(&[]));
        let identifier = match wanted.or(self.indexes.next().map(Key::Index)) {
            Some(Key::Index(index)) => seed.deserialize((index as u32).into_deserializer()),
            Some(Key::Name(name)) => seed.deserialize(name.into_deserializer()),
            None => end(),
        }?;
        if wanted.is_none() {
            return Ok(identifier);
        }
        let hasher = BuildHasherDefault::<DefaultHasher>::default();
        self.probe.run.identifier = Some(hasher.hash_one(discriminant(&identifier)));
        end()
    }

    /// Returns the part whose key was presented last.
    fn selected(&mut self) -> Probe<'_> {
        self.part(self.indexes.start.saturating_sub(1))
    }
}

impl<'de> SeqAccess<'de> for Parts<'_> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        let element = self.next_part();
        element.map(|probe| probe.decode(seed)).transpose()
    }
}

impl<'de> MapAccess<'de> for Parts<'_> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        let has_field = !self.indexes.is_empty();
        has_field.then(|| self.select(seed)).transpose()
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Error> {
        self.selected().decode(seed)
    }
}

impl<'de, 'a> EnumAccess<'de> for &'a mut Parts<'_> {
    type Error = Error;
    type Variant = Probe<'a>;

    fn variant_seed<S: DeserializeSeed<'de>>(
        self,
        seed: S,
    ) -> Result<(S::Value, Probe<'a>), Error> {
        Ok((self.select(seed)?, self.selected()))
    }
}

/// A map with at most one entry, whose key is part 0, and whose value is part 1.
struct Entries<'a>(Parts<'a>);

impl<'de> MapAccess<'de> for Entries<'_> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Error> {
        let entry = self.0.indexes.next();
        entry.map(|_| self.0.part(0).decode(seed)).transpose()
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Error> {
        self.0.part(1).decode(seed)
    }

    /// Reaches the value without a sample of the key.
    fn next_entry_seed<K: DeserializeSeed<'de>, V: DeserializeSeed<'de>>(
        &mut self,
        key: K,
        value: V,
    ) -> Result<Option<(K::Value, V::Value)>, Error> {
        match self.0.indexes.next() {
            Some(0) => self.0.part(0).decode(key).and(end()),
            Some(_) => self.next_value_seed(value).and(end()),
            None => Ok(None),
        }
    }
}
