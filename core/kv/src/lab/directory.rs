//! The data directory of `cluster`: its default, and the stores in it.

use std::fs;
use std::path::{Path, PathBuf};

/// Returns the default, in the working directory.
pub(crate) fn default(has_witness: bool) -> PathBuf {
    let suffix = if has_witness { "-witness" } else { "" };
    format!("raftbare-kv-cluster{suffix}").into()
}

/// Returns the names of the entries that hold a node's data. A cleaner of temporary files can leave empty directories.
pub(crate) fn stores(dir: &Path) -> Vec<String> {
    let is_store = |path: &PathBuf| match path.extension().and_then(|extension| extension.to_str())
    {
        Some("store" | "witness") => {
            fs::read_dir(path).is_ok_and(|mut files| files.next().is_some())
        }
        Some("redb") => path.is_file(),
        _ => false,
    };
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    let stores = entries.map(|entry| entry.path()).filter(is_store);
    let names = stores.filter_map(|path| Some(path.file_name()?.to_str()?.to_owned()));
    names.collect()
}
