//! Facts about the sources: imports run one way, the core is free of std, the docs name the right versions.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

/// The sources of a crate: module name, path, text without tests.
fn sources_in(directory: &str) -> BTreeMap<String, (String, String)> {
    let mut sources = BTreeMap::new();
    let root = root().join(directory);
    let mut directories = vec![root.clone()];
    while let Some(directory) = directories.pop() {
        for file in fs::read_dir(directory).expect("the directory is there") {
            let path = file.expect("a readable directory").path();
            if path.is_dir() {
                directories.push(path);
                continue;
            }
            let name = path.strip_prefix(&root).expect("below").with_extension("");
            let names: Vec<_> = name.iter().map(|name| name.to_string_lossy()).collect();
            let text = fs::read_to_string(&path).expect("a readable file");
            let text = text.split("#[cfg(test)]").next().unwrap_or_default();
            let source = (path.display().to_string(), text.to_owned());
            sources.insert(names.join("::"), source);
        }
    }
    sources
}

/// The layers from bottom to top. A module may import only from layers below its own.
const LAYERS: &[&[&str]] = &[
    &["ids"],
    &["options", "position", "read", "role"],
    &["config", "event"],
    &["entries::entry", "terms_and_configs"],
    &["entries::walk"],
    &["entries"],
    &["log", "quorum"],
    &["message", "leader_state::calls"],
    &["leader_state::follower"],
    &["action", "leader_state", "unstored_writes"],
    &["node"],
    &[
        "node::candidate",
        "node::contact",
        "node::events",
        "node::follower",
        "node::inputs",
        "node::kept",
        "node::leader",
        "node::lost_data",
        "node::members",
        "node::pre_vote",
        "node::queries",
        "node::read",
        "node::recovery",
        "node::snapshot",
        "node::storage",
        "node::term",
        "node::transfer",
        "node::witness",
    ],
    &["witness::row", "witness::voter"],
    &["witness::leading"],
    &["witness"],
    // At the side: forms of the values for links and people. No rule knows of them.
    &["notation", "codec::layout"],
    &["codec::error"],
    &["codec::encode", "codec::decode"],
    &["codec::envelope"],
    &["codec"],
    // On top: the node with everything around it, first the values.
    &[
        "replica::catch_up",
        "replica::contacts",
        "replica::exclusion",
        "replica::options",
        "replica::payloads",
        "replica::problem",
        "replica::snapshot",
        "replica::tickets",
        "replica::window",
    ],
    &[
        "replica::envelope",
        "replica::flow",
        "replica::member_change",
        "replica::stored",
    ],
    &["replica::chunks", "replica::send_snapshot"],
    &["replica::batch"],
    &["replica::outputs"],
    &["replica"],
    // Then the methods of a replica.
    &[
        "replica::bootstrap",
        "replica::compaction",
        "replica::inputs",
        "replica::members",
        "replica::propose",
        "replica::queries",
        "replica::read",
        "replica::retention",
        "replica::runtime_support",
        "replica::start",
        "replica::store",
        "replica::witnesses",
    ],
    &["defmt", "defmt::replica", "defmt::storage"],
    // Text only.
    &["guide"],
];

/// The module of each public name, according to the root of the crate.
fn definitions(lib: &str) -> BTreeMap<String, String> {
    let mut definitions = BTreeMap::new();
    for line in lib.lines().filter(|line| line.starts_with("pub use ")) {
        let (module, names) = line["pub use ".len()..].split_once("::").expect("a path");
        for name in names.trim_matches(['{', '}', ';', ' ']).split(',') {
            let name = name.trim().trim_end_matches('}');
            definitions.insert(name.to_owned(), module.to_owned());
        }
    }
    definitions
}

/// The paths of the names that a source uses after `prefix`, such as `codec::Reader` after `crate::`.
fn paths_after(text: &str, prefix: &str) -> Vec<String> {
    let is_path = |c: char| c.is_alphanumeric() || c == '_' || c == ':';
    let code = text
        .lines()
        .filter(|line| !line.trim_start().starts_with("//"));
    let code = code.collect::<Vec<_>>().join("\n");
    let places = code.match_indices(prefix).map(|(at, _)| at + prefix.len());
    let paths = places.flat_map(|at| {
        let rest = &code[at..];
        let path = &rest[..rest.find(|c| !is_path(c)).unwrap_or(rest.len())];
        let Some(list) = rest[path.len()..].strip_prefix('{') else {
            return vec![path.to_owned()];
        };
        let names = list.split('}').next().unwrap_or_default().split(',');
        let names = names.map(str::trim).filter(|name| !name.is_empty());
        names.map(|name| format!("{path}{name}")).collect()
    });
    paths.collect()
}

