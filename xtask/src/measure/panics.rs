//! `cargo xtask panics`: finds where the core could panic on a microcontroller, and measures its code size and stack use.
//!
//! Two binaries that call the core's whole API (`xtask/footprint`) are linked for a Cortex-M3 with link-time optimization.
//! Every panic is a call into the panic machinery, so the list of these calls is complete. No call may come from the core's
//! own source. Calls inside libraries such as `alloc` are kept in a baseline, which must not grow.

mod program;

use crate::{
    setup::{size_limits, toolchain::Toolchain},
    util::process::{root, run, target_dir},
};
use anyhow::{Context, Result, bail};
use program::{Frame, Program};
use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

const TARGET: &str = "thumbv7m-none-eabi";
const MANIFEST: &str = "xtask/footprint/Cargo.toml";
const BASELINE: &str = "xtask/footprint/panics.txt";
/// Limit for the code size of a node with all of its documented API. This includes the optional extensions, even when
/// they are disabled.
const MAX_TEXT: u64 = 33_100;
const TARGET_TEXT: u64 = 28_000;

/// Functions that always panic. Their callers are the places where panics come from.
const PANICKING: [&str; 14] = [
    "panicked",
    "__rustc::rust_begin_unwind",
    "__rustc::__rust_alloc_error_handler",
    "core::panicking::",
    "core::option::unwrap_failed",
    "core::option::expect_failed",
    "core::result::unwrap_failed",
    "core::slice::index::slice_",
    "core::slice::copy_from_slice_impl::len_mismatch_fail",
    "core::str::slice_error_fail",
    "core::cell::panic_",
    "alloc::alloc::handle_alloc_error",
    "alloc::raw_vec::handle_error",
    "alloc::raw_vec::capacity_overflow",
];

/// The function that is called if memory is exhausted.
const OUT_OF_MEMORY: &str = "core::panicking::panic_nounwind_fmt";

/// Library functions that check their arguments. Their panics are attributed to the caller.
const CHECKING: [&str; 6] = [
    "::index",
    "::index_mut",
    "::unwrap",
    "::expect",
    "::copy_from_slice",
    "::split_at",
];

/// A call that panics.
#[derive(Debug, Clone)]
struct Site {
    /// The function that is called.
    kind: String,
    frames: Vec<Frame>,
    /// The function that contains the call.
    function: String,
}

impl Site {
    /// Returns the source location in the core, if the core itself panics.
    fn own(&self) -> Option<&Frame> {
        let is_checking = |frame: &&Frame| CHECKING.iter().any(|end| frame.function.ends_with(end));
        let frame = self.frames.iter().find(|frame| !is_checking(frame))?;
        // If several boxes are created, the compiler merges their out-of-memory paths, which then have no line.
        let is_merged = frame.line == 0 && self.kind == OUT_OF_MEMORY;
        (is_own(frame) && !is_merged).then_some(frame)
    }

    /// Returns the library file that panics, without the machine-specific part of its path.
    fn library(&self) -> String {
        if self.frames.first().is_some_and(is_own) {
            return "alloc/src/alloc.rs".into();
        }
        let file = self.frames.first().map_or("", |frame| &frame.file);
        let file = file.rsplit_once("/library/").map_or(file, |(_, rest)| rest);
        let file = file
            .rsplit_once("/registry/src/")
            .map_or(file, |(_, rest)| rest);
        // Ignore the registry's directory and the crate's version.
        let parts: Vec<&str> = file
            .split('/')
            .filter(|part| !part.starts_with("index."))
            .collect();
        parts.join("/")
    }

    /// Returns the innermost line of the core that leads to the panic, or else the function that was not inlined.
    fn call_path(&self) -> String {
        match self.frames.iter().find(|frame| is_own(frame)) {
            Some(frame) => place(frame),
            None => self.function.clone(),
        }
    }
}

fn is_own(frame: &Frame) -> bool {
    frame.file.contains("core/src/") && !frame.file.contains("/library/")
}

fn place(frame: &Frame) -> String {
    let file = frame
        .file
        .rsplit_once("core/src/")
        .map_or(&*frame.file, |(_, rest)| rest);
    format!("core/src/{file}:{} {}", frame.line, frame.function)
}

