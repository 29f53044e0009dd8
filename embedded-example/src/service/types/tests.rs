#![expect(dead_code, reason = "only the decoders of the types are used")]

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use core::marker::PhantomData;
use core::num::NonZero;
use core::ops::Range;
use core::time::Duration;

use serde::Deserialize;
use serde::de::DeserializeOwned;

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

fn trace<T: DeserializeOwned>(may_make_up: bool) -> Traced {
    let decoders = [Decoder::of::<T>(), Decoder::of::<bool>()];
    Traced::new((7, 99), decoders, may_make_up, &|| ())
}

fn place(old: &[u8], new: &Traced) -> &'static str {
    let place = first_edit(Record(old), Record(&new.to_bytes()), Root::Command);
    match place.map(|place| refusal(new, place)) {
        Some(Stop::Reordered(place)) => place,
        _ => "",
    }
}

/// Returns the place of the first edit, after checking that a rollback has the same verdict.
fn edit<Old: DeserializeOwned, New: DeserializeOwned>() -> &'static str {
    let (old, new) = (trace::<Old>(true), trace::<New>(true));
    let found = place(&old.to_bytes(), &new);
    assert_eq!(place(&new.to_bytes(), &old).is_empty(), found.is_empty());
    found
}

/// Asserts that an inserted variant of `T` is found within each type.
macro_rules! assert_reaches {
    ($($outer:ty),*) => {$({
        type Outer<T> = $outer;
        assert_eq!(edit::<Outer<Role>, Outer<Role>>(), "");
        assert_eq!(edit::<Outer<Role>, Outer<Inserted>>(), "Inserted::Admin", stringify!($outer));
    })*};
}

#[test]
fn the_record_is_a_stored_format() {
    types! { enum Count { Add(u8), AddV1(Option<i32>) } }
    let [.., low, high] = CRC_OF_COUNT.to_be_bytes();
    #[rustfmt::skip]
    let expected = [
        7, 0, 0, 0,
        10, 0, 0, 0,
        99, 0, 0, 0,
        0x1a, 0, 0, 0, 5, 0, 0, 0,
        0x29, 0, high, low, 2, 0, 7, 53, 8, 0x20, 7, 53,
    ];
    assert_eq!(trace::<Count>(true).to_bytes(), expected);
}

const CRC_OF_COUNT: u32 = crate::CRC.checksum(b"Count");

#[test]
fn the_variants_of_the_last_release_are_compared() {
    types! {
        enum Same { AddV1(u8), Beep, Add(i8), More }
        enum Swapped { Beep, Add }
    }
    let released = record::of_variants(&[7, 53, 191, 168, 7, 53]).unwrap();
    assert_eq!(place(&released, &trace::<Same>(true)), "");
    assert_eq!(place(&released, &trace::<Swapped>(true)), "Swapped::Add");
}

#[test]
fn tuples_collections_and_variants_are_traced() {
    types! {
        enum Tuples<T> { First(u8, u8), Second(u8, T) }
        enum Structs<T> { First { value: u8 }, Second { value: T } }
        enum Single { Only }
    }
    assert_reaches!(Vec<Option<T>>, [T; 3], Result<u8, T>, Tuples<T>, Structs<T>);
    assert_reaches!(BTreeMap<String, T>, Pair<Wrapper<u8>, Wrapper<Newtype<T>>>);
    assert_reaches!((NonZero<u8>, Duration, char, String, Vec<u8>, [f32; 32], T));
    assert_reaches!((Single, T), Pair<Vec<Vec<String>>, Vec<Vec<T>>>);
}

#[test]
fn a_board_without_notes_makes_up_no_value() {
    types! {
        #[serde(from = "u8")]
        struct Picky;
    }
    impl From<u8> for Picky {
        fn from(number: u8) -> Self {
            panic!("{number} is made up")
        }
    }
    let old = trace::<Pair<(Picky, u8), Role>>(false).to_bytes();
    let new = trace::<Pair<(Picky, u8), Inserted>>(false);
    assert_eq!(place(&old, &new), "Inserted::Admin");
}

