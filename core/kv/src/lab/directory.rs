//! The data directory of `cluster`: its default, and the stores in it.

use std::path::{Path, PathBuf};
use std::{env, fs};

use crate::util::failure::Failure;

/// Returns the default, in the working directory. Fails if that would start afresh beside the stores that releases up to 0.1.12
/// have kept in the temporary directory.
pub(crate) fn default(has_witness: bool) -> Result<PathBuf, Failure> {
    let suffix = if has_witness { "-witness" } else { "" };
    let dir = PathBuf::from(format!("raftbare-kv-cluster{suffix}"));
    let old = env::temp_dir().join(format!("raftbare-kv{suffix}"));
    if !stores(&dir).is_empty() || stores(&old).is_empty() {
        return Ok(dir);
    }
    Err(Failure::usage(format!(
        "{} has the stores of an earlier cluster, and the default is now {}. Choose one of them.\n\
         To continue with those stores, which the system can delete at any time:\n  {}\n\
         To start afresh:\n  {}",
        old.display(),
        dir.display(),
        this_command_in(&old),
        this_command_in(&dir)
    )))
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

/// Returns the command line of this process, with this data directory.
fn this_command_in(dir: &Path) -> String {
    let words = env::args_os().chain(["--data-dir".into(), dir.into()]);
    let words = Vec::from_iter(words.map(|word| word.to_string_lossy().into_owned()));
    // Only a NUL cannot be quoted, and no argument has one.
    shlex::try_join(words.iter().map(String::as_str)).unwrap_or_default()
}
