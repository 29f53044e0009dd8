//! The file format of a backup of an in-memory state.
//!
//! | Bytes | Content |
//! |---|---|
//! | 16 | `raftbare backup` and the format: 1, or 2 for a service with a name |
//! | 3 × 8 | index and term of the last entry in the state, and the length of the state, little-endian |
//! | … | the state, in the form of a snapshot, which has the version that it needs |
//! | … | in format 2, the name of the service |
//! | 4 | the CRC-32 of all preceding bytes, little-endian |

use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::path::Path;

use raftbare::{LogIndex, LogPosition, Term};
use raftbare_service::engine::version_in_snapshot;
use tracing::{info, warn};

use crate::storage::atomic_file::replace_with;
use crate::storage::spool::Spool;
use crate::util::checksum::{Hasher, checksum};
use crate::{Stop, StopKind};

pub(crate) const MAGIC: &[u8; 15] = b"raftbare backup";
const UNNAMED: u8 = 1;
const NAMED: u8 = 2;
const HEADER: usize = 40;
const CHECKSUM: usize = 4;

/// Writes a backup atomically. `end` is the position of the last entry in the state.
pub(crate) fn write(path: &Path, end: LogPosition, state: &Spool, service: &str) -> io::Result<()> {
    let (header, trailer) = framing(end, state, service);
    let needs_version = version_of(state)?;
    replace_with(path, |file| {
        file.write_all(&header)?;
        state.copy_to(file)?;
        file.write_all(&trailer)
    })?;
    info!(file = %path.display(), position = %end, needs_version, "wrote a backup");
    Ok(())
}

/// Returns the log index in the header of a backup, or `None` for any other file.
pub(crate) fn index_of(path: &Path) -> Option<u64> {
    let mut header = [0; MAGIC.len() + 1 + 8];
    File::open(path).ok()?.read_exact(&mut header).ok()?;
    let index = header.strip_prefix(MAGIC)?.last_chunk()?;
    Some(u64::from_le_bytes(*index))
}

/// Gives the backup with this log index the second name `PATH.index-INDEX`, so that it outlives its replacement.
pub(crate) fn keep(path: &Path, index: u64) -> io::Result<()> {
    let kept = path.with_added_extension(format!("index-{index}"));
    // Not every file system has hard links.
    if !kept.try_exists()? && fs::hard_link(path, &kept).is_err() {
        replace_with(&kept, |to| io::copy(&mut File::open(path)?, to).map(drop))?;
    }
    warn!(file = %kept.display(), "keeping the earlier backup, because it is further ahead than this cluster");
    Ok(())
}

/// Returns the version that a binary needs to read this state. The state of a predecessor has version 0.
pub(crate) fn version_of(state: &Spool) -> io::Result<u32> {
    read_version(state.len(), |offset, len| state.read(offset, len))
}

/// Like [`version_of`], for a snapshot of `len` bytes. `read` gets an offset and a length within the snapshot.
pub(super) fn read_version<E>(
    len: u64,
    mut read: impl FnMut(u64, usize) -> Result<Vec<u8>, E>,
) -> Result<u32, E> {
    // The version follows the sessions, whose length is unknown.
    let mut head = Vec::new();
    while (head.len() as u64) < len {
        let offset = head.len() as u64;
        let rest = usize::try_from(len - offset).unwrap_or(usize::MAX);
        head.extend(read(offset, head.len().max(Spool::PART).min(rest))?);
        if let Some(version) = version_in_snapshot(&head) {
            return Ok(version);
        }
    }
    Ok(0)
}

/// Returns the bytes of a backup before the state, and after it.
pub(crate) fn framing(end: LogPosition, state: &Spool, service: &str) -> (Vec<u8>, Vec<u8>) {
    let mut header = Vec::with_capacity(HEADER);
    header.extend_from_slice(MAGIC);
    header.push(if service.is_empty() { UNNAMED } else { NAMED });
    for number in [end.index.get(), end.term.get(), state.len()] {
        header.extend_from_slice(&number.to_le_bytes());
    }
    let mut digest = Hasher::new();
    digest.update(&header);
    digest.combine(&Hasher::new_with_initial_len(state.checksum(), state.len()));
    digest.update(service.as_bytes());
    let checksum = digest.finalize().to_le_bytes();
    (header, [service.as_bytes(), &checksum].concat())
}

/// Verifies a backup. Returns the position of the last entry in the state, the encoded state, and the service's name.
pub(crate) fn read(bytes: &[u8]) -> Result<(LogPosition, &[u8], &str), Stop> {
    let damaged = || {
        Stop::store(
            StopKind::Damaged,
            "it is damaged or not complete: take another backup",
        )
    };
    let wrong = |text| Stop::store(StopKind::WrongData, text);
    if MAGIC.starts_with(bytes) {
        return Err(damaged());
    }
    let format = bytes
        .strip_prefix(MAGIC)
        .ok_or_else(|| wrong("it is not a backup"))?;
    if format
        .first()
        .is_some_and(|it| ![UNNAMED, NAMED].contains(it))
    {
        return Err(wrong(
            "a newer version of this binary has written it: use that version",
        ));
    }
    let (content, expected) = bytes.split_last_chunk::<CHECKSUM>().ok_or_else(damaged)?;
    let (header, rest) = content.split_at_checked(HEADER).ok_or_else(damaged)?;
    let (numbers, _) = header.split_at(MAGIC.len() + 1).1.as_chunks::<8>();
    let &[index, term, len] = numbers else {
        return Err(damaged());
    };
    let len = usize::try_from(u64::from_le_bytes(len)).map_err(|_| damaged())?;
    let (state, service) = rest.split_at_checked(len).ok_or_else(damaged)?;
    let service = str::from_utf8(service).map_err(|_| damaged())?;
    if checksum(content) != u32::from_le_bytes(*expected) {
        return Err(damaged());
    }
    let index = LogIndex::new(u64::from_le_bytes(index));
    let term = Term::new(u64::from_le_bytes(term));
    Ok((LogPosition { term, index }, state, service))
}
