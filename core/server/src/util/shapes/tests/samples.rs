//! Tests which elements of a tuple get a sample (a made-up value), and how the elements are compared that cannot be traced
//! because an earlier element gets none.

use std::borrow::Cow;
use std::cell::Cell;
use std::path::PathBuf;

use serde::de::MapAccess;

use super::*;

thread_local!(static VALIDATIONS: Cell<usize> = const { Cell::new(0) });

fn validate<T>(value: T) -> T {
    VALIDATIONS.set(VALIDATIONS.get() + 1);
    value
}

fn validated<'de, D: Deserializer<'de>>(from: D) -> Result<String, D::Error> {
    String::deserialize(from).map(validate)
}

types! {
    #[derive(PartialEq, Eq, PartialOrd, Ord)]
    #[serde(try_from = "String")]
    struct Email;
    #[serde(from = "T")]
    struct Converted<T>(T);
    #[serde(transparent)]
    struct Transparent<T>(T);
    enum Variant<T> { Only(u8, T) }
}

impl TryFrom<String> for Email {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        validate(text).contains('@').then_some(Self).ok_or("no @")
    }
}

impl<T> From<T> for Converted<T> {
    fn from(value: T) -> Self {
        Self(validate(value))
    }
}

/// Defines a type that is its own visitor.
macro_rules! hand_written {
    ($name:ident, $request:ident($($argument:expr),*), $visit:item) => {
        struct $name;

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                from.$request($($argument,)* Self)
            }
        }

        #[allow(single_use_lifetimes, reason = "only some methods name it")]
        impl<'de> Visitor<'de> for $name {
            type Value = Self;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(stringify!($name))
            }

            $visit
        }
    };
}

macro_rules! assert_not_validated {
    ($($element:ty),*) => {$(
        Shapes::of::<($element, Role)>();
        assert_eq!(VALIDATIONS.get(), 0, stringify!($element));
    )*};
}

#[test]
fn a_conversion_gets_no_text() {
    assert_not_validated!(Email, Box<Email>, Newtype<Email>, Transparent<Email>);
    assert_not_validated!([Email; 2], Wrapper<Email>, Variant<Email>, Result<Email, u8>);
    assert_not_validated!(Option<Email>, Vec<Email>, BTreeMap<Email, u8>);
    assert_not_validated!(Converted<String>, Converted<char>, Converted<(u8, String)>);
    assert_not_validated!(Converted<Newtype<String>>, Converted<Result<String, u8>>);
    assert_not_validated!(Converted<Wrapper<Newtype<String>>>);
}

#[test]
fn a_function_around_a_derived_decoder_gets_no_text() {
    types! {
        struct InNewtype(#[serde(deserialize_with = "validated")] String);
        struct InField { #[serde(deserialize_with = "validated")] text: String }
        enum InVariant { Only(#[serde(deserialize_with = "validated")] String) }
        #[serde(remote = "Self")]
        struct Remote { text: String }
    }
    impl<'de> Deserialize<'de> for Remote {
        fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
            Self::deserialize(from).map(validate)
        }
    }
    assert_not_validated!(InNewtype, InField, InVariant, Remote);
}

#[test]
fn a_hand_written_visitor_gets_no_text() {
    hand_written! { Text, deserialize_str(),
        fn visit_str<E>(self, _: &str) -> Result<Self, E> {
            Ok(validate(self))
        }
    }
    hand_written! { Tuple, deserialize_tuple(2),
        fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<Self, A::Error> {
            elements.next_element::<String>()?.map(validate);
            elements.next_element::<u8>().map(|_| self)
        }
    }
    hand_written! { Map, deserialize_map(),
        fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Self, A::Error> {
            entries.next_key::<String>()?.map(validate);
            Ok(self)
        }
    }
    assert_not_validated!(Text, Tuple, Map);
}

#[test]
fn plain_text_hides_nothing() {
    assert_reaches!((String, char, Box<str>, Cow<'static, str>, PathBuf, T));
    assert_reaches!((Newtype<String>, Newtype<Box<Newtype<String>>>, T));
    assert_reaches!((Wrapper<String>, Variant<String>, Result<String, Email>, T));
    assert_reaches!(([String; 2], T), Converted<(String, T)>);
}

#[test]
fn an_element_that_needs_no_text_hides_nothing() {
    hand_written! { Uuid, deserialize_bytes(),
        fn visit_bytes<E>(self, bytes: &[u8]) -> Result<Self, E> {
            assert_eq!(bytes.len(), 16);
            Ok(self)
        }
    }
    hand_written! { Id, deserialize_newtype_struct("Id"),
        fn visit_newtype_struct<D: Deserializer<'de>>(self, from: D) -> Result<Self, D::Error> {
            u64::deserialize(from).map(|_| self)
        }
    }
    assert_reaches!((u64, Newtype<u64>, Transparent<u64>, Converted<u64>, Id, T));
    assert_reaches!((Uuid, Newtype<Uuid>, Transparent<Uuid>, String, T));
    assert_reaches!((Option<Email>, Vec<Email>, BTreeMap<Email, Email>, T));
}

#[test]
fn a_known_library_type_has_a_text_unless_the_application_wraps_it() {
    let sample_in =
        |wrapper| texts::sample_for(&format!("{wrapper}<chrono::naive::date::NaiveDate>"));
    assert_eq!(sample_in("alloc::boxed::Box"), Some("2000-01-01"));
    assert_eq!(sample_in("shop::Validated"), None);
}

#[test]
fn hidden_elements_can_be_named_and_regrouped() {
    types! { struct Flat { first: Email, middle: u8, second: i8 } }
    assert_eq!(
        changes::<(Email, Pair<u8, i8>), Pair<Email, Pair<u8, i8>>>(),
        ""
    );
    assert_eq!(changes::<Flat, Pair<(Email, u8), i8>>(), "");
}

#[test]
fn hidden_elements_pass_an_upgrade_from_0_1_8_and_a_rollback() {
    types! {
        // Hiding the second elements shifts the numbers, but keeps the total width.
        struct Order<Text, Count> {
            id: Wrapper<(Text, PhantomData<u8>)>,
            count: Count,
            discount: i8,
            recipient: Wrapper<(Text, Pair<u8, Role>)>,
        }
    }
    // That release traces an `Email` like a `String`.
    type Released = Order<String, u8>;
    assert_eq!(changes::<Released, Order<Email, u8>>(), "");
    assert_eq!(changes::<Released, Order<Email, f32>>(), "Order.count=f32");

    // It also gives the name of a hidden part no meaning.
    let record = serde_json::to_string(&Shapes::of::<Order<Email, u8>>()).unwrap();
    let record = serde_json::from_str(&record.replace('?', "Ordinary")).unwrap();
    assert!(changes::between(&record, &Shapes::of::<Released>(), "Root").is_empty());
}
