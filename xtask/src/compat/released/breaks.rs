//! The breaks that cargo-semver-checks reports, and those that the changelog lists.

use anyhow::{Result, ensure};

/// The words with which the tool names the kind of an item.
const KINDS: [&str; 14] = [
    "associated",
    "constant",
    "enum",
    "feature",
    "field",
    "function",
    "macro",
    "method",
    "mod",
    "proc",
    "struct",
    "trait",
    "type",
    "variant",
];

/// Returns the names in backticks in the first column of the table "Breaking" of the next release.
pub(super) fn listed(changelog: &str) -> Vec<&str> {
    let next_release = changelog.split("\n## ").nth(1).unwrap_or_default();
    let mut sections = next_release.split("\n### ");
    let section = sections.find(|section| section.starts_with("Breaking\n"));
    let rows = section.unwrap_or_default().lines();
    let cells = rows.filter_map(|row| row.strip_prefix('|')?.split('|').next());
    let names = cells.flat_map(|cell| cell.split('`').skip(1).step_by(2));
    names.collect()
}

/// Returns whether a listed name is that of the item. `path::*` stands for the module and everything in it.
pub(super) fn is_listed(item: &str, listed: &[&str]) -> bool {
    // The tool gives some items with their whole path, and others without.
    let ends_with = |path: &str, end: &str| format!("::{path}").ends_with(&format!("::{end}"));
    listed.iter().any(|name| match name.strip_suffix("::*") {
        Some(module) => format!("{item}::").starts_with(&format!("{module}::")),
        None => ends_with(item, name) || ends_with(name, item),
    })
}

/// Returns the broken items in the report of a comparison that has found breaks.
pub(super) fn in_report(report: &str) -> Result<Vec<String>> {
    let failures = report.split("--- failure ").skip(1);
    let lists = failures.filter_map(|failure| Some(failure.split_once("Failed in:\n")?.1));
    let lines = lists.flat_map(|list| list.lines().take_while(|line| line.starts_with("  ")));
    let items: Vec<_> = lines.map(item).collect();
    ensure!(
        !items.is_empty(),
        "the tool has found breaks, but names no item"
    );
    Ok(items)
}

/// Returns the path of the item in a line such as `field limits of struct Stored, previously in file lib.rs:7`.
fn item(line: &str) -> String {
    let words = line
        .split_whitespace()
        .map(|word| word.trim_end_matches(','));
    let words: Vec<_> = words.filter(|word| !KINDS.contains(word)).collect();
    let path = match words[..] {
        [member, "of", owner, ..] => format!("{owner}::{member}"),
        [path, ..] => path.to_owned(),
        [] => line.to_owned(),
    };
    let segments = path.split([':', '.']).filter(|segment| !segment.is_empty());
    Vec::from_iter(segments).join("::")
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHANGELOG: &str = "# Changelog

## 0.1.2

### Breaking

| Break | You gain | Upgrade step |
|---|---|---|
| `Client::connect`, `core::Stored::limits`, `sim::late::*` | Less | Call `Client::open` |

### Changed

| `Node::start` |

## 0.1.1

### Breaking

| `Node::restart` |
";

    const REPORT: &str = "
--- failure inherent_method_missing: pub method removed or renamed ---

Description:
       ref: somewhere

Failed in:
  Client::connect, previously in file client.rs:1
  Client::connect_tls, previously in file client.rs:2
  Client::open, previously in file client.rs:3
  Node::start, previously in file node.rs:1
  Node::restart, previously in file node.rs:2

--- failure others: others ---

Failed in:
  field limits of struct Stored, previously in file stored.rs:1
  field Options.listen in server.rs:1
  mod sim::late, previously in file lib.rs:1
  function sim::late::rough, previously in file lib.rs:2
  function sim::later, previously in file lib.rs:3
";

    #[test]
    fn only_the_breaks_of_the_next_release_are_accepted() {
        let mut broken = in_report(REPORT).unwrap();
        assert_eq!(broken.len(), 10);
        broken.retain(|item| !is_listed(item, &listed(CHANGELOG)));
        let unlisted = [
            "Client::connect_tls",
            "Client::open",
            "Node::start",
            "Node::restart",
            "Options::listen",
            "sim::later",
        ];
        assert_eq!(broken, unlisted);
    }

    #[test]
    fn a_report_in_another_form_is_an_error() {
        assert!(in_report("--- failure missing ---\n\nWhere:\n  Node::start\n").is_err());
    }
}
