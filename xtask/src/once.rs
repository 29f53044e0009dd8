//! Work that several steps of the test command need is done once in each run.
//!
//! Otherwise a step would wait for cargo's lock on a folder, only to hear that nothing has changed.

use anyhow::{Context, Result};
use std::{
    env,
    fs::{self, File},
    hash::{DefaultHasher, Hash, Hasher},
    path::Path,
};

/// The environment variable by which the test command names a folder for the results of this run.
pub(crate) const TOGETHER: &str = "RAFTBARE_TOGETHER";

/// Returns the result of `work`, or that of another step which has done the work of this name.
pub(crate) fn once(name: &str, work: impl FnOnce() -> Result<String>) -> Result<String> {
    match env::var_os(TOGETHER) {
        Some(folder) => once_in(folder.as_ref(), name, work),
        None => work(),
    }
}

/// As [`once`], for work whose results are files.
pub(crate) fn make_once(name: &str, work: impl FnOnce() -> Result<()>) -> Result<()> {
    once(name, || work().map(|()| String::new())).map(drop)
}

fn once_in(folder: &Path, name: &str, work: impl FnOnce() -> Result<String>) -> Result<String> {
    let mut hasher = DefaultHasher::new();
    name.hash(&mut hasher);
    let file = folder.join(format!("{:016x}", hasher.finish()));
    let lock = File::create(file.with_extension("lock"))?;
    lock.lock()?;
    if let Ok(result) = fs::read_to_string(&file) {
        return Ok(result);
    }
    let result = work()?;
    fs::write(&file, &result).with_context(|| format!("cannot write {}", file.display()))?;
    Ok(result)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_work_that_has_failed_is_repeated() {
        let folder = env::temp_dir().join(format!("raftbare-once-{}", std::process::id()));
        fs::create_dir_all(&folder).unwrap();
        assert!(once_in(&folder, "a", || anyhow::bail!("failed")).is_err());
        let get = |name, text: &str| once_in(&folder, name, || Ok(text.into())).unwrap();
        assert_eq!(
            [get("a", "1"), get("a", "2"), get("b", "3")],
            ["1", "1", "3"]
        );
        fs::remove_dir_all(folder).unwrap();
    }
}
