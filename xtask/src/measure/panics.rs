//! `cargo xtask panics`: finds where the core could panic on a microcontroller, and measures its code size.
//!
//! Two binaries that call the core's whole API (`xtask/footprint`) are linked for a Cortex-M3 with link-time optimization.
//! Every panic is a call into the panic machinery, so the list of these calls is complete. No call may come from the core's
//! own source, and only [known functions](KNOWN_LIBRARY_PANICS) of libraries may have such calls.

mod api;
mod program;

use crate::{
    setup::{
        size_limits::{self, MAY_BE_RAISED},
        toolchain::Toolchain,
    },
    util::process::{run, target_dir},
};
use anyhow::{Result, bail, ensure};
use program::{Frame, Program};
use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

const TARGET: &str = "thumbv7m-none-eabi";
const MANIFEST: &str = "xtask/footprint/Cargo.toml";
/// The limit for the code size of `Node` with its whole API. This includes the optional extensions, even when they are disabled.
const MAX_TEXT: u64 = 36_400;

/// Parts of the names of library functions that check only their own invariants, or panic when the heap is exhausted.
/// Other functions, such as `Vec::remove`, check an argument that the core has passed.
const KNOWN_LIBRARY_PANICS: [&str; 5] = [
    "::btree::",
    // The arrays in the nodes of a B-tree. The core has no `unsafe`, and so no use for this type.
    "<[core::mem::maybe_uninit::",
    "::peekable::",
    "::reserve",
    "alloc::raw_vec::",
];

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
    /// Returns the function that is responsible for the panic.
    fn origin(&self) -> Option<&Frame> {
        let is_checking = |frame: &&Frame| CHECKING.iter().any(|end| frame.function.ends_with(end));
        self.frames.iter().find(|frame| !is_checking(frame))
    }

    /// Returns the source location in the core, if the core itself panics.
    fn own(&self) -> Option<&Frame> {
        let frame = self.origin()?;
        // If several boxes are created, the compiler merges their out-of-memory paths, which then have no line.
        let is_merged = frame.line == 0 && self.kind == OUT_OF_MEMORY;
        (is_own(frame) && !is_merged).then_some(frame)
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
    api::check_that_all_is_called()?;
    let directory = build()?;
    let node = fs::read(directory.join("node"))?;
    let node = Program::read(&node)?;
    let whole = fs::read(directory.join("whole"))?;
    let whole = Program::read(&whole)?;
    println!("code of `Node` with its whole API: {} bytes", node.text);
    println!("with codec, notation and replica: {} bytes", whole.text);
    let mut sites = panic_sites(&node)?;
    sites.extend(panic_sites(&whole)?);
    check_own(&sites)?;
    if size_limits::hold_for(TARGET)? {
        check_libraries(&sites)?;
        ensure!(
            node.text <= MAX_TEXT,
            "`Node` takes {} bytes of code, more than {MAX_TEXT}. {MAY_BE_RAISED} in {}",
            node.text,
            file!()
        );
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

/// Returns the name of the function in [`PANICKING`] that each call of this function reaches.
fn panic_of<'a>(program: &'a Program<'_>, function: usize) -> Option<&'a String> {
    let name = &program.functions[function];
    // The compiler moves repeated instructions into such functions. They have no branches, and no place in the source.
    if name.starts_with("OUTLINED_FUNCTION") {
        let mut calls = program.calls.iter().filter(|call| call.from == function);
        return calls.find_map(|call| panic_of(program, call.to));
    }
    let panics = PANICKING.iter().any(|start| name.starts_with(start));
    panics.then_some(name)
}

fn panic_sites(program: &Program<'_>) -> Result<Vec<Site>> {
    let mut sites = Vec::new();
    for call in &program.calls {
        if let Some(kind) = panic_of(program, call.to)
            && panic_of(program, call.from).is_none()
        {
            sites.push(Site {
                kind: kind.clone(),
                frames: program.frames(call.at)?,
                function: program.functions[call.from].clone(),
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

/// Fails if the core reaches a panic in a library, outside of [`KNOWN_LIBRARY_PANICS`].
fn check_libraries(sites: &[Site]) -> Result<()> {
    let mut unknown = BTreeSet::new();
    for site in sites.iter().filter(|site| site.kind != OUT_OF_MEMORY) {
        let function = site
            .origin()
            .map_or(&site.function, |frame| &frame.function);
        if !KNOWN_LIBRARY_PANICS
            .iter()
            .any(|part| function.contains(part))
        {
            unknown.insert(format!("  {function}, called by {}\n", site.call_path()));
        }
    }
    ensure!(
        unknown.is_empty(),
        "the core has new ways to panic inside a library:\n{}if no input can cause them, add the functions to the list in {}",
        String::from_iter(unknown),
        file!()
    );
    Ok(())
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
    fn a_panic_is_attributed_to_the_core_through_unwrap_but_not_through_alloc() {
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
    }

    #[test]
    fn only_known_parts_of_the_library_may_panic() {
        let grow = (
            "alloc::raw_vec::grow",
            "/x/library/alloc/src/raw_vec/mod.rs",
        );
        let remove = ("alloc::Vec::remove", "/x/library/alloc/src/vec/mod.rs");
        assert!(check_libraries(&[site(&[grow, OWN])]).is_ok());
        assert!(check_libraries(&[site(&[remove, OWN])]).is_err());
    }
}
