//! Applications in packages of their own, outside of this repository: made and built as the README says.

use super::{boards::find, build};
use crate::{
    long::LONG,
    process::{JSON, compile_and_read, root},
    readme::blocks,
};
use anyhow::{Context, Result};
use std::{
    env, fs,
    hash::{DefaultHasher, Hash, Hasher},
    path::{Path, PathBuf},
};

/// The board for which the README makes its package.
const BOARD: &str = "pico";
/// The board package whose files a new package begins with.
const MODEL: &str = "pico-pump";
/// Applications in this repository: `boards/pico-pump` and so on.
const EXAMPLES: [&str; 2] = ["pump", "junction"];
/// A program with its own HardFault handler.
const HANDLER: &str = "tests/pico/firmware/handler.rs";
/// Only a long run links these programs. Other runs check their sources.
pub(crate) const LONG_PROGRAMS: [(&str, &str); 2] = [
    ("tank", "embedded-example/boards/pico-tank/src/main.rs"),
    ("faulty", "tests/pico/firmware/faulty.rs"),
];

/// The name of an example in the table of boards.
fn board_name(example: &str) -> String {
    format!("{BOARD}-{example}")
}

/// A program, and the modules beside it.
struct Program {
    main: String,
    modules: Vec<PathBuf>,
}

/// Builds the program of the README and the examples; returns the name and the image of each.
pub(crate) fn images() -> Result<Vec<(&'static str, PathBuf)>> {
    let readme = fs::read_to_string(root().join("embedded-example/README.md"))?;
    let block = |language| blocks(&readme, language).next();
    let main = block("rust").context("the README has no program")?;
    let manifest = block("toml").context("the README has no manifest")?;
    let own = Program {
        main: main.to_owned(),
        modules: Vec::new(),
    };
    let mut programs = vec![
        ("lights", own),
        ("handler", example(&root().join(HANDLER))?),
    ];
    for name in EXAMPLES {
        let source = boards().join(board_name(name)).join("src/main.rs");
        programs.push((name, example(&source)?));
    }
    if env::var_os(LONG).is_some() {
        for (name, source) in LONG_PROGRAMS {
            programs.push((name, example(&root().join(source))?));
        }
    }
    let programs = programs.into_iter();
    programs
        .map(|(name, program)| Ok((name, image(name, &program, manifest)?)))
        .collect()
}

/// Takes a program out of this repository. Modules that it borrows from other folders go with it.
fn example(source: &Path) -> Result<Program> {
    let main = fs::read_to_string(source)?;
    let path = |line: &str| {
        let path = line.strip_prefix("#[path = \"")?.strip_suffix("\"]")?;
        Some(source.parent()?.join(path))
    };
    Ok(Program {
        modules: main.lines().filter_map(path).collect(),
        main: main
            .lines()
            .filter(|line| path(line).is_none())
            .flat_map(|line| [line, "\n"])
            .collect(),
    })
}

fn image(name: &str, program: &Program, manifest: &str) -> Result<PathBuf> {
    let package = folder().join(name);
    let model = boards().join(MODEL);
    for file in ["build.rs", ".cargo/config.toml"] {
        write(&package.join(file), &fs::read_to_string(model.join(file))?)?;
    }
    fs::copy(boards().join("Cargo.lock"), package.join("Cargo.lock"))?;
    let repository = root().display().to_string().replace('\\', "/");
    let manifest = manifest
        .replace("\"lights\"", &format!("\"{name}\""))
        .replace("../raftbare", &repository);
    write(&package.join("Cargo.toml"), &manifest)?;
    write(&package.join("src/main.rs"), &program.main)?;
    for module in &program.modules {
        let file = module.file_name().context("a module is a file")?;
        write(
            &package.join("src").join(file),
            &fs::read_to_string(module)?,
        )?;
    }
    let (mut cargo, programs) = build::cargo_build(find(BOARD)?.target)?;
    compile_and_read(
        cargo
            .arg(JSON)
            .arg("--manifest-path")
            .arg(package.join("Cargo.toml")),
    )?;
    let built = programs.join(name);
    if let Ok(board) = find(&board_name(name)) {
        build::check_sizes(board, &built)?;
    }
    build::convert(BOARD, &built)
}

fn boards() -> PathBuf {
    root().join("embedded-example/boards")
}

/// A folder for this copy of the repository, outside of it.
fn folder() -> PathBuf {
    let mut hasher = DefaultHasher::new();
    root().hash(&mut hasher);
    env::temp_dir().join(format!("raftbare-{:016x}", hasher.finish()))
}

/// Writes a file, unless it has this text: then cargo need not build anew.
fn write(path: &Path, text: &str) -> Result<()> {
    if fs::read_to_string(path).is_ok_and(|old| old == text) {
        return Ok(());
    }
    fs::create_dir_all(path.parent().context("it is in a folder")?)?;
    fs::write(path, text).with_context(|| format!("cannot write {}", path.display()))
}
