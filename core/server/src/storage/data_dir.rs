//! File system helpers for the data directory: private permissions, directory fsyncs, and detection of tmpfs.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, ErrorKind};
#[cfg(unix)]
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use crate::Stop;

/// Closes an unlinked file. Freeing the blocks of a large file is slow, so another thread closes it.
pub(crate) fn close_later(file: File) {
    if file.metadata().is_ok_and(|it| it.len() > 16 << 20) {
        // If the thread cannot be spawned, the closure and the file are dropped here.
        let _ = std::thread::Builder::new().spawn(move || drop(file));
    }
}

/// Refuses a new data directory whose name has syntax that was meant for a shell. An environment file passes that on
/// literally, and the node would start empty beside its data. An existing directory can have any name.
pub fn check_name(path: &Path) -> Result<(), Stop> {
    match mistake_in(path, Path::exists) {
        Some(mistake) => Err(Stop::usage(format!(
            "the name of the data directory {path:?} {mistake}. If you want this name, create the directory first"
        ))),
        None => Ok(()),
    }
}

/// Returns what is wrong with the name of a new directory, and the remedy. `exists` says which directories exist.
fn mistake_in(path: &Path, exists: impl Fn(&Path) -> bool) -> Option<&'static str> {
    const QUOTES: [char; 8] = ['"', '\'', '`', '‘', '’', '“', '”', '„'];
    let new = path.ancestors().take_while(|it| !exists(it));
    let new_names = Vec::from_iter(new.filter_map(|it| Some(it.file_name()?.to_string_lossy())));
    // An apostrophe within a name, as in `o'brien`, quotes nothing.
    let is_quoted = |name: &str| name.contains('"') || name.trim_matches(QUOTES) != name;
    let is_variable = |rest: &str| {
        rest.starts_with(|first: char| first.is_ascii_alphabetic() || "_{(".contains(first))
    };
    let text = path.to_string_lossy();
    if new_names.is_empty() {
        None
    } else if text.ends_with(char::is_whitespace) {
        Some(
            "ends in a line end or a space: remove that from the setting, and save its file with Unix line ends",
        )
    } else if text.starts_with(char::is_whitespace) {
        Some("begins with a space: remove that from the setting")
    } else if new_names.iter().any(|it| is_quoted(it)) {
        Some("has quotes, which no shell has removed: write the setting without them")
    } else if text.starts_with('~') {
        Some("begins with `~`, which no shell has expanded: write the full path")
    } else if text.strip_prefix('$').is_some_and(is_variable) {
        Some("begins with a variable, which no shell has expanded: write the full path")
    } else if new_names.iter().any(|it| it.contains(" # ")) {
        Some("includes a comment: move the comment to a line of its own")
    } else {
        None
    }
}

/// Creates a private directory and its missing ancestors, durably.
pub fn create(path: &Path) -> io::Result<()> {
    let changed = parents_to_sync(path, Path::is_dir);
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    create_private(path)?;
    for older in path.ancestors().skip(1 + changed.len()) {
        // An earlier process may have been killed before its fsyncs. Errors are common here, as on read-only volumes.
        let _ = sync(older);
    }
    changed.iter().try_for_each(|it| sync_if_readable(it))
}

/// Creates a directory that other users cannot open, on Unix. An existing directory keeps its permissions.
pub(crate) fn create_private(path: &Path) -> io::Result<()> {
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    builder.mode(0o700);
    builder.recursive(true).create(path)
}

/// Returns options for writing a file. On Unix, other users cannot read a file that is created with them.
#[must_use]
pub(crate) fn private_file() -> OpenOptions {
    let mut options = File::options();
    options.write(true);
    #[cfg(unix)]
    options.mode(0o600);
    options
}

/// Returns the directories that gain an entry when `path` is created. `exists` says which directories exist.
fn parents_to_sync(path: &Path, exists: impl Fn(&Path) -> bool) -> Vec<PathBuf> {
    let is_new = |path: &&Path| !path.as_os_str().is_empty() && !exists(path);
    let new = path.ancestors().take_while(is_new);
    new.filter_map(Path::parent).map(Path::to_owned).collect()
}

