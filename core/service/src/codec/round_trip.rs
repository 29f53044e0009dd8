//! Checks that a value survives its encoding. Only failures count: equal values can differ in their bytes, as with a `HashMap`.

use core::cell::Cell;

use postcard::de_flavors::Flavor;
use serde::Serialize;
use serde::de::DeserializeOwned;

pub use super::defect::Defect;
use super::format::read_nested;
use super::skim::Skim;
use super::walk::Walk;

/// Checks that the encoding of a value would be complete. This allocates nothing.
pub fn check_encoding(value: &impl Serialize) -> Result<(), Defect> {
    value.serialize(Walk(drop))
}

/// Checks that the bytes of a value can be decoded. This needs the memory for a copy.
pub fn check_decoding<T: Serialize + DeserializeOwned>(
    value: &T,
    bytes: &[u8],
) -> Result<(), Defect> {
    match postcard::take_from_bytes::<T>(bytes) {
        Ok((copy, [])) => check_variants(variant_sum(value)?, &copy),
        Ok(_) => Err(Defect::Undecodable),
        Err(error) => Err(Defect::of_decoder(&error)),
    }
}

/// Checks that the bytes of a command cannot pass for another command. A node refuses the bytes that do not decode at all.
pub fn check_command<T: Serialize + DeserializeOwned>(
    command: &T,
    bytes: &[u8],
    max_depth: usize,
) -> Result<(), Defect> {
    match variant_sum(command)? {
        // No skipped variant precedes the index 0.
        0 => Ok(()),
        sum => read_nested::<T>(bytes, max_depth).map_or(Ok(()), |it| check_variants(sum, &it)),
    }
}

/// serde counts a skipped variant when it encodes, but not when it decodes. Each later variant then comes back with a higher
/// index. A sum shows that, whatever the order of a `HashMap` is.
fn check_variants(original_sum: u64, copy: &impl Serialize) -> Result<(), Defect> {
    match variant_sum(copy)? > original_sum {
        true => Err(Defect::ShiftedVariant),
        false => Ok(()),
    }
}

/// Like [`check_encoding`], and returns the sum of the indexes of all variants in the value.
fn variant_sum(value: &impl Serialize) -> Result<u64, Defect> {
    let sum = Cell::new(0_u64);
    let add = |index: u32| sum.set(sum.get().saturating_add(index.into()));
    value.serialize(Walk(add)).map(|()| sum.get())
}

/// How much of its input [`skim`] has checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub enum Coverage {
    /// All bytes were decoded.
    Whole,
    /// A type has rejected a value, perhaps only because it has missed the dropped elements.
    Partial,
}

/// Like [`check_decoding`] for a stream, but drops the elements of long collections as soon as they are decoded. The stream
/// must advance `offset`, and its `finalize` must fail if bytes are left.
pub fn skim<'a, T: DeserializeOwned, F: Flavor<'a>>(
    stream: F,
    offset: &Cell<u64>,
) -> Result<Coverage, Defect> {
    let mut from = postcard::Deserializer::from_flavor(stream);
    let decoded = T::deserialize(Skim::new(&mut from, offset));
    match decoded.and_then(|_| from.finalize()) {
        Ok(_) => Ok(Coverage::Whole),
        Err(postcard::Error::SerdeDeCustom) => Ok(Coverage::Partial),
        Err(error) => Err(Defect::of_decoder(&error)),
    }
}
