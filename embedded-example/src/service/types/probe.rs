//! [`Decoder`]: finds the type of one nested *part* (a field, a variant or an element). It runs a `Deserialize` implementation
//! on a fake deserializer, steers it to that part, and notes which `deserialize_*` method it calls there.
//!
//! A struct is presented as a map with only the wanted field, so a field that cannot be traced hides no other. Only a tuple needs
//! *samples*: made-up values for the elements before the wanted one.
//!
//! Each method ends in an error, so the compiler drops all code that would build a value. The servers' probe cannot run on a
//! board: it catches panics, and needs the name of each Rust type in the flash.

use core::fmt;
use core::hash::{Hash as _, Hasher};
use core::mem::discriminant;

use raftbare_service::types::{Kind, read_sample};
use serde::de::value::BorrowedStrDeserializer;
use serde::de::{
    self, DeserializeOwned, DeserializeSeed, Deserializer, EnumAccess, MapAccess, SeqAccess,
    VariantAccess, Visitor,
};

/// A sample can have this many bytes.
const MAX_SAMPLE: usize = 128;

/// The `Deserialize` implementation of a type.
#[derive(Clone, Copy)]
pub(super) struct Decoder(fn(Probe<'_, '_>));

/// What a decoder requests from its deserializer.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Request {
    pub(super) kind: Kind,
    /// Empty for a tuple, a collection and the content of a variant.
    pub(super) name: &'static str,
    /// The names of the parts. A part with aliases has several adjacent names.
    pub(super) names: &'static [&'static str],
    /// The number of parts without a name.
    pub(super) elements: usize,
}

/// What a decoder has done at the end of a path.
pub(super) struct Response {
    pub(super) request: Request,
    /// Stands for the part that the decoder has taken the last name for. An alias has the same.
    pub(super) identifier: Option<u32>,
}

impl Decoder {
    pub(super) fn of<T: DeserializeOwned>() -> Self {
        Self(|probe| drop(T::deserialize(probe)))
    }

    /// Follows a path, which has the position of a name or an element for each level of nesting.
    pub(super) fn follow(self, path: &[usize], may_make_up: bool) -> Response {
        // Ones suit most numbers, and zeros suit each enum.
        let mut byte = 1;
        loop {
            let sample = [byte; MAX_SAMPLE];
            let mut run = Run {
                path,
                sample: may_make_up.then_some(&sample),
                response: Response {
                    request: Request::elements(Kind::Hidden, 0),
                    identifier: None,
                },
            };
            self.0(Probe(&mut run));
            if run.response.request.kind != Kind::Hidden || byte == 0 {
                return run.response;
            }
            byte = 0;
        }
    }
}

impl Request {
    const fn elements(kind: Kind, elements: usize) -> Self {
        Self {
            kind,
            name: "",
            names: &[],
            elements,
        }
    }
}

/// One call of a decoder.
struct Run<'de> {
    /// The steps that are left.
    path: &'de [usize],
    /// The encoding of each sample.
    sample: Option<&'de [u8]>,
    response: Response,
}

struct Probe<'a, 'de>(&'a mut Run<'de>);

impl Probe<'_, '_> {
    /// Notes the request if the path ends here. Otherwise, returns the next step.
    #[inline(never)]
    fn enter(&mut self, request: &Request) -> Result<usize, Ended> {
        let Some(&step) = self.0.path.split_off_first() else {
            self.0.response.request = *request;
            return Err(Ended);
        };
        self.0.response.identifier = None;
        Ok(step)
    }

    #[inline(never)]
    fn enter_elements(&mut self, kind: Kind, elements: usize) -> Result<usize, Ended> {
        self.enter(&Request::elements(kind, elements))
    }

    /// Like [`enter`](Self::enter), but returns the name of the next step.
    #[inline(never)]
    fn enter_names(
        &mut self,
        kind: Kind,
        name: &'static str,
        names: &'static [&'static str],
    ) -> Result<&'static str, Ended> {
        let request = Request {
            name,
            names,
            ..Request::elements(kind, 0)
        };
        names.get(self.enter(&request)?).copied().ok_or(Ended)
    }
}

/// Discards the result of a visitor. This tells the compiler that no value is ever complete.
#[inline(always)]
#[expect(clippy::inline_always, reason = "it only works within its caller")]
fn end<T, U>(result: Result<T, Ended>) -> Result<U, Ended> {
    result.and(Err(Ended))
}

macro_rules! without_parts {
    ($($kind:ident: $($method:ident)*,)*) => {$($(
        #[inline(always)]
        fn $method<V: Visitor<'de>>(mut self, _: V) -> Result<V::Value, Ended> {
            end(self.enter_elements(Kind::$kind, 0))
        }
    )*)*};
}

impl<'de> Deserializer<'de> for Probe<'_, 'de> {
    type Error = Ended;

    without_parts! {
        U8: deserialize_u8,
        I8: deserialize_i8,
        Unsigned: deserialize_u16 deserialize_u32 deserialize_u64 deserialize_u128,
        Signed: deserialize_i16 deserialize_i32 deserialize_i64 deserialize_i128,
        F32: deserialize_f32,
        F64: deserialize_f64,
        Plain: deserialize_bool deserialize_char deserialize_str deserialize_string deserialize_bytes deserialize_byte_buf,
        Fields: deserialize_unit,
        Hidden: deserialize_any deserialize_identifier deserialize_ignored_any,
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Ended> {
        self.deserialize_unit(visitor)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Ended> {
        end(visitor.visit_newtype_struct(self))
    }

    fn deserialize_option<V: Visitor<'de>>(mut self, visitor: V) -> Result<V::Value, Ended> {
        self.enter_elements(Kind::Sequence, 1)?;
        end(visitor.visit_some(self))
    }

    fn deserialize_seq<V: Visitor<'de>>(mut self, visitor: V) -> Result<V::Value, Ended> {
        self.enter_elements(Kind::Sequence, 1)?;
        end(visitor.visit_seq(self))
    }

