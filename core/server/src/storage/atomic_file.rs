//! [`replace`]: replaces a file atomically, even if several processes do so at once.

use std::hash::{BuildHasher as _, RandomState};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, thread};

use super::data_dir;

const EXTENSION: &str = "raftbare-tmp";
/// The age after which a temporary file counts as left over from a crash.
const ABANDONED: Duration = Duration::from_secs(24 * 60 * 60);

/// Replaces a file with the concatenation of `parts`, durably and with private permissions. Of concurrent calls, the last to
/// finish wins.
pub fn replace(path: &Path, parts: &[&[u8]]) -> io::Result<()> {
    replace_with(path, |file| {
        parts.iter().try_for_each(|part| file.write_all(part))
    })
}

/// Returns a random path for a temporary file in this directory.
pub(crate) fn temporary(dir: &Path) -> PathBuf {
    dir.join(format!(
        ".{:016x}.{EXTENSION}",
        RandomState::new().hash_one(())
    ))
}

/// Like [`replace`], with the content that `write` produces.
pub(crate) fn replace_with(
    path: &Path,
    write: impl FnOnce(&mut fs::File) -> io::Result<()>,
) -> io::Result<()> {
    let parent = path.parent().filter(|it| !it.as_os_str().is_empty());
    let parent = parent.unwrap_or(Path::new("."));
    remove_abandoned(parent);
    let new = temporary(parent);
    let mut file = data_dir::private_file().create_new(true).open(&new)?;
    let written = write(&mut file).and_then(|()| file.sync_all().map_err(explain_unsupported));
    drop(file);
    if let Err(error) = written.and_then(|()| rename(&new, path)) {
        let _ = fs::remove_file(&new);
        return Err(error);
    }
    data_dir::sync(parent)
}

/// Renames a file or a directory.
pub(crate) fn rename(from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<()> {
    retry_while_open(|| fs::rename(&from, &to))
}

/// Runs a rename or a removal. Windows refuses both while the file, or one in the directory, is open, as it briefly is for a
/// virus scanner or for an aborted copy of the database. So this retries for two seconds.
pub(crate) fn retry_while_open(change: impl Fn() -> io::Result<()>) -> io::Result<()> {
    const ERROR_ACCESS_DENIED: i32 = 5;
    const ERROR_SHARING_VIOLATION: i32 = 32;
    for _ in 0..200 {
        let result = change();
        match result.as_ref().err().and_then(io::Error::raw_os_error) {
            Some(ERROR_ACCESS_DENIED | ERROR_SHARING_VIOLATION) if cfg!(windows) => {
                thread::sleep(Duration::from_millis(10));
            }
            _ => return result,
        }
    }
    change()
}

/// Adds the remedy if the file system cannot sync a file. A network share refuses the `F_FULLFSYNC` of macOS.
pub(crate) fn explain_unsupported(error: io::Error) -> io::Error {
    #[cfg(unix)]
    if rustix::io::Errno::from_io_error(&error) == Some(rustix::io::Errno::NOTSUP) {
        let text = format!(
            "this file system cannot make a file durable: write to a local disk, and copy the file afterwards ({error})"
        );
        return io::Error::new(io::ErrorKind::Unsupported, text);
    }
    error
}

/// Removes old temporary files. Errors are ignored, because such files only waste space.
fn remove_abandoned(dir: &Path) {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    let paths = entries.map(|it| it.path());
    for path in paths.filter(|path| {
        path.extension()
            .is_some_and(|extension| extension == EXTENSION)
    }) {
        let changed = path.metadata().and_then(|it| it.modified());
        if changed.is_ok_and(|time| time.elapsed().is_ok_and(|age| age > ABANDONED)) {
            let _ = fs::remove_file(path);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use super::*;

    #[test]
    fn overlapping_writers_leave_a_whole_private_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("backup");
        let contents = [vec![1; 30_000], vec![2; 20_000], vec![3; 10_000]];
        thread::scope(|scope| {
            for content in &contents {
                scope.spawn(|| {
                    for _ in 0..20 {
                        replace(&path, &[&content[..40], &content[40..]]).unwrap();
                        assert!(contents.contains(&fs::read(&path).unwrap()));
                    }
                });
            }
        });
        assert_eq!(fs::read_dir(&dir).unwrap().count(), 1);
        #[cfg(unix)]
        {
            use std::os::unix::fs::MetadataExt as _;
            assert_eq!(path.metadata().unwrap().mode() & 0o077, 0);
        }
    }

    #[test]
    #[cfg(unix)]
    fn only_an_unsupported_sync_gets_the_advice_to_write_locally() {
        use rustix::io::Errno;
        let has_advice = |errno: Errno| {
            explain_unsupported(errno.into())
                .to_string()
                .contains("local disk")
        };
        assert_eq!([Errno::NOTSUP, Errno::NOSPC].map(has_advice), [true, false]);
    }

    #[test]
    fn only_old_temporary_files_are_removed() {
        let dir = tempfile::tempdir().unwrap();
        let files = [(".1.raftbare-tmp", 2), (".2.raftbare-tmp", 0), ("older", 2)];
        let paths = files.map(|(name, days)| {
            let path = dir.path().join(name);
            let file = fs::File::create(&path).unwrap();
            file.set_modified(SystemTime::now() - ABANDONED * days)
                .unwrap();
            path
        });
        replace(&dir.path().join("backup"), &[]).unwrap();
        assert_eq!(paths.map(|it| it.exists()), [false, true, true]);
    }
}
