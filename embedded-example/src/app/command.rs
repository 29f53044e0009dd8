//! Commands of the table of settings, and their encoding in the log.

use core::fmt;

/// Maximum length of a key in bytes.
pub const MAX_KEY: usize = 24;
/// Maximum length of a value in bytes.
pub const MAX_VALUE: usize = 80;
/// Maximum length of an encoded command: one byte for the key's length and the delete flag, the key, and the value.
pub const MAX_COMMAND: usize = 1 + MAX_KEY + MAX_VALUE;

/// The name of a setting.
pub type Key = heapless::String<MAX_KEY>;
/// The value of a setting.
pub type Value = heapless::String<MAX_VALUE>;
/// An encoded command.
pub type Payload = heapless::Vec<u8, MAX_COMMAND>;

/// A change of the settings.
///
/// The lower bits of the first byte contain the length of the key; 0x80 is set if the key must be deleted. Then follow
/// the key and the value, which fills the remaining bytes.
///
/// ```
/// use raftbare_embedded::app::Command;
///
/// let put = Command::Put { key: "led", value: "on" };
/// let bytes = put.encode().expect("it is short enough");
/// assert_eq!(bytes, *b"\x03ledon");
/// assert_eq!(Command::decode(&bytes), Some(put));
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Command<'a> {
    /// Set a key to a value.
    Put {
        /// The name of the setting.
        key: &'a str,
        /// The new value.
        value: &'a str,
    },
    /// Remove a key.
    Delete {
        /// The name of the setting.
        key: &'a str,
    },
}

const DELETE: u8 = 0x80;

impl<'a> Command<'a> {
    /// Encodes the command. Returns `None` if the key or the value is too long.
    #[must_use]
    pub fn encode(&self) -> Option<Payload> {
        let (key, value, flag) = match self {
            Self::Put { key, value } => (*key, *value, 0),
            Self::Delete { key } => (*key, "", DELETE),
        };
        if key.len() > MAX_KEY || value.len() > MAX_VALUE {
            return None;
        }
        let mut bytes = Payload::new();
        let len = u8::try_from(key.len()).ok()?;
        bytes.push(len | flag).ok()?;
        bytes.extend_from_slice(key.as_bytes()).ok()?;
        bytes.extend_from_slice(value.as_bytes()).ok()?;
        Some(bytes)
    }

    /// Decodes a command. Returns `None` if the bytes are invalid.
    #[must_use]
    pub fn decode(bytes: &'a [u8]) -> Option<Self> {
        let (&first, rest) = bytes.split_first()?;
        let (key, value) = rest.split_at_checked(usize::from(first & !DELETE))?;
        let key = str::from_utf8(key).ok()?;
        let value = str::from_utf8(value).ok()?;
        if key.len() > MAX_KEY || value.len() > MAX_VALUE {
            return None;
        }
        match (first & DELETE, value) {
            (0, value) => Some(Self::Put { key, value }),
            (_, "") => Some(Self::Delete { key }),
            _ => None,
        }
    }
}

impl fmt::Display for Command<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Put { key, value } => write!(f, "put {key} {value}"),
            Self::Delete { key } => write!(f, "del {key}"),
        }
    }
}
