#![expect(dead_code, reason = "only the decoders of the types are used")]

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::CString;
use std::fmt;
use std::marker::PhantomData;
use std::net::SocketAddr;
use std::num::NonZero;
use std::ops::Range;
use std::time::{Duration, SystemTime};

use serde::de::{Deserializer, Error as _, SeqAccess, Visitor};

use super::*;

macro_rules! types {
    ($($item:item)*) => { $(#[derive(Deserialize)] $item)* };
}

types! {
    enum Role { Admin, Member }
    enum Inserted { Guest, Admin, Member }
    struct Newtype<T>(T);
    struct Wrapper<T> { second: T }
    struct Pair<A, B> { first: A, second: B }
}

/// Returns the names of the changes, after checking that a rollback has as many.
fn changes<Old: DeserializeOwned, New: DeserializeOwned>() -> String {
    let old = Shapes::of::<Old>();
    let new = Shapes::of::<New>();
    let found = changes::between(&old, &new, "Root");
    assert_eq!(changes::between(&new, &old, "Root").len(), found.len());
    Vec::from_iter(found.into_iter().map(|change| change.name)).join("+")
}

/// Asserts that an inserted variant of `T` is found within each type.
macro_rules! assert_reaches {
    ($($outer:ty),*) => {$({
        type Outer<T> = $outer;
        assert_eq!(changes::<Outer<Role>, Outer<Role>>(), "");
        assert_eq!(changes::<Outer<Role>, Outer<Inserted>>(), "Inserted=Guest,Admin,Member", stringify!($outer));
    })*};
}

// Declared after the macros, which it uses.
mod samples;

/// Panics at each error.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Picky;

impl<'de> Deserialize<'de> for Picky {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        String::deserialize(from).unwrap();
        Ok(Self)
    }
}

#[test]
fn aliases_and_skipped_variants_have_no_index() {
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
    let expected: [&[&str]; 3] = [&["a", "add", "create"], &["mark_done"], &["unknown"]];
    assert_eq!(variants_of::<Command>(), expected);
    assert_eq!(variants_of::<Newtype<Box<Command>>>(), expected);
}

#[test]
fn other_types_have_no_variants() {
    assert!(variants_of::<(u64, Role)>().is_empty());
    assert!(variants_of::<Wrapper<Role>>().is_empty());
    assert!(variants_of::<serde_json::Value>().is_empty());
}

#[test]
fn tuples_collections_and_variants_are_traced() {
    types! {
        enum Tuples<T> { First(u8, u8), Second(u8, T) }
        enum Structs<T> { First { value: u8 }, Second { value: T } }
    }
    assert_reaches!(Vec<Option<T>>, [T; 3], Result<u8, T>, Tuples<T>, Structs<T>);
    assert_reaches!(Pair<Wrapper<u8>, Wrapper<Newtype<T>>>);
    assert_reaches!((NonZero<u8>, SystemTime, SocketAddr, CString, Vec<u8>, (), T));
}

#[test]
fn what_cannot_be_traced_hides_only_the_rest_of_a_tuple() {
    assert_reaches!(Pair<Picky, T>, BTreeMap<Picky, T>, (T, Picky));
    assert_reaches!(Pair<serde_json::Value, T>, Pair<Duration, T>);
    assert_eq!(changes::<(Picky, u32), (Picky, i32)>(), "");
}

#[test]
fn tracing_a_recursive_type_terminates() {
    types! {
        enum Tree<T> { Both(Box<Self>, Box<Self>), Many { all: Vec<Self> }, Leaf(T) }
        struct Endless(Box<Self>);
        struct Cycle { next: Box<Self> }
        #[serde(transparent)]
        struct Lists(Vec<(Self, Self)>);
    }
    assert_reaches!(Tree<T>, Pair<Endless, T>, Pair<Cycle, T>, (Lists, T));
    assert_eq!(changes::<Cycle, u8>(), "");
}

#[test]
fn a_recursive_decoder_that_ignores_errors_ends() {
    struct Lenient;
    impl<'de> Deserialize<'de> for Lenient {
        fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
            from.deserialize_tuple(3, Self)
        }
    }
    impl<'de> Visitor<'de> for Lenient {
        type Value = Self;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a tuple")
        }

        fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<Self, A::Error> {
            while !matches!(elements.next_element::<Self>(), Ok(None)) {}
            Err(A::Error::custom("no valid element"))
        }
    }
    assert_reaches!(Pair<Lenient, T>);
}

