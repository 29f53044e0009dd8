//! The released sources, out of git history.

use super::versions::Release;
use crate::util::process::{ask, program, run, target_dir};
use anyhow::{Context, Result, ensure};
use std::{
    fs,
    path::{Path, PathBuf},
};

impl Release {
    /// The directory for everything that is made from this release.
    pub(super) fn directory(self) -> PathBuf {
        target_dir().join("released").join(self.version)
    }

    /// The root of the released tree. It is unpacked once, and never changed.
    pub(super) fn sources(self) -> Result<PathBuf> {
        let sources = self.directory().join(&self.commit[..7]);
        if !sources.exists() {
            // An interrupted run must not leave half a tree under the final name.
            let partial = sources.with_extension("partial");
            self.unpack(&partial)?;
            fs::rename(partial, &sources)?;
        }
        Ok(sources)
    }

    /// Replaces the contents of a directory by the released tree.
    fn unpack(self, directory: &Path) -> Result<()> {
        let Self { version, commit } = self;
        ensure!(
            ask(program("git").args(["cat-file", "-e", commit])).is_some(),
            "the git history here lacks the commit of version {version}. If this clone is shallow, run `git fetch --unshallow`",
        );
        let directory = emptied(directory.to_owned())?;
        let packed = directory.with_extension("tar");
        let mut git = program("git");
        let mut tar = program("tar");
        run(git.args(["archive", "--output"]).arg(&packed).arg(commit))?;
        run(tar.arg("-xf").arg(&packed).arg("-C").arg(&directory))?;
        Ok(fs::remove_file(packed)?)
    }

    /// Writes a source that the release does not have as a file, such as a program from a README.
    pub(super) fn write(self, name: &str, text: &str) -> Result<PathBuf> {
        let file = self.directory().join(format!("{name}.rs"));
        fs::write(&file, text).with_context(|| format!("cannot write {}", file.display()))?;
        Ok(file)
    }
}

/// Creates a directory, or removes everything in it.
pub(super) fn emptied(directory: PathBuf) -> Result<PathBuf> {
    if directory.exists() {
        fs::remove_dir_all(&directory)?;
    }
    fs::create_dir_all(&directory)?;
    Ok(directory)
}

pub(super) fn read(file: &Path) -> Result<String> {
    fs::read_to_string(file).with_context(|| format!("cannot read {}", file.display()))
}

/// Replaces a text in a copy of a released file.
pub(super) fn change(file: &Path, from: &str, to: &str) -> Result<()> {
    let text = read(file)?;
    ensure!(text.contains(from), "{} lacks `{from}`", file.display());
    fs::write(file, text.replace(from, to)).context("cannot write the changed file")
}

/// The code of a crate with all its modules, without empty lines and lines of comments. Two programs with the same code
/// need only one test.
pub(super) fn code(root: &Path) -> Result<String> {
    module(root, root.parent().context("a crate is in a directory")?)
}

/// The code of a file whose modules are in `directory`.
fn module(file: &Path, directory: &Path) -> Result<String> {
    let mut code = String::new();
    let mut path = None;
    for line in read(file)?.lines() {
        if line.is_empty() || line.trim_start().starts_with("//") {
            continue;
        }
        code.extend([line, "\n"]);
        if let Some(rest) = line.strip_prefix("#[path = \"") {
            path = rest.strip_suffix("\"]");
        } else if let Some(name) = declared_module(line) {
            let inner = directory.join(name);
            code += &match path.take() {
                Some(path) => self::code(&file.with_file_name(path)),
                None => module(&inner.with_extension("rs"), &inner),
            }?;
        }
    }
    Ok(code)
}

/// The name in `mod name;`, with any visibility.
fn declared_module(line: &str) -> Option<&str> {
    let (before, name) = line.strip_suffix(';')?.split_once("mod ")?;
    (before.is_empty() || before.starts_with("pub")).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::code;
    use crate::util::process::root;

    #[test]
    fn code_has_modules_and_no_comments() {
        let xtask = code(&root().join("xtask/src/main.rs")).unwrap();
        assert!(xtask.contains("fn code_has_modules_and_no_comments"));
        assert!(!xtask.lines().any(|line| line.starts_with("//")));
    }

    #[test]
    fn code_has_modules_from_other_directories() {
        let code = |path| code(&root().join("embedded-example").join(path)).unwrap();
        assert!(code("boards/pico-pump/src/main.rs").contains(&code("examples/pump/pump.rs")));
    }
}
