//! Folders that outlive a power failure, and those that do not.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, ErrorKind};
#[cfg(unix)]
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

/// Closes a file that was removed. To free a large one takes long, so another thread does that.
pub(crate) fn close_later(file: File) {
    if file.metadata().is_ok_and(|it| it.len() > 16 << 20) {
        // Without a thread, the closure drops it here.
        let _ = std::thread::Builder::new().spawn(move || drop(file));
    }
}

/// Makes a private folder, with those above it, so that it is there after a power failure.
pub fn make(path: &Path) -> io::Result<()> {
    let changed = changed_by_making(path, Path::is_dir);
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    make_private(path)?;
    for older in path.ancestors().skip(1 + changed.len()) {
        // An earlier process can have been killed before its syncs. Errors are usual here, as on read-only volumes.
        let _ = sync(older);
    }
    changed.iter().try_for_each(|it| sync_if_readable(it))
}

/// Makes a folder that other users cannot open, on Unix. An existing folder keeps its permissions.
pub fn make_private(path: &Path) -> io::Result<()> {
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    builder.mode(0o700);
    builder.recursive(true).create(path)
}

/// Returns the options to write a file. If the file is new, other users cannot read it, on Unix.
#[must_use]
pub fn private_file() -> OpenOptions {
    let mut options = File::options();
    options.write(true);
    #[cfg(unix)]
    options.mode(0o600);
    options
}

/// The folders that get a new entry when this path is made, if `exists` says which ones there are.
fn changed_by_making(path: &Path, exists: impl Fn(&Path) -> bool) -> Vec<PathBuf> {
    let is_new = |path: &&Path| !path.as_os_str().is_empty() && !exists(path);
    let new = path.ancestors().take_while(is_new);
    new.filter_map(Path::parent).map(Path::to_owned).collect()
}

/// Syncs the entries of a folder: a new file or folder is durable only after this.
pub fn sync(path: &Path) -> io::Result<()> {
    // Windows syncs no folders.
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
        // The file system has no fsync for folders, like the shared folders of VirtualBox.
        Some(Errno::INVAL | Errno::BADF) => Ok(()),
        // Not reported as a full disk: free space does not bring back the entries that this fsync has dropped.
        _ => Err(io::Error::other(format!(
            "the fsync of a folder has failed: {error}"
        ))),
    }
}

/// Syncs the entry that a file or folder has in the folder above it.
pub fn sync_name(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), sync_if_readable)
}

fn sync_if_readable(path: &Path) -> io::Result<()> {
    match sync(path) {
        // Making a folder takes no right to read the one above it; syncing does.
        Err(error) if error.kind() == ErrorKind::PermissionDenied => Ok(()),
        result => result,
    }
}

/// Whether this folder is in memory (a tmpfs): syncs do nothing there, and a restart of the machine empties it.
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
    fn the_parents_of_new_folders_are_synced() {
        let changed = |path: &str| {
            let exists = |path: &Path| [Path::new("/"), Path::new("/srv")].contains(&path);
            changed_by_making(Path::new(path), exists)
        };
        assert!(changed("/srv").is_empty());
        assert_eq!(changed("/srv/kv"), [Path::new("/srv")]);
        let both = [Path::new("/srv/kv"), Path::new("/srv")];
        assert_eq!(changed("/srv/kv/data"), both);
        // Relative to the working directory.
        assert_eq!(changed("data"), [Path::new("")]);
        assert!(sync(Path::new("")).is_ok());
    }

    /// On every Linux `/dev` is in memory; `/proc` is no tmpfs.
    #[cfg(target_os = "linux")]
    #[test]
    fn a_folder_in_memory_is_recognised() {
        assert!(is_in_memory(Path::new("/dev")));
        assert!(!is_in_memory(Path::new("/proc")));
        assert!(!is_in_memory(Path::new("/nowhere")));
    }

    #[cfg(unix)]
    #[test]
    fn only_a_missing_fsync_for_folders_is_ignored() {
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
