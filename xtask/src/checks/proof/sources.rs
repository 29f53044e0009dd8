//! Copies of source directories under `target`, in which builds leave their output and bugs are planted.

use anyhow::Result;
use std::{
    fs,
    path::{Path, PathBuf},
};

/// Returns the files below a directory, relative to it and in order. Hidden files and directories are left out.
pub(super) fn files(directory: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let name = PathBuf::from(entry.file_name());
        if name.to_string_lossy().starts_with('.') {
            continue;
        }
        match entry.file_type()?.is_dir() {
            true => found.extend(files(&entry.path())?.iter().map(|it| name.join(it))),
            false => found.push(name),
        }
    }
    found.sort();
    Ok(found)
}

/// Writes a file unless it has this content, so that a build tool sees no change.
pub(super) fn update(path: &Path, content: &[u8]) -> Result<()> {
    if fs::read(path).is_ok_and(|old| old == content) {
        return Ok(());
    }
    if let Some(directory) = path.parent() {
        fs::create_dir_all(directory)?;
    }
    Ok(fs::write(path, content)?)
}

/// Makes `copy` equal to the Lean package `original`, but keeps its build output. Returns the names of all modules of the
/// library, also of those that nothing imports.
pub(super) fn copy_lean(original: &Path, copy: &Path) -> Result<Vec<String>> {
    let mut sources = files(original)?;
    sources.retain(|file| !file.starts_with("traces"));
    for file in &sources {
        update(&copy.join(file), &fs::read(original.join(file))?)?;
    }
    for stale in files(copy)?.iter().filter(|it| !sources.contains(it)) {
        fs::remove_file(copy.join(stale))?;
    }
    let lean = sources
        .iter()
        .filter_map(|it| it.to_str()?.strip_suffix(".lean"));
    let modules = lean.filter(|name| name.starts_with("Raft"));
    Ok(modules.map(|name| name.replace(['/', '\\'], ".")).collect())
}