pub(crate) fn run_all() -> Result<()> {
    let checks_sizes = size_limits::hold_for(TARGET)?;
    let directory = build()?;
    let node = fs::read(directory.join("node"))?;
    let node = Program::read(&node)?;
    println!(
        "code of a node, all of the documented API: {} bytes of at most {MAX_TEXT}; wanted {TARGET_TEXT}",
        node.text
    );
    if checks_sizes && node.text > MAX_TEXT {
        bail!(
            "a node takes {} bytes of code, but the limit is {MAX_TEXT}",
            node.text
        );
    }
    let whole = fs::read(directory.join("whole"))?;
    let whole = Program::read(&whole)?;
    println!("with codec, notation and replica: {} bytes", whole.text);
    stacks(&node);
    stacks(&whole);
    let mut sites = panic_sites(&node)?;
    sites.extend(panic_sites(&whole)?);
    check_own(&sites)?;
    let counts = show_library_panics(&sites);
    if checks_sizes {
        check_baseline(&counts)?;
    }
    Ok(())
}

/// A cargo command for the programs of `xtask/footprint`.
pub(crate) fn footprint_cargo(subcommand: &str) -> Result<Command> {
    let mut command = cargo_for(subcommand, Path::new(MANIFEST))?;
    command.arg("--locked");
    Ok(command)
}

/// A cargo command for that package or a copy. Builds and lints share its flags, so the standard library is compiled once.
pub(crate) fn cargo_for(subcommand: &str, manifest: &Path) -> Result<Command> {
    let mut command = Toolchain::for_target(TARGET)?.cargo(subcommand);
    command
        .args(["--release", "--manifest-path"])
        .arg(manifest)
        // Compilers report the stack size of functions only on request, and stable ones only with this override.
        .env("RUSTFLAGS", "-Zemit-stack-sizes")
        .env("RUSTC_BOOTSTRAP", "1")
        .arg("--target-dir")
        .arg(output_directory());
    Ok(command)
}

fn output_directory() -> PathBuf {
    target_dir().join("footprint")
}

fn programs_directory() -> PathBuf {
    output_directory().join(TARGET).join("release")
}

/// Builds both programs, and returns their directory.
fn build() -> Result<PathBuf> {
    run(footprint_cargo("build")?.args(["--bin=node", "--bin=whole"]))?;
    Ok(programs_directory())
}

/// Returns the bytes of machine code in the program that was last built under this name.
pub(crate) fn code_size(name: &str) -> Result<u64> {
    let file = fs::read(programs_directory().join(name))?;
    Ok(Program::read(&file)?.text)
}

fn panics(name: &str) -> bool {
    PANICKING.iter().any(|start| name.starts_with(start))
}

fn panic_sites(program: &Program<'_>) -> Result<Vec<Site>> {
    let mut sites = Vec::new();
    for call in &program.calls {
        let (from, to) = (
            &program.functions[call.from].name,
            &program.functions[call.to].name,
        );
        if panics(to) && !panics(from) {
            sites.push(Site {
                kind: to.clone(),
                frames: program.frames(call.at)?,
                function: from.clone(),
            });
        }
    }
    if sites.is_empty() {
        bail!(
            "found no panics at all, which is implausible: the relocations of the program were not read"
        );
    }
    Ok(sites)
}

fn check_own(sites: &[Site]) -> Result<()> {
    let own: Vec<_> = sites
        .iter()
        .filter_map(|site| Some((site, site.own()?)))
        .collect();
    for (site, frame) in &own {
        eprintln!("{}: {}", place(frame), site.kind);
    }
    match own.len() {
        0 => {
            println!("panics that come from the source of the core: 0");
            Ok(())
        }
        count => bail!("{count} calls in the source of the core can panic"),
    }
}

/// The counts by file of the library. The kind is left out: the compiler merges panicking functions with equal code,
/// and which name remains depends on the directory of the build.
fn counts(sites: &[Site]) -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
    for site in sites {
        *counts.entry(site.library()).or_default() += 1;
    }
    counts
}

/// Prints the panics inside of libraries, with their call paths. Returns their counts, as the rows of the baseline.
fn show_library_panics(sites: &[Site]) -> String {
    let mut rows = String::new();
    for (library, count) in &counts(sites) {
        rows += &format!("{count:>4}  {library}\n");
        println!("{count:>4}  {library}");
        let is_same = |site: &&Site| site.library() == *library;
        let mut call_paths: Vec<_> = sites.iter().filter(is_same).map(Site::call_path).collect();
        call_paths.sort();
        call_paths.dedup();
        call_paths
            .iter()
            .for_each(|call_path| println!("        {call_path}"));
    }
    println!("panics inside of the library: {}", sites.len());
    rows
}

/// Like sizes, the counts depend on the compiler and on how its library was built.
fn check_baseline(rows: &str) -> Result<()> {
    let found = target_dir().join("footprint/panics.txt");
    fs::write(&found, rows)?;
    let kept = fs::read_to_string(root().join(BASELINE))
        .with_context(|| format!("cannot read {BASELINE}"))?;
    let more: Vec<_> = rows.lines().filter(|row| grows(row, &kept)).collect();
    if !more.is_empty() {
        bail!(
            "there are new ways to panic inside of the library:\n{}\nif they are unavoidable, copy {} to {BASELINE}",
            more.join("\n"),
            found.display()
        );
    }
    Ok(())
}