    fn deserialize_map<V: Visitor<'de>>(mut self, visitor: V) -> Result<V::Value, Ended> {
        let wants_key = self.enter_elements(Kind::Map, 2)? == 0;
        end(visitor.visit_map(Entry(self, wants_key)))
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, len: usize, visitor: V) -> Result<V::Value, Ended> {
        self.deserialize_tuple_struct("", len, visitor)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        mut self,
        name: &'static str,
        len: usize,
        visitor: V,
    ) -> Result<V::Value, Ended> {
        let request = Request {
            name,
            ..Request::elements(Kind::Fields, len)
        };
        let samples = self.enter(&request)?;
        end(visitor.visit_seq(Tuple(self, samples)))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        mut self,
        name: &'static str,
        names: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Ended> {
        let field = self.enter_names(Kind::Fields, name, names)?;
        end(visitor.visit_map(Named(self, field)))
    }

    fn deserialize_enum<V: Visitor<'de>>(
        mut self,
        name: &'static str,
        names: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Ended> {
        let variant = self.enter_names(Kind::Enum, name, names)?;
        end(visitor.visit_enum(Named(self, variant)))
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

impl<'de> VariantAccess<'de> for Probe<'_, 'de> {
    type Error = Ended;

    fn unit_variant(mut self) -> Result<(), Ended> {
        end(self.enter_elements(Kind::Fields, 0))
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Ended> {
        end(seed.deserialize(self))
    }

    fn tuple_variant<V: Visitor<'de>>(self, len: usize, visitor: V) -> Result<V::Value, Ended> {
        self.deserialize_tuple(len, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        names: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Ended> {
        self.deserialize_struct("", names, visitor)
    }
}

/// A sequence whose first element is the wanted one.
impl<'de> SeqAccess<'de> for Probe<'_, 'de> {
    type Error = Ended;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Ended> {
        end(seed.deserialize(Probe(self.0)))
    }
}

/// A tuple with this number of samples before the wanted element.
struct Tuple<'a, 'de>(Probe<'a, 'de>, usize);

impl<'de> SeqAccess<'de> for Tuple<'_, 'de> {
    type Error = Ended;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Ended> {
        let Self(probe, samples) = self;
        if *samples == 0 {
            return probe.next_element_seed(seed);
        }
        *samples -= 1;
        let sample = read_sample(seed, probe.0.sample.ok_or(Ended)?);
        sample.map(Some).ok_or(Ended)
    }
}

/// A struct with only this field, or an enum with this variant.
struct Named<'a, 'de>(Probe<'a, 'de>, &'static str);

impl<'de> Named<'_, 'de> {
    fn identify<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Ended> {
        let Self(Probe(run), name) = self;
        let identifier = seed.deserialize(BorrowedStrDeserializer::new(name))?;
        // A derived decoder identifies its parts with a small enum. A hand-written one can use a string.
        if size_of::<S::Value>() <= size_of::<u16>() {
            let mut hasher = Sum(0);
            discriminant(&identifier).hash(&mut hasher);
            run.response.identifier = Some(hasher.0);
        }
        Ok(identifier)
    }
}

impl<'de> MapAccess<'de> for Named<'_, 'de> {
    type Error = Ended;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Ended> {
        self.identify(seed).map(Some)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Ended> {
        end(self.0.next_element_seed(seed))
    }
}

impl<'a, 'de> EnumAccess<'de> for Named<'a, 'de> {
    type Error = Ended;
    type Variant = Probe<'a, 'de>;

    fn variant_seed<S: DeserializeSeed<'de>>(
        mut self,
        seed: S,
    ) -> Result<(S::Value, Self::Variant), Ended> {
        Ok((self.identify(seed)?, self.0))
    }
}

/// A map of which the key is wanted, or else the value.
struct Entry<'a, 'de>(Probe<'a, 'de>, bool);

impl<'de> MapAccess<'de> for Entry<'_, 'de> {
    type Error = Ended;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Ended> {
        let Self(Probe(run), wants_key) = self;
        Tuple(Probe(run), usize::from(!*wants_key)).next_element_seed(seed)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Ended> {
        end(self.0.next_element_seed(seed))
    }

    /// Reaches the value without a sample of the key.
    fn next_entry_seed<K: DeserializeSeed<'de>, V: DeserializeSeed<'de>>(
        &mut self,
        key: K,
        value: V,
    ) -> Result<Option<(K::Value, V::Value)>, Ended> {
        match self {
            Self(probe, true) => end(probe.next_element_seed(key)),
            Self(probe, false) => end(probe.next_element_seed(value)),
        }
    }
}

/// Turns a discriminant into a number.
struct Sum(u32);

impl Hasher for Sum {
    fn write(&mut self, bytes: &[u8]) {
        for &byte in bytes {
            self.write_isize(byte.into());
        }
    }

    fn write_isize(&mut self, number: isize) {
        self.0 = self.0.rotate_left(8) ^ number as u32;
    }

    fn finish(&self) -> u64 {
        self.0.into()
    }
}

/// The end of a run.
#[derive(Debug)]
struct Ended;

impl de::Error for Ended {
    fn custom<T: fmt::Display>(_: T) -> Self {
        Self
    }
}

impl fmt::Display for Ended {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the type is only being traced")
    }
}

impl core::error::Error for Ended {}
