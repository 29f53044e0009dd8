//! No module imports another one in a circle, in Rust and in TypeScript. So each part can be read, and changed, after those
//! below it.
//!
//! In Rust, the test looks at each directory: its files, each together with its own directory, and the parent file. A name counts
//! for the file that defines it. A parent that only declares a child, or re-exports its names, does not import it. Nor does a
//! child import its parent by using the parent's own type: the type with the parent's name, or one that the child has an
//! `impl` for.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Component, Path, PathBuf};

/// The modules, each with those that it imports.
type Imports = BTreeMap<String, BTreeSet<String>>;

/// The source directories of crates.
const RUST: &[&str] = &[
    "core/kv/src",
    "core/rules/src",
    "core/server/src",
    "core/service/src",
    "core/src",
    "embedded-example/emulator/src",
    "embedded-example/src",
    "tests/sim/src",
    "wasm/src",
    "xtask/src",
];

/// Here, a module is a file.
const TYPESCRIPT: &[&str] = &["wasm/js/src", "wasm/visualizer/src"];

/// Returns the files in a directory and below it, with their texts. The paths are relative to the directory.
fn files(directory: &str, endings: &[&str]) -> Vec<(PathBuf, String)> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("..")
        .join(directory);
    let (mut directories, mut files) = (vec![root.clone()], Vec::new());
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(&directory).expect("the directory is there") {
            let path = entry.expect("a readable directory").path();
            let ending = path.extension().and_then(|it| it.to_str()).unwrap_or("");
            if path.is_dir() {
                directories.push(path);
            } else if endings.contains(&ending) {
                let text = fs::read_to_string(&path).expect("a text");
                files.push((path.strip_prefix(&root).expect("below").to_owned(), text));
            }
        }
    }
    files
}

/// A path in Rust, such as `["link", "frame", "Kind"]`.
type Names<'a> = Vec<&'a str>;

fn is_in_name(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

/// Splits Rust into names, literals and signs, without comments and without the tests at its end.
fn tokens(text: &str) -> Vec<&str> {
    let code = text.split("mod tests {\n").next();
    let (mut rest, mut tokens) = (code.unwrap_or_default(), Vec::new());
    while let Some(first) = rest.chars().next() {
        let len = match rest.as_bytes() {
            [b'/', b'/', ..] => rest.find('\n'),
            [b'r', b'#', b'"', ..] => rest[3..].find("\"#").map(|at| at + 5),
            [b'r', b'"', ..] => rest[2..].find('"').map(|at| at + 3),
            [b'"', string @ ..] => {
                let mut is_escaped = false;
                let end = string.iter().position(|&byte| {
                    let is_end = byte == b'"' && !is_escaped;
                    is_escaped = byte == b'\\' && !is_escaped;
                    is_end
                });
                end.map(|at| at + 2)
            }
            [b':', b':', ..] | [b'\'' | b'\\', b'"', ..] => Some(2),
            _ if is_in_name(first) => rest.find(|it| !is_in_name(it)),
            _ => Some(first.len_utf8()),
        };
        let (token, after) = rest.split_at(len.unwrap_or(rest.len()));
        if !first.is_whitespace() && !token.starts_with("//") {
            tokens.push(token);
        }
        rest = after;
    }
    tokens
}

/// Takes a path, or a tree of paths in braces, from `tokens`. Returns each path with the name that `use` gives it.
fn take_paths<'a>(tokens: &mut &[&'a str], mut path: Names<'a>) -> Vec<(&'a str, Names<'a>)> {
    while let [name, "::", rest @ ..] = *tokens {
        path.push(name);
        *tokens = rest;
    }
    match *tokens.split_off_first().expect("a complete path") {
        "{" => {
            let mut paths = Vec::new();
            while tokens[0] != "}" {
                paths.extend(take_paths(tokens, path.clone()));
                *tokens = tokens.strip_prefix(&[","]).unwrap_or(tokens);
            }
            *tokens = &tokens[1..];
            return paths;
        }
        "self" => {}
        name => path.push(name),
    }
    if let ["as", name, rest @ ..] = *tokens {
        *tokens = rest;
        return vec![(name, path)];
    }
    vec![(path[path.len() - 1], path)]
}

/// The paths in a file of Rust.
#[derive(Default)]
struct Source<'a> {
    /// The names from `use`, which other files can import from this file.
    names: BTreeMap<&'a str, Names<'a>>,
    /// The paths that the file needs for its own code.
    needs: Vec<Names<'a>>,
    /// The types that the file has an `impl` for.
    implements: Vec<&'a str>,
}

