//! [`Record`]: the types of a firmware, as its board stores them. It consists of little-endian words of 32 bits.
//!
//! | Word | Bits, from the lowest on |
//! |---|---|
//! | the first | `VERSION` |
//! | the second | the index of the command's type (16), and that of the state's (16) |
//! | the third | the ID of the image, or 0 |
//! | a compound type | its [`Kind`] (4), its number of parts (12), the hash of its name (16) |
//! | each of its parts, after it | the index of its type (12), the version in its name (4), the hash of the rest of its name (16) |
//!
//! An index below 8 is the [`Kind`] of a type without parts. Any other is the position of a compound type's word, plus 5.
//! The hash of a name is the low half of its CRC, and 0 without a name. `AddV1` has the hash of `Add`.

use alloc::vec::Vec;

use raftbare_service::types::{Kind, Names, Pair, Types};

use crate::CRC;

/// The number of words before the first type.
pub(super) const HEAD: usize = 3;

/// The most words that a record has. Each lap of the store's ring copies them.
pub(super) const MAX_WORDS: usize = 500;

const KINDS: [Kind; 12] = [
    Kind::Plain,
    Kind::Hidden,
    Kind::U8,
    Kind::I8,
    Kind::Unsigned,
    Kind::Signed,
    Kind::F32,
    Kind::F64,
    Kind::Fields,
    Kind::Enum,
    Kind::Sequence,
    Kind::Map,
];

/// What an index exceeds the position of its word by.
const INDEX_OFFSET: usize = Kind::Fields as usize - HEAD;

/// Any bytes are a record. Without any, it has no types.
#[derive(Clone, Copy)]
pub(super) struct Record<'a>(pub(super) &'a [u8]);

/// The hash and the version of a name, in the high 20 bits of a word.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Name(u32);

/// The stored types. Their labels are those of the first two words.
#[derive(Clone, Copy)]
pub(super) enum Root {
    Command = 0,
    State = 1,
}

/// The positions of the two words whose labels name a place.
#[derive(Clone, Copy)]
pub(super) struct Place {
    /// The type, or the part that has a type without a name. No word has this position if the place is a [`Root`].
    pub(super) owner: usize,
    pub(super) part: usize,
    /// The kind of the type that has the part.
    within: Kind,
}

impl Name {
    const VERSION: u32 = 0xf << 12;

    pub(super) fn of(name: &str) -> Self {
        let (mut rest, mut number) = (name.as_bytes(), None);
        while let [before @ .., digit @ b'0'..=b'9'] = rest {
            // Neighboring versions only need to differ.
            number = Some(number.map_or(0, |sum: u32| sum * 2 % 15) + u32::from(digit - b'0'));
            rest = before;
        }
        let (stem, version) = match (rest, number) {
            ([stem @ .., b'_' | b'-', b'V' | b'v'] | [stem @ .., b'V' | b'v'], Some(number)) => {
                (stem, 1 + number % 15)
            }
            _ => (name.as_bytes(), 0),
        };
        Self(CRC.checksum(stem) << 16 | version << 12)
    }

    /// Returns the word of a part with this name.
    pub(super) fn part(self, index: usize) -> u32 {
        self.0 | index as u32
    }

    /// Returns the word of a compound type with this name.
    pub(super) fn compound(self, kind: Kind, parts: usize) -> u32 {
        self.0 & !Self::VERSION | (parts as u32) << 4 | kind as u32
    }
}

impl Names for Name {
    fn shares(self, other: Self) -> bool {
        self == other && self.0 != 0
    }

    fn is_version_of(self, other: Self) -> bool {
        self != other && self.0 & !Self::VERSION == other.0
    }
}

/// Returns the index of the compound type whose word has this position.
pub(super) fn index_at(position: usize) -> usize {
    position + INDEX_OFFSET
}

/// Returns the second word of a record.
pub(super) fn roots(command: usize, state: usize) -> u32 {
    command as u32 | (state as u32) << 16
}

/// Returns the record of an image whose types are unknown.
pub(super) fn without_types(image: u32) -> Vec<u8> {
    [0, 0, image].map(u32::to_le_bytes).as_flattened().to_vec()
}

/// Converts what release 0.1.13 has in each commit mark: the hash of each variant of the command, without versions.
pub(super) fn of_variants(hashes: &[u8]) -> Option<Vec<u8>> {
    let hashes = hashes.as_chunks::<2>().0;
    let command = Name(0).compound(Kind::Enum, hashes.len());
    let head = [0, roots(index_at(HEAD), Kind::Plain as usize), 0, command];
    let mut bytes = head.map(u32::to_le_bytes).as_flattened().to_vec();
    for &[low, high] in hashes {
        bytes.extend_from_slice(&[Kind::Plain as u8, 0, low, high]);
    }
    (!hashes.is_empty()).then_some(bytes)
}

impl Root {
    pub(super) fn pair(self, old: Record<'_>, new: Record<'_>) -> Pair<Place> {
        let index = |record: Record<'_>| usize::from((record.word(1) >> (16 * self as u32)) as u16);
        Pair {
            old: index(old),
            new: index(new),
            place: Place {
                owner: usize::MAX,
                part: self as usize,
                within: Kind::Plain,
            },
        }
    }
}

impl Place {
    /// Returns what stands between the two labels.
    pub(super) fn separator(self) -> &'static str {
        match self.within {
            Kind::Plain => "",
            Kind::Enum => "::",
            _ => ".",
        }
    }
}

impl Record<'_> {
    pub(super) fn version(self) -> u32 {
        self.word(0)
    }

    pub(super) fn image(self) -> u32 {
        self.word(2)
    }

    #[inline(never)]
    fn word(self, position: usize) -> u32 {
        let word = self.0.as_chunks().0.get(position);
        word.map_or(0, |&word| u32::from_le_bytes(word))
    }
}

impl Types for Record<'_> {
    type Names = Name;
    type Place = Place;

    fn end(self) -> usize {
        index_at(self.0.len() / 4)
    }

    fn shape(self, index: usize) -> (Kind, usize) {
        let word = match index < index_at(HEAD) {
            true => index,
            false => self.word(index - INDEX_OFFSET) as usize,
        };
        let kind = KINDS.get(word & 0xf).copied();
        (kind.unwrap_or(Kind::Hidden), word >> 4 & 0xfff)
    }

    fn part(self, index: usize, position: usize) -> (Name, usize) {
        let word = self.word(index - INDEX_OFFSET + 1 + position);
        (Name(word & !0xfff), word as usize & 0xfff)
    }

    fn place_of(self, index: usize, position: usize, place: &Place) -> Place {
        let (owner, part) = (index - INDEX_OFFSET, index - INDEX_OFFSET + 1 + position);
        let has_name = |position| self.word(position) >> 16 != 0;
        match has_name(part) {
            true => Place {
                owner: if has_name(owner) { owner } else { place.part },
                part,
                within: self.shape(index).0,
            },
            false => *place,
        }
    }
}
