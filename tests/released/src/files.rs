//! The files in the directories of the released versions.

use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;

/// The directory that has a directory for each version.
#[must_use]
pub fn directory() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

/// Reads a text file.
pub fn read(path: &Path) -> Result<String> {
    fs::read_to_string(path).with_context(|| path.display().to_string())
}

/// Reads a compressed file.
pub fn unpack(path: &Path) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let unpacked = File::open(path).and_then(|file| GzDecoder::new(file).read_to_end(&mut bytes));
    unpacked.with_context(|| path.display().to_string())?;
    Ok(bytes)
}

/// Writes a compressed file.
pub fn pack(path: &Path, bytes: &[u8]) -> Result<()> {
    let mut encoder = GzEncoder::new(File::create(path)?, Compression::best());
    encoder.write_all(bytes)?;
    encoder.finish()?;
    Ok(())
}

/// Restores a store of the key-value server up to 0.1.13: its file, and its log directory if it has one.
pub fn unpack_store(from: &Path, store: &Path) -> Result<()> {
    fs::write(store, unpack(&from.with_extension("redb.gz"))?)?;
    let log = from.with_extension("store");
    match log.exists() {
        true => unpack_directory(&log, &store.with_extension("store")),
        false => Ok(()),
    }
}

/// Archives the regular files in a directory, except for the lock file.
pub fn pack_directory(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to)?;
    for file in entries(from)? {
        if file.is_file() && name(&file) != "lock" {
            pack(&to.join(format!("{}.gz", name(&file))), &fs::read(&file)?)?;
        }
    }
    Ok(())
}

/// Restores a directory that [`pack_directory`] has archived, and the directories below it.
pub fn unpack_directory(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to)?;
    for file in entries(from)? {
        let name = name(&file);
        match name.strip_suffix(".gz") {
            Some(name) => fs::write(to.join(name), unpack(&file)?)?,
            None => unpack_directory(&file, &to.join(name))?,
        }
    }
    Ok(())
}

/// The files of all released versions but their READMEs, each as `VERSION/KIND/NAME`, in order.
pub fn released() -> Result<Vec<String>> {
    let mut files = Vec::new();
    for version in entries(directory())? {
        let name = name(&version);
        if version.is_dir() && name.starts_with(|first: char| first.is_ascii_digit()) {
            collect(&version, &name, &mut files)?;
        }
    }
    files.sort();
    Ok(files)
}

fn collect(directory: &Path, prefix: &str, files: &mut Vec<String>) -> Result<()> {
    for entry in entries(directory)? {
        let path = format!("{prefix}/{}", name(&entry));
        match entry.is_dir() {
            true => collect(&entry, &path, files)?,
            false if path.ends_with("README.md") => {}
            false => files.push(path),
        }
    }
    Ok(())
}

fn entries(directory: &Path) -> Result<Vec<PathBuf>> {
    let entries = fs::read_dir(directory)?;
    let paths = entries.map(|entry| Ok(entry?.path()));
    let mut paths = paths.collect::<std::io::Result<Vec<_>>>()?;
    paths.retain(|path| !path.ends_with(".DS_Store"));
    Ok(paths)
}

fn name(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default();
    name.to_string_lossy().into_owned()
}
