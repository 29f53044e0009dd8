//! [`CachedResponse`]: the bytes of a response, in a session.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::ops::Deref;

use serde::{Deserialize, Serialize, Serializer};

/// The longest response that needs no allocation. It is as long as possible while the type is no larger than a `Vec` on a board.
const MAX_SHORT: usize = 7;

/// Each node caches each response, and most responses are a few bytes. The encoding is that of a `Vec<u8>`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(from = "Vec<u8>")]
pub(in crate::state) enum CachedResponse {
    Short { len: u8, bytes: [u8; MAX_SHORT] },
    Long(Box<[u8]>),
}

impl CachedResponse {
    #[inline]
    pub(super) fn new(response: &[u8]) -> Self {
        let mut bytes = [0; MAX_SHORT];
        let Some(start) = bytes.get_mut(..response.len()) else {
            return Self::Long(response.into());
        };
        start.copy_from_slice(response);
        let len = response.len() as u8;
        Self::Short { len, bytes }
    }
}

impl From<Vec<u8>> for CachedResponse {
    fn from(response: Vec<u8>) -> Self {
        match response.len() {
            ..=MAX_SHORT => Self::new(&response),
            _ => Self::Long(response.into()),
        }
    }
}

impl Deref for CachedResponse {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        match self {
            Self::Short { len, bytes } => bytes.get(..usize::from(*len)).unwrap_or_default(),
            Self::Long(bytes) => bytes,
        }
    }
}

impl Serialize for CachedResponse {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(self)
    }
}
