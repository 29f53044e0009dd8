//! Remembers with which files a step has succeeded, so that it need not run again with the same ones.

use crate::{
    areas::Area,
    process::{ask, program, root, target_dir},
    steps::Step,
};
use anyhow::{Context, Result};
use std::{
    env, fs,
    hash::{DefaultHasher, Hash, Hasher},
};

/// The files of the repository with their contents, as hashes.
#[derive(Debug)]
pub(crate) struct Stamps {
    /// `None` outside of a git repository: then every step runs.
    files: Option<Vec<(String, u64)>>,
    /// The versions of the tools.
    tools: String,
}

impl Stamps {
    pub(crate) fn read() -> Result<Self> {
        let list = [
            "ls-files",
            "-z",
            "--cached",
            "--others",
            "--exclude-standard",
        ];
        let files = match ask(program("git").args(list)) {
            None => None,
            Some(names) => Some(hashes(&names)?),
        };
        let version = |name: &str, argument: &str| ask(program(name).arg(argument));
        let rustc = env::var("RUSTC").unwrap_or_else(|_| "rustc".to_owned());
        let versions = [version(&rustc, "-vV"), version("node", "--version")];
        let tools = versions.into_iter().flatten().collect();
        Ok(Self { files, tools })
    }

    /// Whether a file that the step reads has changed since it last succeeded.
    pub(crate) fn is_changed(&self, step: &Step) -> bool {
        let old = fs::read_to_string(stamp(step)).ok();
        old.is_none() || old != self.of(step)
    }

    /// Notes how the step has ended. A step that has failed runs again, even if it once succeeded with these files.
    pub(crate) fn note(&self, step: &Step, is_success: bool) -> Result<()> {
        let now = self.of(step).filter(|_| is_success).unwrap_or_default();
        fs::write(stamp(step), now).context("cannot note the end of a step")
    }

    fn of(&self, step: &Step) -> Option<String> {
        let mut hasher = DefaultHasher::new();
        self.tools.hash(&mut hasher);
        for file in self.files.as_ref()? {
            if step
                .areas
                .zip(Area::of(&file.0))
                .is_none_or(|(areas, area)| areas.contains(&area))
            {
                file.hash(&mut hasher);
            }
        }
        Some(format!("{:016x}\n", hasher.finish()))
    }
}

fn stamp(step: &Step) -> std::path::PathBuf {
    target_dir()
        .join("test")
        .join(step.name)
        .with_extension("done")
}

/// Reads the files with these names, which end with zeros.
fn hashes(names: &str) -> Result<Vec<(String, u64)>> {
    let mut files = Vec::new();
    for name in names.split('\0').filter(|name| !name.is_empty()) {
        // A deleted file is still in the list until that is committed.
        let Ok(content) = fs::read(root().join(name)) else {
            continue;
        };
        let mut hasher = DefaultHasher::new();
        content.hash(&mut hasher);
        files.push((name.to_owned(), hasher.finish()));
    }
    files.sort();
    files.dedup();
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_files_that_a_step_reads_count() {
        let step = Step {
            areas: Some(&[Area::Page]),
            ..Step::new("a", "", || Ok(()))
        };
        let of = |files: &[(&str, u64)], tools: &str| {
            let file = |&(name, hash): &(&str, u64)| (name.to_owned(), hash);
            let files = Some(files.iter().map(file).collect());
            let tools = tools.to_owned();
            Stamps { files, tools }.of(&step)
        };
        let now = of(&[("core/a.rs", 1), ("wasm/b.ts", 2)], "1.95");
        assert!(now.is_some());
        assert_ne!(
            now,
            of(&[("core/a.rs", 1), ("wasm/visualizer/c.ts", 2)], "1.95")
        );
        assert_eq!(now, of(&[("core/a.rs", 1), ("README.md", 9)], "1.95"));
        assert_ne!(now, of(&[("core/a.rs", 2)], "1.95"));
        assert_ne!(now, of(&[("core/a.rs", 1)], "1.96"));
        assert_ne!(now, of(&[("core/a.rs", 1), ("wasm-b.ts", 2)], "1.95"));
    }
}
