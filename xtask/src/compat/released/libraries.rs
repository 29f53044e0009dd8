//! The files that a cargo build has made, as its messages name them.

use crate::util::process::run_and_capture;
use anyhow::{Context, Result};
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    process::Command,
};

#[derive(Debug, Default, Clone)]
pub(super) struct Libraries {
    /// The file of each library, by the name that programs use.
    pub(super) files: BTreeMap<String, PathBuf>,
    /// The values of `-L`: directories with indirect dependencies, native libraries and linker scripts.
    pub(super) search: BTreeSet<String>,
    /// The programs and examples of the build, by their main source file.
    programs: BTreeMap<PathBuf, PathBuf>,
}

impl Libraries {
    /// Runs a build. With a `target`, libraries for this machine are left out.
    pub(super) fn of(build: &mut Command, target: Option<&str>) -> Result<Self> {
        let messages = run_and_capture(build.arg("--message-format=json-render-diagnostics"))?;
        Self::parse(&messages, target)
    }

    fn parse(messages: &str, target: Option<&str>) -> Result<Self> {
        let messages = messages.lines().map(serde_json::from_str);
        let messages: Result<Vec<Value>, _> = messages.collect();
        let mut messages = messages.context("cargo writes no JSON")?;
        messages.sort_by_cached_key(preference);
        let is_wanted =
            |file: &Path| target.is_none_or(|name| file.iter().any(|part| part == name));
        let mut libraries = Self::default();
        for message in &messages {
            let linked = texts(&message["linked_paths"]);
            libraries.search.extend(linked.map(str::to_owned));
            let about = |field| message["target"][field].as_str().unwrap_or_default();
            if let Some(program) = message["executable"].as_str() {
                let source = about("src_path").into();
                libraries.programs.insert(source, program.into());
            }
            match library(message) {
                Some(file) if is_wanted(&file) => libraries.add(about("name"), file),
                // Macros run on this machine, as do their dependencies.
                Some(file) => libraries.search_beside(&file),
                None => {}
            }
        }
        Ok(libraries)
    }

    /// The program that was built from a source. Examples of the same name overwrite each other, so they are left out.
    pub(super) fn program(&self, source: &Path) -> Option<&PathBuf> {
        let program = self.programs.get(source)?;
        let same = self.programs.values().filter(|other| *other == program);
        (same.count() == 1).then_some(program)
    }

    /// Adds a library, or replaces the library of that name.
    pub(super) fn add(&mut self, name: &str, file: PathBuf) {
        self.search_beside(&file);
        self.files.insert(name.to_owned(), file);
    }

    fn search_beside(&mut self, file: &Path) {
        let search = |directory: &Path| format!("dependency={}", directory.display());
        self.search.extend(file.parent().map(search));
    }
}

fn texts(list: &Value) -> impl Iterator<Item = &str> {
    let values = list.as_array().into_iter().flatten();
    values.filter_map(Value::as_str)
}

/// The library in a message. The file beside the metadata is preferred: a build with other features overwrites the copy
/// that has no hash in its name.
fn library(message: &Value) -> Option<PathBuf> {
    let file = |end| texts(&message["filenames"]).find(|name| name.ends_with(end));
    if message["target"]["kind"][0] == "proc-macro" {
        return file("").map(PathBuf::from);
    }
    let rlib = file(".rlib")?;
    Some(Path::new(file(".rmeta").unwrap_or(rlib)).with_extension("rlib"))
}

/// Orders libraries of the same name. Programs get the newest version, and not the copy for
/// build scripts, which has fewer features.
fn preference(message: &Value) -> (Vec<u64>, usize) {
    let id = message["package_id"].as_str().unwrap_or_default();
    let version = id.rsplit(['#', '@']).next().unwrap_or_default();
    (
        version
            .split('.')
            .map_while(|part| part.parse().ok())
            .collect(),
        texts(&message["features"]).count(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_newest_library_for_the_target_is_chosen() {
        let message = |version: &str, directory: &str| {
            let message = json!({
                "package_id": format!("source#list@{version}"),
                "target": { "name": "list" },
                "filenames": [format!("{directory}/list.rlib"), format!("{directory}/deps/{version}.rmeta")],
            });
            format!("{message}\n")
        };
        let messages = [("0.10.0", "arm"), ("0.9.1", "arm"), ("1.0.0", "host")];
        let messages = messages.map(|(version, directory)| message(version, directory));
        let libraries = Libraries::parse(&messages.concat(), Some("arm")).unwrap();
        assert_eq!(libraries.files["list"], Path::new("arm/deps/0.10.0.rlib"));
        assert!(libraries.search.contains("dependency=host/deps"));
    }
}
