//! [`Types`]: what the comparison needs to know of a type, however a runtime has traced and stored it.

/// How a value is encoded. Boards store the discriminants.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A value with nothing to compare, such as a string.
    Plain = 0,
    /// A type that could not be traced.
    Hidden = 1,
    /// `u8`.
    U8 = 2,
    /// `i8`.
    I8 = 3,
    /// The wider unsigned integers, which are all varints.
    Unsigned = 4,
    /// The wider signed integers.
    Signed = 5,
    /// `f32`.
    F32 = 6,
    /// `f64`.
    F64 = 7,
    /// A struct, a tuple or an array.
    Fields = 8,
    /// An enum.
    Enum = 9,
    /// A sequence or an option, whose part is the element.
    Sequence = 10,
    /// A map, whose parts are the key and the value.
    Map = 11,
}

impl Kind {
    pub(super) fn is_number(self) -> bool {
        (Self::U8 as u8..=Self::F64 as u8).contains(&(self as u8))
    }

    /// Returns whether a type of this kind consists of parts.
    #[must_use]
    pub fn is_compound(self) -> bool {
        self as u8 >= Self::Fields as u8
    }
}

/// A table of types, which refer to each other by index. A *part* is a field, a variant or an element. A newtype counts as its
/// content.
pub trait Types: Copy {
    /// What a part is called.
    type Names: Names;
    /// Where a value is within the outermost type, for a message.
    type Place: Clone;

    /// Returns a number above the index of each compound type.
    fn end(self) -> usize;

    /// Returns the kind of a type, and its number of parts. An unknown index stands for a [plain](Kind::Plain) value.
    fn shape(self, index: usize) -> (Kind, usize);

    /// Returns the names and the type of a part.
    fn part(self, index: usize, position: usize) -> (Self::Names, usize);

    /// Returns the place of a part, given the place of its type.
    fn place_of(self, index: usize, position: usize, place: &Self::Place) -> Self::Place;
}

/// The name of a part, with any aliases. An element of a tuple or a collection has none.
pub trait Names: Copy {
    /// Returns whether both parts have a name in common.
    fn shares(self, other: Self) -> bool;

    /// Returns whether this is `other` with a version, as `AddV1` is for `Add`.
    fn is_version_of(self, other: Self) -> bool;
}
