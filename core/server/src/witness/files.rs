//! [`Files`]: the persistent record of a witness, stored twice to survive a torn write.
//!
//! Each file holds the length of the record, the record, zero padding, and a CRC-32 of all that. The first file is always
//! written first, so it is the newer copy whenever it is intact.

use std::fs::{File, TryLockError};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::path::Path;

use raftbare_service::witness::Record;

use crate::storage::data_dir;
use crate::util::checksum::checksum;
use crate::{Action, Stop, StopKind};

pub(super) const NAMES: [&str; 2] = ["witness-1", "witness-2"];
/// The number of bytes before the checksum. The length of a file never changes, so an fsync writes one sector.
const BODY: usize = 124;

#[derive(Debug)]
pub(super) struct Files([File; 2]);

impl Files {
    /// Opens or creates the files in this directory. On return, both files durably hold the record, if a record exists.
    pub(super) fn open(path: &Path) -> io::Result<(Self, Option<Record>)> {
        data_dir::create(path)?;
        let open = |name| {
            data_dir::private_file()
                .read(true)
                .create(true)
                .open(path.join(name))
        };
        let mut files = [open(NAMES[0])?, open(NAMES[1])?];
        files[0].try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => unusable(StopKind::Locked, "another process has it open"),
            TryLockError::Error(error) => error,
        })?;
        data_dir::sync(path)?;
        let mut found = None;
        for (copy, file) in files.iter_mut().enumerate().rev() {
            found = read(file)?.map(|it| (copy, it)).or(found);
        }
        match found {
            // The good copy is synced first, because an earlier process may have crashed before its fsync. That copy is
            // rewritten last: after a failed fsync, the page cache serves bytes that no later fsync writes.
            Some((copy, record)) => {
                files[copy].sync_data()?;
                write(&mut files[1 - copy], &record)?;
                write(&mut files[copy], &record)?;
            }
            // If the second file is empty, the first record was never completed, so the witness has promised nothing.
            None if files[1].metadata()?.len() > 0 => {
                let text = "both copies of the record are damaged, so the witness has forgotten its votes, and cannot start";
                return Err(io::Error::other(
                    Stop::store(StopKind::Damaged, text).advise(Action::RunDoctor),
                ));
            }
            None => {}
        }
        Ok((Self(files), found.map(|it| it.1)))
    }

    /// Writes a record durably. A power failure can damage only the copy that is being written.
    pub(super) fn save(&mut self, record: &Record) -> io::Result<()> {
        self.0.iter_mut().try_for_each(|file| write(file, record))
    }
}

fn unusable(kind: StopKind, text: &str) -> io::Error {
    io::Error::other(Stop::store(kind, text))
}

fn write(file: &mut File, record: &Record) -> io::Result<()> {
    let mut bytes = record.encode();
    bytes.insert(0, u8::try_from(bytes.len()).map_err(io::Error::other)?);
    bytes.resize(BODY, 0);
    bytes.extend(checksum(&bytes).to_le_bytes());
    file.rewind()?;
    file.write_all(&bytes)?;
    file.sync_data()
}

/// Returns the record in a file, unless it is missing or damaged.
fn read(file: &mut File) -> io::Result<Option<Record>> {
    let (mut body, mut sum) = ([0; BODY], [0; 4]);
    let is_read = file
        .read_exact(&mut body)
        .and_then(|()| file.read_exact(&mut sum));
    if is_read.is_err() || checksum(&body).to_le_bytes() != sum {
        return Ok(None);
    }
    let record = body
        .get(1..=usize::from(body[0]))
        .and_then(|it| Record::decode(it).ok());
    let newer = || {
        let text = "a newer version has written the record";
        io::Error::other(Stop::store(StopKind::WrongData, text).advise(Action::CorrectBinary))
    };
    record.map(Some).ok_or_else(newer)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::time::UNIX_EPOCH;

    use raftbare_service::witness::Seat;

    use super::*;

    fn record(term: u64) -> Record {
        let (cluster, id, store) = (u64::MAX, 3, u64::MAX);
        Record {
            term,
            ..Record::new(Seat { cluster, id, store })
        }
    }

    /// Returns the content of a file with this record.
    fn image(term: u64) -> Vec<u8> {
        let dir = tempfile::tempdir().unwrap();
        Files::open(dir.path())
            .unwrap()
            .0
            .save(&record(term))
            .unwrap();
        let [first, second] = NAMES.map(|it| fs::read(dir.path().join(it)).unwrap());
        assert_eq!(first, second);
        first
    }

    /// Opens two files, and returns the term. Checks that both have it afterwards.
    fn open(contents: [&[u8]; 2]) -> io::Result<Option<u64>> {
        let dir = tempfile::tempdir().unwrap();
        let paths = NAMES.map(|it| dir.path().join(it));
        for (path, content) in paths.iter().zip(contents) {
            fs::write(path, content).unwrap();
        }
        let term = Files::open(dir.path())?.1.map(|it| it.term);
        if let Some(term) = term {
            assert_eq!(
                paths.map(|it| fs::read(it).unwrap()),
                [image(term), image(term)]
            );
        }
        Ok(term)
    }

    #[test]
    fn one_damaged_copy_loses_nothing_that_was_answered() {
        let (old, new) = (image(1), image(2));
        let torn = [&new[..60], &old[60..]].concat();
        assert_eq!(open([&torn, &old]).unwrap(), Some(1));
        assert_eq!(open([&new, &old]).unwrap(), Some(2));
        assert_eq!(open([&new, &torn]).unwrap(), Some(2));
        assert_eq!(open([&[], &new]).unwrap(), Some(2));
        assert_eq!(open([&new[..60], &[]]).unwrap(), None);
        let stop = Stop::of_file(open([&torn, &torn]).unwrap_err());
        assert_eq!(stop.kind(), StopKind::Damaged);
        let text = stop.to_string();
        assert!(text.contains("has forgotten its votes"), "{text}");
    }

    /// A copy that reads well can still be missing on the disk, if its fsync has failed.
    #[test]
    fn both_copies_are_written_again_at_each_start() {
        for contents in [[image(2), image(1)], [Vec::new(), image(1)]] {
            let dir = tempfile::tempdir().unwrap();
            let paths = NAMES.map(|it| dir.path().join(it));
            for (path, content) in paths.iter().zip(contents) {
                let mut file = File::create(path).unwrap();
                file.write_all(&content).unwrap();
                file.set_modified(UNIX_EPOCH).unwrap();
            }
            Files::open(dir.path()).unwrap();
            let is_written = |path| fs::metadata(path).unwrap().modified().unwrap() > UNIX_EPOCH;
            assert_eq!(paths.map(is_written), [true, true]);
        }
    }

    #[test]
    fn the_files_of_version_0_1_4_are_read() {
        let most = b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01";
        let mut file = [&[27, 1][..], most, &[3], most, &[0, 2]].concat();
        file.resize(124, 0);
        file.extend(0xbd33_4105_u32.to_le_bytes());
        assert_eq!(open([&file, &file]).unwrap(), Some(2));
    }

    #[test]
    fn the_data_directory_is_locked() {
        let dir = tempfile::tempdir().unwrap();
        let _first = Files::open(dir.path()).unwrap();
        let stop = Stop::of_file(Files::open(dir.path()).unwrap_err());
        assert_eq!(stop.kind(), StopKind::Locked);
        assert_eq!(stop.to_string(), "another process has it open");
    }
}