impl<'a> Source<'a> {
    fn read(text: &'a str) -> Self {
        let (mut source, mut words) = (Self::default(), BTreeSet::new());
        let mut tokens = &tokens(text)[..];
        loop {
            match tokens {
                ["pub", "use", rest @ ..] | ["pub", "(", _, ")", "use", rest @ ..] => {
                    tokens = rest;
                    source.names.extend(take_paths(&mut tokens, Vec::new()));
                }
                ["use", rest @ ..] => {
                    tokens = rest;
                    for (name, path) in take_paths(&mut tokens, Vec::new()) {
                        source.needs.push(path.clone());
                        source.names.insert(name, path);
                    }
                }
                ["mod", _, rest @ ..] => tokens = rest,
                [_, "::", ..] => {
                    let paths = take_paths(&mut tokens, Vec::new()).into_iter();
                    source.needs.extend(paths.map(|(_, path)| path));
                }
                [word, rest @ ..] => {
                    words.insert(*word);
                    tokens = rest;
                }
                [] => break,
            }
        }
        let used = words.iter().filter_map(|word| source.names.get(word));
        source.needs.extend(used.cloned());
        for line in text.lines().filter(|line| line.starts_with("impl")) {
            let subject = line
                .rsplit_once(" for ")
                .or_else(|| line.trim_end_matches(" {").split_once("> "));
            let subject = subject.map_or(&line["impl".len()..], |(_, it)| it).trim();
            source
                .implements
                .extend(subject.split(|it| !is_in_name(it)).next());
        }
        source
    }

    /// Returns whether `path` names the own type of `parent`, a module above this file.
    fn is_own_type(&self, path: &[&str], parent: &[&str]) -> bool {
        let parent = parent.last().unwrap_or(&"").replace('_', "");
        let mut types = path.iter().filter(|it| it.starts_with(char::is_uppercase));
        types.any(|it| it.eq_ignore_ascii_case(&parent) || self.implements.contains(it))
    }
}

/// Returns the module that defines the item that module `from` calls `path`. For other crates, that is the module which
/// names the crate.
fn origin<'a>(
    sources: &BTreeMap<Names<'a>, Source<'a>>,
    from: &[&'a str],
    path: &[&'a str],
) -> Names<'a> {
    match path {
        [] => from.to_vec(),
        ["crate", rest @ ..] => origin(sources, &[], rest),
        ["self", rest @ ..] => origin(sources, from, rest),
        ["super", rest @ ..] => origin(sources, &from[..from.len().saturating_sub(1)], rest),
        [name, rest @ ..] => {
            let child = [from, &[name]].concat();
            if sources.contains_key(&child) {
                return origin(sources, &child, rest);
            }
            match sources.get(from).and_then(|it| it.names.get(name)) {
                Some(path) if path[0] != *name => origin(sources, from, &[path, rest].concat()),
                _ => from.to_vec(),
            }
        }
    }
}

/// Returns the imports within each directory of a crate. The parent file of directory `a` is `a::self`.
fn rust_imports(files: &[(PathBuf, String)]) -> Imports {
    let mut sources = BTreeMap::new();
    let has_library = files.iter().any(|(path, _)| path == Path::new("lib.rs"));
    for (path, text) in files {
        let names = path.iter().map(|it| it.to_str().expect("a name"));
        let mut module: Names = names.map(|it| it.trim_end_matches(".rs")).collect();
        if module == [if has_library { "lib" } else { "main" }] {
            module.clear();
        }
        if !module.contains(&"tests") {
            sources.insert(module, Source::read(text));
        }
    }
    let mut imports = Imports::new();
    for (from, source) in &sources {
        for path in &source.needs {
            let to = origin(&sources, from, path);
            if to == *from || (from.starts_with(&to) && source.is_own_type(path, &to)) {
                continue;
            }
            // The import counts in the innermost directory that has both modules.
            let depth = from.iter().zip(&to).take_while(|(a, b)| a == b).count();
            let name = |module: &[&str]| [module, &["self"]].concat()[..=depth].join("::");
            imports.entry(name(from)).or_default().insert(name(&to));
        }
    }
    imports
}

fn typescript_imports(directory: &str) -> Imports {
    let mut imports = Imports::new();
    for (path, text) in files(directory, &["ts", "tsx"]) {
        let paths = text.split(" from \"").skip(1);
        let paths = paths.filter_map(|rest| rest.split('"').next());
        let here = path.parent().expect("a directory");
        let own = paths.filter(|it| it.starts_with('.'));
        let found = own.map(|it| plain(&here.join(it))).collect();
        imports.insert(plain(&path), found);
    }
    imports
}

/// Returns a path without its ending and without `.` and `..`.
fn plain(path: &Path) -> String {
    let mut plain = PathBuf::new();
    for component in path.with_extension("").components() {
        match component {
            Component::ParentDir => drop(plain.pop()),
            Component::Normal(name) => plain.push(name),
            _ => {}
        }
    }
    plain.to_string_lossy().into_owned()
}

