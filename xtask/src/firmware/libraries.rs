//! Where a firmware package outside of this repository gets raftbare's libraries.

use crate::util::process::{ask, program};
use anyhow::{Context, Result, ensure};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::path::{MAIN_SEPARATOR, Path, PathBuf};

/// How the manifests of the examples begin a dependency on a library. The path continues in `embedded-example`.
const RELATIVE_PATH: &str = "path = \"..";

/// The bytes that a file URL must escape.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'/')
    .remove(b':')
    .remove(b'-')
    .remove(b'.')
    .remove(b'_');

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Libraries {
    /// The files of this source tree, with all later changes.
    Path(PathBuf),
    /// One commit of a git repository.
    Git { url: String, commit: String },
}

impl Libraries {
    /// The current commit of a checkout, or its files if it has no git history.
    pub(super) fn of(checkout: &Path) -> Result<Self> {
        let Some(commit) = current_commit(checkout) else {
            return Ok(Self::Path(checkout.to_owned()));
        };
        let url = file_url(as_text(checkout)?, MAIN_SEPARATOR);
        Ok(Self::Git { url, commit })
    }

    /// The current commit of a checkout, in the repository at this URL.
    pub(super) fn at(url: &str, checkout: &Path) -> Result<Self> {
        ensure!(
            url.contains("://"),
            "cargo needs a URL with a scheme, which {url:?} lacks: write `USER@HOST:PATH` as `ssh://USER@HOST/PATH`, and begin a \
             directory with `file://`"
        );
        let commit = current_commit(checkout)
            .context("`--git` needs a commit, and git finds none in this checkout: run the command in a clone")?;
        let url = url.to_owned();
        Ok(Self::Git { url, commit })
    }

    /// Makes the relative dependencies of an example's manifest point to these libraries.
    pub(super) fn resolve(&self, manifest: &str) -> Result<String> {
        let mut resolved = String::new();
        let mut rest = manifest;
        while let Some((before, path_and_rest)) = rest.split_once(RELATIVE_PATH) {
            let (path, after) = path_and_rest
                .split_once('"')
                .context("a path in the manifest has no closing quote")?;
            resolved += before;
            resolved += &self.source_of(&format!("embedded-example{path}"))?;
            rest = after;
        }
        Ok(resolved + rest)
    }

    /// The keys of a dependency on the library in this directory of the repository.
    fn source_of(&self, directory: &str) -> Result<String> {
        // TOML has the escapes of JSON.
        Ok(match self {
            Self::Git { url, commit } => {
                format!("git = {}, rev = \"{commit}\"", serde_json::to_string(url)?)
            }
            Self::Path(tree) => {
                let path = serde_json::to_string(as_text(&tree.join(directory))?)?;
                format!("path = {path}")
            }
        })
    }
}

fn current_commit(checkout: &Path) -> Option<String> {
    // Without this check, git would answer for another repository that contains the checkout.
    if !checkout.join(".git").exists() {
        return None;
    }
    let mut git = program("git");
    ask(git.current_dir(checkout).args(["rev-parse", "HEAD"]))
}

/// The URL of an absolute path, on a system with this separator.
fn file_url(path: &str, separator: char) -> String {
    let path = path.replace(separator, "/");
    // A drive letter must not take the place of the host.
    let slash = if path.starts_with('/') { "" } else { "/" };
    format!("file://{slash}{}", utf8_percent_encode(&path, ESCAPED))
}

fn as_text(path: &Path) -> Result<&str> {
    path.to_str().with_context(|| {
        let shown = path.display();
        format!("the path {shown} is not UTF-8, which cargo needs: move the checkout")
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::util::process::run;
    use std::fs;

    fn git(directory: &Path, arguments: &[&str]) {
        let mut git = program("git");
        git.current_dir(directory);
        for setting in ["user.name=Ann", "user.email=ann", "commit.gpgsign=false"] {
            git.args(["-c", setting]);
        }
        run(git.args(arguments)).unwrap();
    }

    #[test]
    fn paths_become_valid_urls() {
        assert_eq!(
            file_url(r"C:\Users\Ann Lee\raftbare", '\\'),
            "file:///C:/Users/Ann%20Lee/raftbare"
        );
        assert_eq!(
            file_url(r#"/home/é/#1 "50%"?\"#, '/'),
            "file:///home/%C3%A9/%231%20%2250%25%22%3F%5C"
        );
    }

    #[test]
    #[cfg(unix)]
    fn a_path_stays_text_in_the_manifest() {
        let libraries = Libraries::Path(r#"/a "b"\c"#.into());
        assert_eq!(
            libraries
                .resolve(r#"usb = { path = "../usb", optional = true }"#)
                .unwrap(),
            r#"usb = { path = "/a \"b\"\\c/embedded-example/usb", optional = true }"#
        );
    }

    #[test]
    fn only_a_checkout_with_its_own_history_is_a_git_dependency() {
        let scratch = tempfile::tempdir().unwrap();
        let checkout = scratch.path();
        let is_git = |path: &Path| matches!(Libraries::of(path).unwrap(), Libraries::Git { .. });
        assert!(!is_git(checkout));
        git(checkout, &["init", "--quiet"]);
        assert!(!is_git(checkout), "there is no commit yet");
        git(checkout, &["commit", "-q", "--allow-empty", "-m", "first"]);
        assert!(is_git(checkout));

        let vendored = checkout.join("vendored");
        fs::create_dir(&vendored).unwrap();
        assert!(!is_git(&vendored));
    }
}