#[test]
fn numbers_must_keep_their_encoding() {
    assert_eq!(changes::<(u16, u32, i16), (u128, usize, i64)>(), "");
    assert_eq!(
        changes::<(u8, u8, u32, u32, f32), (u16, i8, i32, i32, f64)>(),
        "Root.0=u16+Root.1=i8+Root.2=i32+Root.3=i32+Root.4=f64"
    );
    assert_eq!(changes::<u32, Wrapper<i32>>(), "Wrapper.second=i32");
    assert_eq!(
        changes::<BTreeMap<u32, u32>, BTreeMap<i32, f32>>(),
        "Root.key=i32+Root=f32"
    );
}

#[test]
fn a_moved_field_is_one_change() {
    types! { struct Swapped { second: i32, first: u32 } }
    assert_eq!(changes::<Pair<u32, i32>, Swapped>(), "Swapped=second,first");
    assert_eq!(
        changes::<Pair<u32, i32>, Wrapper<Swapped>>(),
        "Swapped=second,first"
    );
    assert_eq!(
        changes::<Vec<Wrapper<u8>>, Vec<Pair<u8, u8>>>(),
        "Pair=first,second"
    );
}

#[test]
fn a_reused_name_hides_no_change_in_the_renamed_part() {
    types! {
        enum Old { Add(u32, Role) }
        enum New<T> { OldAdd(u32, T), Add(i32) }
        struct Shifted { second: i32, third: f32 }
    }
    assert_eq!(changes::<Old, New<Role>>(), "OldAdd,Add");
    assert_eq!(
        changes::<Old, New<Inserted>>(),
        "OldAdd,Add+Inserted=Guest,Admin,Member"
    );
    assert_eq!(
        changes::<Pair<u32, u8>, Shifted>(),
        "Shifted=second,third+Shifted.second=i32+Shifted.third=f32"
    );
}

#[test]
fn a_part_can_get_a_version_in_its_name_and_pass_its_name_on() {
    types! {
        enum Old { Add(Role), Delete }
        enum New<T> { AddV1(T), Delete, Add(i32) }
        #[serde(rename_all = "snake_case")]
        enum Later { AddV1(Role), Delete, AddV12(i32), Add(f32) }
        enum Shifted { AddV2(Role), Add(Role), Delete }
        struct Addresses { ip: u8, ipv6: u8 }
        struct Swapped { ipv6: u8, ip: u8 }
    }
    assert_eq!(changes::<Old, New<Role>>(), "");
    assert_eq!(changes::<New<Role>, Later>(), "");
    assert_eq!(changes::<Old, Later>(), "");
    assert_eq!(
        changes::<Old, New<Inserted>>(),
        "Inserted=Guest,Admin,Member"
    );
    assert_eq!(changes::<Old, Shifted>(), "AddV2,Add,Delete");
    assert_eq!(changes::<Addresses, Swapped>(), "Swapped=ipv6,ip");
}

#[test]
fn renaming_and_appending_pass() {
    types! {
        #[serde(rename_all = "UPPERCASE")]
        enum Appended { Owner, Member, Guest(i8) }
        #[serde(deny_unknown_fields)]
        struct Renamed { #[serde(skip)] cache: f32, #[serde(alias = "a", alias = "z")] one: u8, second: i8 }
        enum WithAlias { #[serde(alias = "Member")] Admin }
    }
    assert_eq!(changes::<Role, Appended>(), "");
    assert_eq!(changes::<Role, WithAlias>(), "");
    assert_eq!(changes::<Pair<u8, i8>, Renamed>(), "");
    assert_eq!(changes::<Pair<u8, u8>, Renamed>(), "Renamed.second=i8");
}

#[test]
fn other_types_with_the_same_encoding_pass() {
    types! {
        struct Flat { first: u8, middle: i8, second: f32 }
        struct Bounds { start: u8, end: u8, second: f32 }
        struct Marked { marker: PhantomData<u8>, first: u8, second: i8 }
    }
    type Plain = Pair<u8, i8>;
    assert_eq!(changes::<Plain, Wrapper<Newtype<Plain>>>(), "");
    assert_eq!(changes::<Plain, (Wrapper<u8>, Box<i8>)>(), "");
    assert_eq!(changes::<Plain, Marked>(), "");
    assert_eq!(changes::<Flat, Pair<Plain, f32>>(), "");
    assert_eq!(changes::<Pair<Plain, f32>, Pair<u8, Pair<i8, f32>>>(), "");
    assert_eq!(changes::<Vec<Plain>, BTreeMap<u8, i8>>(), "");
    assert_eq!(changes::<Option<u32>, BTreeSet<u64>>(), "");
    assert_eq!(changes::<Flat, Pair<u8, Pair<i8, f32>>>(), "");
    assert_eq!(changes::<Bounds, Pair<Range<u8>, f32>>(), "");
    // `CString` requests bytes, as `serde_bytes` does.
    assert_eq!(changes::<Vec<u8>, CString>(), "");
}
