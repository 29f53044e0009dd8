//! [`Backup`]: a file with the state.
//!
//! | Bytes | Content |
//! |---|---|
//! | 16 | `raftbare backup` and the format, which is 1 |
//! | 3 × 8 | index and term of the last entry in the state, and the length of the state, little-endian |
//! | … | the state, in the form of a snapshot |
//! | 4 | the CRC-32 of all before it, little-endian |

use std::io;
use std::path::{Path, PathBuf};

use raftbare::{LogIndex, LogPosition, Term};
use raftbare_service::FormatError;
use tokio::sync::oneshot;
use tracing::info;

use crate::internal::checksum::{Hasher, checksum};
use crate::internal::replace::replace;

const MAGIC: &[u8; 15] = b"raftbare backup";
const FORMAT: u8 = 1;
const HEADER: usize = 40;
const CHECKSUM: usize = 4;

/// A backup that was asked for.
#[derive(Debug)]
pub(crate) struct Backup {
    pub(crate) file: PathBuf,
    pub(crate) sender: oneshot::Sender<io::Result<()>>,
}

impl Backup {
    /// Writes the file. `end` is the position of the last entry in the state.
    pub(crate) fn finish(self, end: LogPosition, state: Result<Vec<u8>, FormatError>) {
        let state = state.map_err(io::Error::other);
        let result = state.and_then(|state| write(&self.file, end, &state));
        if result.is_ok() {
            info!(file = %self.file.display(), position = %end, "has written a backup");
        }
        let _ = self.sender.send(result);
    }
}

fn write(path: &Path, end: LogPosition, state: &[u8]) -> io::Result<()> {
    let mut header = Vec::with_capacity(HEADER);
    header.extend_from_slice(MAGIC);
    header.push(FORMAT);
    for number in [end.index.get(), end.term.get(), state.len() as u64] {
        header.extend_from_slice(&number.to_le_bytes());
    }
    let mut digest = Hasher::new();
    digest.update(&header);
    digest.update(state);
    let checksum = digest.finalize().to_le_bytes();

    replace(path, &[&header, state, &checksum])
}

/// Checks a backup, and returns the position of the last entry in the state, and the state.
pub(crate) fn read(bytes: &[u8]) -> Result<(LogPosition, &[u8]), &'static str> {
    const DAMAGED: &str = "it is damaged or not complete: take another backup";
    let format = bytes.strip_prefix(MAGIC).ok_or("it is not a backup")?;
    if format.first().is_some_and(|it| *it != FORMAT) {
        return Err("a newer version of this program has written it: use that version");
    }
    let (content, expected) = bytes.split_last_chunk::<CHECKSUM>().ok_or(DAMAGED)?;
    let (header, state) = content.split_at_checked(HEADER).ok_or(DAMAGED)?;
    let (numbers, _) = header.split_at(MAGIC.len() + 1).1.as_chunks::<8>();
    let &[index, term, len] = numbers else {
        return Err(DAMAGED);
    };
    let is_whole = u64::from_le_bytes(len) == state.len() as u64;
    if !is_whole || checksum(content) != u32::from_le_bytes(*expected) {
        return Err(DAMAGED);
    }
    let index = LogIndex::new(u64::from_le_bytes(index));
    let term = Term::new(u64::from_le_bytes(term));
    Ok((LogPosition { term, index }, state))
}
