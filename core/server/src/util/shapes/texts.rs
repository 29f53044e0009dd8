//! To reach an element of a tuple, the probe must make up values for the elements before it. This module decides, by type
//! names, where a made-up text is harmless. No such text may reach the application's validation code: it may log the text,
//! store it, or panic while it holds a lock.
//!
//! Rust does not promise the form of a type name. An unfamiliar name counts as a type of the application. At worst, the later
//! elements of that tuple then go unchecked.

use std::any::type_name;
use std::collections::BTreeSet;

/// Returns a valid text for this type, unless the application's code might parse that text.
pub(super) fn sample_for(type_name: &str) -> Option<&'static str> {
    match paths_outside_std(type_name).next() {
        None | Some("rust_decimal::decimal::Decimal") => Some("1"),
        Some("chrono::datetime::DateTime") => Some("2000-01-01T00:00:00Z"),
        Some("chrono::naive::datetime::NaiveDateTime") => Some("2000-01-01T00:00:00"),
        Some("chrono::naive::date::NaiveDate") => Some("2000-01-01"),
        Some("chrono::naive::time::NaiveTime") => Some("00:00:00"),
        Some("url::Url") => Some("https://example.com"),
        Some(_) => None,
    }
}

/// Returns whether visitor `V` is neither serde's own, nor part of a derived `Deserialize`.
pub(super) fn is_hand_written<V>() -> bool {
    let visitor = type_name::<V>();
    // The derive macro puts its `impl` into a `const _`.
    let is_derived = visitor.contains("::_::<impl serde") && visitor.contains("::__Visitor");
    !is_derived && !matches!(crate_of(visitor), Some("serde" | "serde_core"))
}

/// Returns whether it takes more than a standard wrapper, such as `Box`, to turn a `T` into the type `target`.
///
/// To a deserializer, `#[serde(transparent)]` looks exactly like `try_from`, so both count.
pub(super) fn needs_conversion<T>(target: &str) -> bool {
    let paths = |name| BTreeSet::from_iter(paths_outside_std(name));
    type_name::<T>() != target && paths(type_name::<T>()) != paths(target)
}

/// Yields `shop::User` for `alloc::boxed::Box<(u8, shop::User)>`.
fn paths_outside_std(type_name: &str) -> impl Iterator<Item = &str> {
    let words = type_name.split(['<', '>', '(', ')', '[', ']', ',', ';', '&', ' ']);
    words.filter(|word| !matches!(crate_of(word), None | Some("core" | "alloc" | "std")))
}

fn crate_of(path: &str) -> Option<&str> {
    path.split_once(':').map(|(name, _)| name)
}