#[test]
fn imports_run_downwards_only() {
    let sources = sources_in("core/src");
    let definitions = definitions(&sources["lib"].1);
    let layer_of = |module: &str| {
        LAYERS
            .iter()
            .position(|layer| layer.contains(&module))
            .unwrap_or_else(|| panic!("module {module} has no layer: give it one in LAYERS"))
    };
    // The module of a path: as much of it as there are files.
    let module_of = |path: &str| {
        let mut starts = std::iter::successors(Some(path), |it| {
            it.rsplit_once("::").map(|(start, _)| start)
        });
        let found = starts.find(|start| sources.contains_key(*start));
        let first = path.split("::").next().unwrap_or_default();
        found.map_or_else(|| definitions.get(first).cloned(), |it| Some(it.to_owned()))
    };
    let mut seen = 0;
    for (module, (path, text)) in &sources {
        if module == "lib" {
            continue;
        }
        let mut imported = paths_after(text, "crate::");
        // Files of a directory see those below them in it; those with methods see the type in the file above.
        if let Some((parent, _)) = module.rsplit_once("::") {
            let others = paths_after(text, "use super::").into_iter();
            imported.extend(others.map(|it| format!("{parent}::{it}")));
        }
        for import in imported {
            let other = module_of(&import);
            let other = other.unwrap_or_else(|| panic!("{path}: {import} is in no module"));
            assert!(
                layer_of(&other) < layer_of(module),
                "{path} imports {import}, which is not below it"
            );
            seen += 1;
        }
    }
    assert!(
        seen > 300,
        "only {seen} imports were found: the reader of this test is broken"
    );
}

#[test]
fn the_core_uses_neither_std_nor_other_crates() {
    let manifest = read("core/Cargo.toml");
    let dependencies = manifest
        .split("[dependencies]")
        .nth(1)
        .and_then(|rest| rest.split('[').next())
        .expect("a section");
    for line in dependencies.lines().filter(|line| !line.trim().is_empty()) {
        let name = line.split(['.', ' ', '=']).next().unwrap_or_default();
        assert!(
            ["defmt", "hashbrown", "heapless"].contains(&name),
            "unexpected dependency: {line}"
        );
    }
    for (path, text) in sources_in("core/src").values() {
        for line in text
            .lines()
            .filter(|line| !line.trim_start().starts_with("//"))
        {
            assert!(!line.contains("std::"), "{path}: {line}");
        }
    }
}

/// The value of a key at the start of a line of the core's manifest.
fn manifest_value(key: &str) -> String {
    let manifest = read("core/Cargo.toml");
    let line = manifest.lines().find(|line| line.starts_with(key));
    let value = line.and_then(|line| line.split('"').nth(1));
    value.unwrap_or_else(|| panic!("no {key}")).to_owned()
}

#[test]
fn the_docs_name_the_minimum_rust_version() {
    let version = manifest_value("rust-version");
    let rust = format!("The crate `raftbare` needs Rust {version}.");
    let page = read("docs/reference/guarantees.md");
    assert!(page.contains(&rust), "{rust}");
}

/// So that it compiles, and is tested.
#[test]
fn the_readmes_show_examples_as_they_are() {
    for (readme, path, start, end) in [
        (
            "README.md",
            "core/server/examples/locks.rs",
            "use serde",
            "#[tokio::main]",
        ),
        (
            "tests/sim/README.md",
            "core/server/tests/simulated.rs",
            "#[test]",
            "```",
        ),
        (
            "tests/sim/README.md",
            "docs/tutorials/runtime.md",
            "#[test]",
            "```",
        ),
    ] {
        let readme = read(readme);
        let text = read(path);
        let program = &text[text.find(start).expect("the program")..];
        let program = program.split(end).next().expect("there is a first part");
        assert!(
            readme.contains(program),
            "{path} is not in the README:\n{program}"
        );
        assert!(program.lines().count() < 40, "{path}");
    }
}

/// The texts from which users copy a loop, by path: the core's sources with their rustdoc, the examples, and the manual.
fn shown_code() -> Vec<(String, String)> {
    let sources = ["core/src", "core/examples", "embedded-example/examples"].map(sources_in);
    let mut shown = Vec::from_iter(sources.into_iter().flat_map(BTreeMap::into_values));
    for (path, text) in &mut shown {
        if Path::new(path).starts_with(root().join("core/src")) {
            let lines = text.lines().map(str::trim_start);
            let docs = lines.filter_map(|it| it.strip_prefix("//!").or(it.strip_prefix("///")));
            *text = Vec::from_iter(docs).join("\n");
        }
    }
    let pages = ["docs/guides", "docs/tutorials"].map(sources_in);
    shown.extend(pages.into_iter().flat_map(BTreeMap::into_values));
    shown.extend(["README.md", "core/README.md"].map(|path| (path.to_owned(), read(path))));
    shown
}

#[test]
fn no_shown_loop_has_a_wildcard_or_keeps_the_node_borrowed() {
    let mut faults = Vec::new();
    for (path, text) in shown_code() {
        // The indentation of the arms, inside a `match` on an output or an action.
        let mut arms = None;
        for line in text.lines() {
            let code = line.trim_start();
            let indentation = line.len() - code.len();
            arms = arms.filter(|&arms| code.is_empty() || indentation >= arms);
            if code.starts_with("Output::") || code.starts_with("Action::") {
                arms = arms.or(Some(indentation));
            }
            let is_wildcard = arms == Some(indentation) && code.starts_with("_ =>");
            if is_wildcard || (code.starts_with("for ") && code.contains(".actions_mut() {")) {
                faults.push(format!("{path}: {code}"));
            }
        }
    }
    assert_eq!(faults, [""; 0]);
}

#[test]
fn every_row_of_the_paper_map_names_a_section() {
    let node = read("core/src/node.rs");
    let rows: Vec<&str> = node
        .lines()
        .filter(|line| line.starts_with("//! |"))
        .skip(2)
        .collect();
    assert!(rows.len() >= 20, "the paper map is gone");
    for row in rows {
        assert!(row.contains('§') && row.contains("[`"), "{row}");
    }
}
