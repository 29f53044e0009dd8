//! The images for users: `target/firmware/images` has them with their names, versions and checksums.

use crate::util::{
    checksums::{self, SUMS},
    process::target_dir,
};
use anyhow::{Context, Result};
use std::{
    fs, io,
    path::{Path, PathBuf},
};

/// Copies a board's image into the directory, replacing earlier versions. Returns the path of the copy.
pub(crate) fn add(board: &str, image: &Path) -> Result<PathBuf> {
    let directory = target_dir().join("firmware/images");
    fs::create_dir_all(&directory)?;
    // Two steps can add images at once.
    let lock = fs::File::create(directory.with_extension("lock"))?;
    lock.lock()?;
    for name in names(&directory)? {
        if is_image_of(board, &name) {
            fs::remove_file(directory.join(name))?;
        }
    }
    let extension = image
        .extension()
        .context("the image has no file extension")?;
    let version = env!("CARGO_PKG_VERSION");
    let name = format!("raftbare-{board}-{version}.{}", extension.display());
    let copy = directory.join(name);
    fs::copy(image, &copy).with_context(|| format!("cannot copy {}", image.display()))?;
    checksums::write(&directory, names(&directory)?)?;
    Ok(copy)
}

/// The images in the directory, by name.
fn names(directory: &Path) -> Result<Vec<String>> {
    let entries = fs::read_dir(directory)?.collect::<io::Result<Vec<_>>>()?;
    let names = entries.iter().map(fs::DirEntry::file_name);
    let mut names: Vec<String> = names.map(|it| it.to_string_lossy().into_owned()).collect();
    names.retain(|name| name != SUMS);
    names.sort_unstable();
    Ok(names)
}

/// Whether this is the name of an image for this board, of any version.
fn is_image_of(board: &str, name: &str) -> bool {
    let rest = name
        .strip_prefix("raftbare-")
        .and_then(|it| it.strip_prefix(board));
    let version = rest.and_then(|rest| rest.strip_prefix('-'));
    version.is_some_and(|it| it.starts_with(|first: char| first.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use super::is_image_of;

    #[test]
    fn images_of_other_boards_stay() {
        assert!(is_image_of("pico", "raftbare-pico-0.1.0.uf2"));
        assert!(!is_image_of("pico", "raftbare-pico-pump-0.1.0.uf2"));
        assert!(!is_image_of("pico", "raftbare-pico2-0.1.0.uf2"));
    }
}