/// Returns whether a row is new, or has a higher count than the baseline for its file.
fn grows(row: &str, kept: &str) -> bool {
    let parse = |row: &str| -> Option<(usize, String)> {
        let (count, rest) = row.trim().split_once("  ")?;
        Some((count.parse().ok()?, rest.to_owned()))
    };
    let Some((count, what)) = parse(row) else {
        return true;
    };
    let known = kept.lines().filter_map(parse).find(|(_, it)| *it == what);
    known.is_none_or(|(known, _)| count > known)
}

/// Prints the maximum stack use of each entry point, including its callees. The allocator and panic handling are not counted.
fn stacks(program: &Program<'_>) {
    let Some(start) = program.functions.iter().position(|it| it.name == "start") else {
        return;
    };
    let mut depths = Depths {
        program,
        known: BTreeMap::new(),
    };
    println!("{:<34}{:>8}", "entry point", "stack");
    for call in program.calls.iter().filter(|call| call.from == start) {
        let name = &program.functions[call.to].name;
        let (bytes, is_recursive) = depths.of(call.to, &mut Vec::new());
        let note = if is_recursive {
            "  and more: it calls itself"
        } else {
            ""
        };
        let name = name.rsplit("::").next().unwrap_or(name);
        println!("{name:<34}{bytes:>6} B{note}");
    }
}

struct Depths<'a, 'b> {
    program: &'a Program<'b>,
    known: BTreeMap<usize, (u64, bool)>,
}

impl Depths<'_, '_> {
    /// Returns the maximum stack use of a function and its callees, and whether they recurse. A cycle is counted once.
    fn of(&mut self, function: usize, call_path: &mut Vec<usize>) -> (u64, bool) {
        if let Some(&known) = self.known.get(&function) {
            return known;
        }
        if call_path.contains(&function) {
            return (0, true);
        }
        call_path.push(function);
        let program = self.program;
        let called = program.calls.iter().filter(|call| call.from == function);
        let called = called.filter(|call| !panics(&program.functions[call.to].name));
        let mut deepest = 0;
        let mut is_recursive = false;
        for call in called {
            let (bytes, has_cycle) = self.of(call.to, call_path);
            deepest = deepest.max(bytes);
            is_recursive |= has_cycle;
        }
        call_path.pop();
        let depth = (
            deepest + program.functions[function].stack.unwrap_or_default(),
            is_recursive,
        );
        self.known.insert(function, depth);
        depth
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn site(frames: &[(&str, &str)]) -> Site {
        let frame = |&(function, file): &(&str, &str)| Frame {
            function: function.to_owned(),
            file: file.to_owned(),
            line: 7,
        };
        Site {
            kind: "core::panicking::panic".to_owned(),
            frames: frames.iter().map(frame).collect(),
            function: "outer".to_owned(),
        }
    }

    const OWN: (&str, &str) = ("raftbare::node::Node::send", "/tree/core/src/node.rs");

    #[test]
    fn a_panic_is_the_cores_own_if_nothing_but_a_check_is_between() {
        let option = "/x/library/core/src/option.rs";
        let tree = ("alloc::Tree::pop", "/x/library/alloc/src/tree.rs");
        let unwrap = ("core::option::Option<u8>::unwrap", option);
        assert!(site(&[OWN]).own().is_some());
        assert!(site(&[unwrap, OWN]).own().is_some());
        assert!(site(&[unwrap, tree, OWN]).own().is_none());
        assert!(site(&[tree]).own().is_none());
        assert_eq!(
            site(&[tree, OWN]).call_path(),
            "core/src/node.rs:7 raftbare::node::Node::send"
        );
        assert_eq!(site(&[tree]).call_path(), "outer");
        assert_eq!(site(&[unwrap, tree]).library(), "core/src/option.rs");
    }

    #[test]
    fn a_list_grows_by_new_files_and_by_larger_counts() {
        let kept = "   2  a.rs\n";
        assert!(!grows("   2  a.rs", kept));
        assert!(!grows("   1  a.rs", kept));
        assert!(grows("   3  a.rs", kept));
        assert!(grows("   1  b.rs", kept));
    }

    #[test]
    fn the_baseline_allows_its_own_rows_and_no_more() {
        let kept = fs::read_to_string(root().join(BASELINE)).unwrap();
        assert!(!kept.lines().any(|row| grows(row, &kept)), "{kept}");
        assert!(grows("9999  alloc/src/alloc.rs", &kept));
    }
}