/// Fsyncs a directory. A new file or subdirectory is durable only after this.
pub(crate) fn sync(path: &Path) -> io::Result<()> {
    // Windows cannot fsync a directory.
    #[cfg(unix)]
    {
        let is_here = path.as_os_str().is_empty();
        let path = if is_here { Path::new(".") } else { path };
        File::open(path)?
            .sync_all()
            .or_else(|it| after_failed_sync(&it))?;
    }
    let _ = path;
    Ok(())
}

#[cfg(unix)]
fn after_failed_sync(error: &io::Error) -> io::Result<()> {
    use rustix::io::Errno;
    match Errno::from_io_error(error) {
        // The file system cannot fsync directories, like the shared folders of VirtualBox.
        Some(Errno::INVAL | Errno::BADF) => Ok(()),
        // Never reported as a full disk: freeing space does not bring back the entries that this fsync has dropped.
        _ => Err(io::Error::other(format!(
            "the fsync of a directory has failed: {error}"
        ))),
    }
}

/// Makes the directory entry of `path` durable, by fsyncing its parent.
pub fn sync_name(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), sync_if_readable)
}

fn sync_if_readable(path: &Path) -> io::Result<()> {
    match sync(path) {
        // Creating a directory needs no read permission on the parent, but an fsync of the parent does.
        Err(error) if error.kind() == ErrorKind::PermissionDenied => Ok(()),
        result => result,
    }
}

/// Returns whether this directory is on a tmpfs, where fsync does nothing and a reboot loses all data.
#[must_use]
pub fn is_in_memory(path: &Path) -> bool {
    #[cfg(target_os = "linux")]
    {
        const TMPFS: rustix::fs::FsWord = 0x0102_1994;
        rustix::fs::statfs(path).is_ok_and(|it| it.f_type == TMPFS)
    }
    #[cfg(not(target_os = "linux"))]
    {
        let _ = path;
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parents_of_new_directories_are_synced() {
        let changed = |path: &str| {
            let exists = |path: &Path| [Path::new("/"), Path::new("/srv")].contains(&path);
            parents_to_sync(Path::new(path), exists)
        };
        assert!(changed("/srv").is_empty());
        assert_eq!(changed("/srv/kv"), [Path::new("/srv")]);
        let both = [Path::new("/srv/kv"), Path::new("/srv")];
        assert_eq!(changed("/srv/kv/data"), both);
        // Relative to the working directory.
        assert_eq!(changed("data"), [Path::new("")]);
        assert!(sync(Path::new("")).is_ok());
    }

    #[test]
    fn only_a_new_directory_is_refused_for_shell_syntax() {
        let exists = |it: &Path| it == Path::new("/srv/'old'");
        for (path, mistake) in [
            ("\"/srv/data\"", "quotes"),
            ("'/srv/data'/", "quotes"),
            ("/srv/“data”/1", "quotes"),
            ("~/data", "`~`"),
            ("~", "`~`"),
            ("$HOME/data", "a variable"),
            ("${STATE_DIRECTORY}", "a variable"),
            (" /srv/data", "begins with a space"),
            ("/srv/data  # note", "comment"),
        ] {
            let found = mistake_in(Path::new(path), exists);
            assert!(found.is_some_and(|it| it.contains(mistake)), "{path}");
            assert_eq!(mistake_in(Path::new(path), |_| true), None);
        }
        for path in [
            "/srv/'old'/data",
            "o'brien",
            "/C$/data",
            "/RUNNER~1/data",
            "node #1",
        ] {
            assert_eq!(mistake_in(Path::new(path), exists), None, "{path}");
        }
    }

    /// On every Linux `/dev` is in memory; `/proc` is not a tmpfs.
    #[cfg(target_os = "linux")]
    #[test]
    fn a_tmpfs_is_recognised() {
        assert!(is_in_memory(Path::new("/dev")));
        assert!(!is_in_memory(Path::new("/proc")));
        assert!(!is_in_memory(Path::new("/nowhere")));
    }

    #[cfg(unix)]
    #[test]
    fn only_a_missing_fsync_for_directories_is_ignored() {
        use rustix::io::Errno;
        assert!(after_failed_sync(&Errno::INVAL.into()).is_ok());
        for error in [Errno::IO, Errno::NOSPC] {
            assert_eq!(
                after_failed_sync(&error.into()).unwrap_err().kind(),
                ErrorKind::Other
            );
        }
    }
}
