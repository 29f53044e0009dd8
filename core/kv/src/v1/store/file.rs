//! Opens the file `node-ID.redb`.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::Path;

use super::StoreError;

/// Opens the file of a store. Returns `None` if the file does not exist.
pub(super) fn open(path: &Path) -> Result<Option<File>, StoreError> {
    let cannot = |error: io::Error| StoreError::other(format!("cannot open it: {error}"));
    // Only "not found" means that there is no store. After any other error, a store may exist but be inaccessible.
    let found = match fs::symlink_metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        found => found.map_err(cannot)?,
    };
    let file = match File::options().read(true).write(true).open(path) {
        Err(error) if error.kind() == ErrorKind::NotFound && found.is_symlink() => {
            let text = "it is a link to a file that is not there: is the volume mounted?";
            return Err(StoreError::other(text));
        }
        file => file.map_err(cannot)?,
    };
    // redb would treat an empty file as a new store.
    if file.metadata().map_err(cannot)?.len() == 0 {
        return Err(StoreError::damaged("the file is empty"));
    }
    Ok(Some(file))
}
