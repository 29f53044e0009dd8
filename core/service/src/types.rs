//! [`compare`]: finds the edits with which a type would misread the data of its earlier version. Servers and boards share it.
//!
//! postcard stores no names, so a part's position is its meaning. A name has *moved* if both versions have it, but at different
//! positions. `Add` stays where it is if a new name such as `AddV1` takes its position, so another part may then be called `Add`.
//! A number must keep its encoding.
//!
//! Every other difference is allowed. The rules are symmetric: if an edit is allowed, so is its rollback.

mod comparison;
mod layout;
mod slot;
mod table;

pub use self::comparison::{Edit, Pair, compare};
pub use self::slot::moved_variant;
pub use self::table::{Kind, Names, Types};
pub use crate::codec::format::read_sample;
