//! Commands of the console.

use core::fmt;

use crate::app::{Key, MAX_KEY, MAX_VALUE, Value};
use crate::link::MAX_ADDRESS;

/// Maximum length of an input line in bytes.
pub const MAX_LINE: usize = 128;

pub use crate::options::MAX_VOTERS;

/// All commands, in one line.
pub const HELP: &str = "put KEY VALUE | get KEY | del KEY | status | peers | add NODE | remove NODE | snapshot | \
                        unseal yes | format [yes] [NODE...] | echo on|off | help";

/// A command.
#[derive(Debug, Clone, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub enum Request {
    /// Set a key.
    Put {
        /// The name of the setting.
        key: Key,
        /// The new value: the rest of the line.
        value: Value,
    },
    /// Read a key, linearizably.
    Get(Key),
    /// Remove a key.
    Delete(Key),
    /// Show the status of this node.
    Status,
    /// List the other nodes.
    Peers,
    /// Make a node a voter.
    Add(u8),
    /// Remove a voter.
    Remove(u8),
    /// Take a snapshot now.
    Snapshot,
    /// Create an empty store.
    Format {
        /// Whether to overwrite an existing store.
        is_certain: bool,
        /// The voters with which to bootstrap a cluster afterwards. Empty if this node joins a cluster.
        voters: heapless::Vec<u8, MAX_VOTERS>,
    },
    /// Turn the echo of input on or off.
    Echo(bool),
    /// List all commands.
    Help,
    /// Let a node that keeps a last copy take part again.
    Unseal,
}

/// Why a line is not a valid request. The text says what to type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Usage {
    /// The first word is not a command.
    NoSuchCommand,
    /// There are too few words, or too many. Contains the correct form.
    Arguments(&'static str),
    /// The key is in quotation marks, and has a space in it.
    QuotedKey,
    /// The key is too long.
    KeyTooLong,
    /// The value is too long.
    ValueTooLong,
    /// A node ID is not a number, or is out of range.
    NoNode,
    /// The initial cluster has too many voters.
    TooManyVoters,
    /// The line is too long.
    LineTooLong,
    /// The line is not UTF-8.
    NoText,
}

impl Request {
    /// Parses a line.
    ///
    /// ```
    /// use raftbare_embedded::console::{Request, Usage};
    ///
    /// assert_eq!(Request::parse("status"), Ok(Request::Status));
    /// assert_eq!(Request::parse("add 4"), Ok(Request::Add(4)));
    /// assert_eq!(Request::parse("add"), Err(Usage::Arguments("add NODE")));
    /// ```
    pub fn parse(line: &str) -> Result<Self, Usage> {
        let line = line.trim();
        let (word, rest) = line.split_once(' ').unwrap_or((line, ""));
        let rest = rest.trim();
        match word {
            "put" => {
                let (key, value) = rest
                    .split_once(' ')
                    .ok_or(Usage::Arguments("put KEY VALUE"))?;
                let value = Value::try_from(value.trim()).map_err(|_| Usage::ValueTooLong)?;
                if is_unclosed_quote(key) {
                    return Err(Usage::QuotedKey);
                }
                let key = parse_key(key, "put KEY VALUE")?;
                Ok(Self::Put { key, value })
            }
            "get" => parse_key(rest, "get KEY").map(Self::Get),
            "del" => parse_key(rest, "del KEY").map(Self::Delete),
            "status" => without_arguments(rest, "status", Self::Status),
            "peers" => without_arguments(rest, "peers", Self::Peers),
            "add" => parse_node_id(rest, "add NODE").map(Self::Add),
            "remove" => parse_node_id(rest, "remove NODE").map(Self::Remove),
            "snapshot" => without_arguments(rest, "snapshot", Self::Snapshot),
            "unseal" if rest == "yes" => Ok(Self::Unseal),
            "unseal" => Err(Usage::Arguments("unseal yes")),
            "format" => parse_format(rest),
            "echo" => match rest {
                "on" => Ok(Self::Echo(true)),
                "off" => Ok(Self::Echo(false)),
                _ => Err(Usage::Arguments("echo on, or echo off")),
            },
            "help" => without_arguments(rest, "help", Self::Help),
            _ => Err(Usage::NoSuchCommand),
        }
    }
}

fn without_arguments(rest: &str, usage: &'static str, request: Request) -> Result<Request, Usage> {
    match rest {
        "" => Ok(request),
        _ => Err(Usage::Arguments(usage)),
    }
}

fn parse_key(word: &str, usage: &'static str) -> Result<Key, Usage> {
    if word.is_empty() || word.contains(' ') {
        return Err(Usage::Arguments(usage));
    }
    Key::try_from(word).map_err(|_| Usage::KeyTooLong)
}

/// Returns whether `word` opens a quotation that it does not close.
fn is_unclosed_quote(word: &str) -> bool {
    const OPENING: [char; 6] = ['"', '\'', '“', '„', '‘', '«'];
    const CLOSING: [char; 6] = ['"', '\'', '”', '“', '’', '»'];
    let rest = word.strip_prefix(OPENING);
    rest.is_some_and(|rest| !rest.ends_with(CLOSING))
}

pub(crate) fn parse_node_id(word: &str, usage: &'static str) -> Result<u8, Usage> {
    if word.is_empty() || word.contains(' ') {
        return Err(Usage::Arguments(usage));
    }
    let id = word.parse().ok();
    id.filter(|id| (1..=MAX_ADDRESS).contains(id))
        .ok_or(Usage::NoNode)
}

fn parse_format(rest: &str) -> Result<Request, Usage> {
    let mut words = rest.split_whitespace().peekable();
    let is_certain = words.next_if_eq(&"yes").is_some();
    let mut voters = heapless::Vec::new();
    for word in words {
        let id = parse_node_id(word, "format [yes] [NODE...]")?;
        voters.push(id).map_err(|_| Usage::TooManyVoters)?;
    }
    Ok(Request::Format { is_certain, voters })
}

impl fmt::Display for Usage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoSuchCommand => write!(f, "no such command; there are: {HELP}"),
            Self::Arguments(usage) => write!(f, "type: {usage}"),
            Self::QuotedKey => f.write_str("a key has no spaces and needs no quotation marks"),
            Self::KeyTooLong => write!(f, "a key has at most {MAX_KEY} bytes"),
            Self::ValueTooLong => write!(f, "a value has at most {MAX_VALUE} bytes"),
            Self::NoNode => write!(f, "a node ID must be from 1 to {MAX_ADDRESS}"),
            Self::TooManyVoters => write!(f, "start with at most {MAX_VOTERS}, `add` the rest"),
            Self::LineTooLong => write!(f, "the line is too long: at most {MAX_LINE} bytes"),
            Self::NoText => f.write_str(
                "the line is not UTF-8 text: check the speed of the port, or the encoding of the file",
            ),
        }
    }
}
