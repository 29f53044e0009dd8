//! Checks that a value survives its encoding. Only failures count: equal values can differ in their bytes, as with a `HashMap`.

use core::cell::Cell;

use postcard::de_flavors::Flavor;
use serde::Serialize;
use serde::de::DeserializeOwned;

pub use super::defect::Defect;
use super::skim::Skim;
use super::walk::Walk;

/// Checks that the encoding of a value would be complete. This allocates nothing.
pub fn check_encoding(value: &impl Serialize) -> Result<(), Defect> {
    value.serialize(Walk)
}

/// Checks that these bytes are exactly one `T`. This needs the memory for that value.
pub fn check_decoding<T: DeserializeOwned>(bytes: &[u8]) -> Result<(), Defect> {
    match postcard::take_from_bytes::<T>(bytes) {
        Ok((_, [])) => Ok(()),
        Ok(_) => Err(Defect::Undecodable),
        Err(error) => Err(Defect::of_decoder(&error)),
    }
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
