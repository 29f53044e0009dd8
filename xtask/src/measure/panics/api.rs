//! Checks that the programs in `xtask/footprint` call each public function of the core. The linker drops all others, with their panics.

use crate::util::process::root;
use anyhow::{Result, ensure};
use std::{fs, path::Path};

/// The lists of calls. Each call has the form `Type::function(`.
const CALLERS: [&str; 2] = [
    "xtask/footprint/src/node_api.rs",
    "xtask/footprint/src/whole.rs",
];

pub(super) fn check_that_all_is_called() -> Result<()> {
    let mut calls = String::new();
    for file in CALLERS {
        calls += &fs::read_to_string(root().join(file))?;
    }
    let mut missing = public_functions_below(&root().join("core/src"))?;
    ensure!(!missing.is_empty(), "found no function in core/src");
    missing.retain(|function| !has_call(&calls, function));
    ensure!(
        missing.is_empty(),
        "nothing checks these functions for panics: {}. Call them in {}",
        missing.join(", "),
        CALLERS.join(" or ")
    );
    Ok(())
}

fn has_call(calls: &str, function: &str) -> bool {
    let is_at = |start| calls.contains(&format!("{start}{function}("));
    [' ', '(', ':'].into_iter().any(is_at)
}

fn public_functions_below(path: &Path) -> Result<Vec<String>> {
    if path.extension().is_some_and(|extension| extension == "rs") {
        return Ok(public_functions(&fs::read_to_string(path)?));
    }
    let mut functions = Vec::new();
    if path.is_dir() {
        for entry in fs::read_dir(path)? {
            functions.extend(public_functions_below(&entry?.path())?);
        }
    }
    Ok(functions)
}

/// Returns the free functions and the inherent methods outside of macros. This relies on rustfmt's indentation.
fn public_functions(source: &str) -> Vec<String> {
    let mut functions = Vec::new();
    let mut owner = "";
    for line in source.lines() {
        if let Some(header) = line.strip_prefix("impl") {
            let after_generics = match header.strip_prefix(' ') {
                Some(rest) => rest,
                None => header.split_once("> ").unwrap_or_default().1,
            };
            owner = first_name(after_generics);
        } else if let Some(name) = public_function(line) {
            functions.push(name.to_owned());
        } else if let Some(name) = line.strip_prefix("    ").and_then(public_function) {
            functions.push(format!("{owner}::{name}"));
        }
    }
    functions
}

fn public_function(line: &str) -> Option<&str> {
    let item = line.strip_prefix("pub ")?.trim_start_matches("const ");
    item.strip_prefix("fn ").map(first_name)
}

fn first_name(code: &str) -> &str {
    code.split(['<', '(', ' ']).next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn public_functions_are_named_with_their_types() {
        let source = "pub fn decode<'a>(\nimpl Node {\n    pub const fn id(&self) {\n    pub(crate) fn send() {\n\
                      impl<P: AsRef<[u8]>> Record<'_, P> {\n    pub fn encode(\n";
        let expected = ["decode", "Node::id", "Record::encode"];
        assert_eq!(public_functions(source), expected);
    }

    #[test]
    fn a_call_of_a_similar_name_does_not_count() {
        let calls = " NewSnapshot::position(any()); drain(Node::log_start(any()));";
        assert!(has_call(calls, "Node::log_start"));
        assert!(!has_call(calls, "Node::log"));
        assert!(!has_call(calls, "Snapshot::position"));
    }
}