#[test]
fn a_recursive_or_huge_type_hides_nothing_beside_it() {
    types! {
        enum Tree<T> { Both(Box<Self>, Box<Self>), Many { all: Vec<Self> }, Leaf(T) }
        struct Cycle { next: Option<Box<Self>> }
        struct Lists(Vec<Self>);
    }
    assert_reaches!(Tree<T>, Pair<Cycle, T>, Pair<Lists, T>, Pair<[[u8; 32]; 32], T>);
    assert!(trace::<[[[u8; 32]; 32]; 32]>(true).to_bytes().len() < 2_000);
}

#[test]
fn numbers_must_keep_their_encoding() {
    types! {
        enum Unsigned { Leave { ticket: (u8, u16) } }
        enum Signed { Leave { ticket: (u8, i16) } }
    }
    assert_eq!(edit::<(u16, u32, i16), (u128, usize, i64)>(), "");
    assert_eq!(edit::<u8, u16>(), "Command");
    assert_eq!(edit::<f32, Wrapper<f64>>(), "Wrapper.second");
    assert_eq!(edit::<Unsigned, Signed>(), "Leave.ticket");
}

#[test]
fn a_moved_or_inserted_field_is_found() {
    types! {
        struct Swapped { second: u8, first: u8 }
        struct Longer { first: u8, middle: u8, second: u8 }
        struct Aliased { #[serde(alias = "third")] second: u8, first: u8 }
    }
    assert_eq!(edit::<Pair<u8, u8>, Swapped>(), "Swapped.first");
    assert_eq!(edit::<Pair<u8, u8>, Longer>(), "Longer.second");
    assert_eq!(edit::<Pair<u8, u8>, Aliased>(), "Aliased.first");
}

#[test]
fn a_part_can_get_a_version_in_its_name_and_pass_its_name_on() {
    types! {
        #[serde(rename_all = "snake_case")]
        enum Old { Add(Role), Delete }
        #[serde(rename_all = "snake_case")]
        enum New<T> { AddV1(T), Delete, Add(i32) }
        #[serde(rename_all = "snake_case")]
        enum Later { AddV1(Role), Delete, AddV12(i32), Add(f32) }
        enum Versions { AddV1, AddV2 }
        enum Swapped { AddV2, AddV1 }
    }
    assert_eq!(edit::<Old, New<Role>>(), "");
    assert_eq!(edit::<New<Role>, Later>(), "");
    assert_eq!(edit::<Old, New<Inserted>>(), "Inserted::Admin");
    assert_eq!(edit::<Versions, Swapped>(), "Swapped::AddV1");
}

#[test]
fn renaming_appending_and_regrouping_pass() {
    types! {
        enum Appended { Owner, Member, Guest(i8) }
        enum Aliased { #[serde(alias = "A", alias = "Z")] Admin, Member, #[serde(other)] Unknown }
        struct Renamed { #[serde(skip)] cache: f32, #[serde(alias = "a", alias = "z")] one: u8, second: i8 }
        struct Flat { first: u8, middle: i8, second: f32 }
        struct Group { first: u8, middle: i8 }
        struct Bounds { start: u8, end: u8, second: f32 }
        struct Marked { marker: PhantomData<u8>, first: u8, second: i8 }
    }
    type Plain = Pair<u8, i8>;
    assert_eq!(edit::<Role, Appended>(), "");
    assert_eq!(edit::<Role, Aliased>(), "");
    assert_eq!(edit::<Plain, Renamed>(), "");
    assert_eq!(edit::<Plain, Wrapper<Newtype<Plain>>>(), "");
    assert_eq!(edit::<Plain, (Wrapper<u8>, Box<i8>)>(), "");
    assert_eq!(edit::<Plain, Marked>(), "");
    assert_eq!(edit::<Flat, Pair<Group, f32>>(), "");
    assert_eq!(edit::<Flat, Pair<Plain, f32>>(), "");
    assert_eq!(edit::<Flat, Pair<u8, Pair<i8, f32>>>(), "");
    assert_eq!(edit::<Pair<Plain, f32>, Pair<u8, Pair<i8, f32>>>(), "");
    assert_eq!(edit::<Bounds, Pair<Range<u8>, f32>>(), "");
    assert_eq!(edit::<Vec<Plain>, BTreeMap<u8, i8>>(), "");
    assert_eq!(edit::<Option<u32>, BTreeSet<u64>>(), "");
}
