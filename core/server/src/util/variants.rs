//! [`variants_of`]: asks the `Deserialize` implementation of an enum which names belong to which index.
//!
//! serde's list of names includes the aliases, so a position in it is no index. Instead, the enum's decoder gets each index and
//! each name, and those that it takes for the same variant belong together.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::mem::discriminant;

use serde::de::value::{Error, U32Deserializer};
use serde::de::{
    DeserializeOwned, DeserializeSeed, Deserializer, EnumAccess, Error as _, IntoDeserializer,
    Visitor,
};
use serde::forward_to_deserialize_any;

/// Returns the name and the aliases of each variant, by index. The result is empty unless `T` is a derived enum, or a newtype
/// around one.
pub(crate) fn variants_of<T: DeserializeOwned>() -> Vec<Vec<String>> {
    let names = ask::<T>(0_u32).names;
    let named = Vec::from_iter(names.iter().map(|&name| (ask::<T>(name).variant, name)));
    let mut seen = Vec::new();
    for index in (0_u32..).take(names.len()) {
        match ask::<T>(index).variant {
            // A hand-written decoder need not identify its variants with an enum. They all look alike then.
            Some(variant) if seen == [variant] => return Vec::new(),
            Some(variant) if !seen.contains(&variant) => seen.push(variant),
            // With `#[serde(other)]`, further indexes repeat the last variant.
            _ => break,
        }
    }
    let names_of = |variant| {
        let matching = named.iter().filter(|it| it.0 == Some(variant));
        matching.map(|it| it.1.to_owned()).collect()
    };
    seen.into_iter().map(names_of).collect()
}

#[derive(Default)]
struct Reply {
    names: &'static [&'static str],
    /// Stands for the variant that the decoder has chosen. It means nothing outside this process.
    variant: Option<u64>,
}

/// Lets the decoder of `T` identify a variant by an index or a name.
fn ask<T: DeserializeOwned>(key: impl IntoDeserializer<'static>) -> Reply {
    let mut reply = Reply::default();
    // The probe has no content for the variant, so it always ends with an error.
    let _ = T::deserialize(Probe {
        key,
        reply: &mut reply,
    });
    reply
}

struct Probe<'a, K> {
    key: K,
    reply: &'a mut Reply,
}

impl<'de, K: IntoDeserializer<'de>> Deserializer<'de> for Probe<'_, K> {
    type Error = Error;

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        names: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.reply.names = names;
        visitor.visit_enum(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        Err(Error::custom("no enum"))
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf option unit unit_struct seq tuple
        tuple_struct map struct identifier ignored_any
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

impl<'de, K: IntoDeserializer<'de>> EnumAccess<'de> for Probe<'_, K> {
    type Error = Error;
    /// Any type will do, because no value is returned.
    type Variant = <U32Deserializer<Error> as EnumAccess<'de>>::Variant;

    fn variant_seed<S: DeserializeSeed<'de>>(
        self,
        seed: S,
    ) -> Result<(S::Value, Self::Variant), Error> {
        let identifier = seed.deserialize(self.key.into_deserializer())?;
        let hasher = BuildHasherDefault::<DefaultHasher>::default();
        self.reply.variant = Some(hasher.hash_one(discriminant(&identifier)));
        Err(Error::custom("no content"))
    }
}

#[cfg(test)]
#[expect(dead_code, reason = "only the decoders of the types are used")]
mod tests {
    use serde::Deserialize;

    use super::*;

    #[derive(Deserialize)]
    #[serde(rename_all = "snake_case")]
    enum Command {
        #[serde(alias = "create", alias = "a")]
        Add {
            title: String,
        },
        #[serde(skip)]
        Internal,
        MarkDone(u64),
        #[serde(other)]
        Unknown,
    }

    #[derive(Deserialize)]
    struct Wrapped(Box<Command>);

    #[test]
    fn aliases_and_skipped_variants_have_no_index() {
        let expected: [&[&str]; 3] = [&["a", "add", "create"], &["mark_done"], &["unknown"]];
        assert_eq!(variants_of::<Command>(), expected);
        assert_eq!(variants_of::<Wrapped>(), expected);
    }

    #[test]
    fn other_types_have_no_variants() {
        assert!(variants_of::<(u64, Command)>().is_empty());
        assert!(variants_of::<serde_json::Value>().is_empty());
    }
}