/// Returns modules that import each other in a circle, if there are any.
fn circle(imports: &Imports) -> Vec<&String> {
    let mut left: BTreeSet<_> = imports.keys().collect();
    // What imports nothing that is left is in no circle.
    loop {
        let is_free = |it: &&String| imports[*it].iter().all(|other| !left.contains(other));
        let free: Vec<_> = left.iter().copied().filter(|it| is_free(it)).collect();
        if free.is_empty() {
            break;
        }
        left.retain(|it| !free.contains(it));
    }
    let Some(&start) = left.first() else {
        return Vec::new();
    };
    // Each of the others imports one of them, so a walk comes back some time.
    let mut walk = vec![start];
    loop {
        let last = walk[walk.len() - 1];
        let next = imports[last].iter().find(|it| left.contains(it));
        let next = next.expect("the others are removed");
        if let Some(place) = walk.iter().position(|it| *it == next) {
            return walk.split_off(place);
        }
        walk.push(next);
    }
}

/// Returns circles that share no import, until the other imports have no circle.
fn circles(mut imports: Imports) -> Vec<String> {
    let mut circles = Vec::new();
    loop {
        let mut walk: Vec<_> = circle(&imports).into_iter().cloned().collect();
        let Some(first) = walk.first() else {
            return circles;
        };
        walk.push(first.clone());
        for pair in walk.windows(2) {
            imports
                .get_mut(&pair[0])
                .expect("a module")
                .remove(&pair[1]);
        }
        circles.push(walk.join(" > "));
    }
}

#[test]
fn no_module_imports_itself_through_others() {
    let rust = RUST.iter();
    let rust = rust.map(|directory| (directory, rust_imports(&files(directory, &["rs"]))));
    let typescript = TYPESCRIPT.iter();
    let typescript = typescript.map(|directory| (directory, typescript_imports(directory)));
    let mut found = Vec::new();
    for (directory, imports) in rust.chain(typescript) {
        let count: usize = imports.values().map(BTreeSet::len).sum();
        assert!(
            count > 2,
            "{directory}: this test does not read the imports"
        );
        found.extend(
            circles(imports)
                .iter()
                .map(|it| format!("{directory}: {it}")),
        );
    }
    assert!(found.is_empty(), "circles:\n{}", found.join("\n"));
}

/// Returns the circles of a small crate in which `a/b/x.rs` imports `a/b/y.rs`, with more code in the parent and in `y.rs`.
fn planted(parent: &str, y: &str) -> Vec<String> {
    let parent = format!("mod x; mod y; pub use x::X; pub struct B; const MAX: u8 = 1; {parent}");
    let files = [
        ("lib.rs", "mod a; mod c; pub use a::b::X as Renamed;"),
        ("a.rs", "pub mod b;"),
        ("a/b.rs", &parent),
        ("a/b/x.rs", "use super::y::Y; pub struct X(Y);"),
        ("a/b/y.rs", y),
        ("c.rs", "use crate::a::b::B; pub struct C(B);"),
    ];
    circles(rust_imports(
        &files.map(|(path, text)| (path.into(), text.into())),
    ))
}

#[test]
fn a_cycle_within_a_directory_is_found() {
    for y in [
        "use super::x::X;",
        "use super::{B, X};",
        "use crate::Renamed;",
        "use crate::a::{b::{x::{self as other}, B}};",
        "use crate::a::b; struct Y(b::X);",
        r#"fn f() { g('"', "\"//", super::X::new()) }"#,
    ] {
        assert_eq!(planted("", y), ["a::b::x > a::b::y > a::b::x"], "{y}");
    }
}

#[test]
fn a_cycle_between_directories_is_found() {
    assert_eq!(planted("", "use crate::c::C;"), ["a > c > a"]);
}

#[test]
fn a_child_can_use_a_parent_that_does_not_use_it() {
    let y = "use super::MAX; // super::X";
    assert!(planted("", y).is_empty());
    let circle = "a::b::self > a::b::x > a::b::y > a::b::self";
    assert_eq!(planted("fn f(x: X) {}", y), [circle]);
}

#[test]
fn a_child_can_always_use_the_own_type_of_its_parent() {
    let parent = "struct Other<T>(T, X);";
    assert!(planted(parent, "use super::B;").is_empty());
    assert!(planted(parent, "use super::Other;\nimpl<T> Other<T> {\n}").is_empty());
    assert_eq!(planted(parent, "use super::Other;").len(), 1);
}

#[test]
fn an_import_cycle_is_found() {
    let imports = [("a", "b"), ("b", "c"), ("c", "d"), ("d", "b"), ("e", "a")];
    let mut imports: Imports = imports
        .map(|(from, to)| (from.to_owned(), [to.to_owned()].into()))
        .into();
    assert_eq!(circle(&imports), ["b", "c", "d"]);
    imports.insert("d".into(), [].into());
    assert!(circle(&imports).is_empty());
}
