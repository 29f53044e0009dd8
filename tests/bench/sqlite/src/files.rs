//! The disk without its page cache.

use std::fs::{self, File};
use std::io::{self, BufReader};
use std::path::Path;
use std::time::Instant;

use anyhow::Result;
use rustix::fs::{Advice, fadvise};

/// Drops a file from the page cache, or all files of a directory.
pub(crate) fn evict(path: &Path) -> Result<()> {
    if path.is_dir() {
        return fs::read_dir(path)?.try_for_each(|it| evict(&it?.path()));
    }
    // A node that was killed leaves its admin socket behind.
    if !fs::metadata(path)?.is_file() {
        return Ok(());
    }
    let file = File::open(path)?;
    file.sync_all()?;
    Ok(fadvise(&file, 0, None, Advice::DontNeed)?)
}

/// Describes the speed of a plain copy of a file: from the disk, until the fsync has returned.
pub(crate) fn copy(file: &Path, dir: &Path, at_start: impl FnOnce()) -> Result<String> {
    evict(file)?;
    let mut copy = tempfile::tempfile_in(dir)?;
    at_start();
    let begun = Instant::now();
    // Through a trait object, the bytes are copied even on a file system that could share them.
    let mut source =
        BufReader::with_capacity(1 << 20, Box::new(File::open(file)?) as Box<dyn io::Read>);
    let megabytes = io::copy(&mut source, &mut copy)? as f64 / 1e6;
    copy.sync_all()?;
    let seconds = begun.elapsed().as_secs_f64();
    Ok(format!("{seconds:.1} s, {:.0} MB/s", megabytes / seconds))
}
