//! Applications in packages of their own, outside of this repository: made and built as the tutorial says.

use super::{boards::find, build};
use crate::util::{
    process::{root, run},
    readme::blocks,
};
use anyhow::{Context, Result, ensure};
use std::{
    env,
    ffi::OsStr,
    fs,
    hash::{DefaultHasher, Hash, Hasher},
    path::{Path, PathBuf},
    process::Command,
};

/// The page with the application, and with the manifest that all packages here use.
pub(crate) const TUTORIAL: &str = "docs/tutorials/boards.md";
/// The board for which the tutorial makes its package.
const BOARD: &str = "pico";
/// The board package whose files a new package begins with.
const MODEL: &str = "pico-pump";
/// The application of the tutorial. It is only linted here: `cargo xtask tutorials` builds and runs it.
const LIGHTS: &str = "lights";
/// Applications in this repository: `boards/pico-pump` and so on.
const EXAMPLES: [&str; 3] = ["pump", "junction", "tank"];
/// The programs in `tests/pico/firmware`. A `.toml` file of the same name is appended to the manifest.
const TEST_FIRMWARE: [&str; 5] = ["handler", "faulty", "logged", "probed", "roomy"];
/// The program in that directory whose heap leaves too little stack, and a part of the linker's message.
const TOO_ROOMY: &str = "stackless";
const TOO_ROOMY_ERROR: &str = "pass a smaller size to heap!";
/// The board package whose files a package with defmt begins with.
const DEFMT_MODEL: &str = "pico-defmt";

/// The name of an example in the table of boards.
fn board_name(example: &str) -> String {
    format!("{BOARD}-{example}")
}

/// A program, and the modules beside it.
struct Program {
    main: String,
    modules: Vec<PathBuf>,
}

/// Builds the examples and the test firmware, within their size limits. Returns the name and the image of each.
pub(crate) fn images() -> Result<Vec<(&'static str, PathBuf)>> {
    let names = [&EXAMPLES[..], &TEST_FIRMWARE].concat();
    let build = |name| {
        let (mut cargo, binaries) = cargo_for("build", name)?;
        run(&mut cargo)?;
        let built = binaries.join(name);
        if let Ok(board) = find(&board_name(name)) {
            build::show_sizes(board, &built)?;
            build::check_limits(board, &built)?;
        }
        Ok((name, build::convert(BOARD, &built)?))
    };
    names.into_iter().map(build).collect()
}

/// Checks that the linker rejects a heap that leaves too little stack.
pub(super) fn check_heap_limit() -> Result<()> {
    let output = cargo_for("build", TOO_ROOMY)?.0.output()?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(
        !output.status.success() && errors.contains(TOO_ROOMY_ERROR),
        "the build of `{TOO_ROOMY}` should fail with {TOO_ROOMY_ERROR:?}, but says:\n{errors}"
    );
    Ok(())
}

/// The commands that lint the applications which are not in the workspace of the boards.
pub(super) fn clippy_commands() -> Result<Vec<Command>> {
    let names = [LIGHTS].into_iter().chain(TEST_FIRMWARE);
    names.map(|name| Ok(cargo_for("clippy", name)?.0)).collect()
}

/// A bash function that gives the tutorial's `cargo build --release` the toolchain and the cache of all other firmware.
///
/// The reader adds the target with rustup, which this machine may lack. Cargo identifies a dependency by its path, so the
/// function also resolves the link to the checkout.
pub(crate) fn tutorial_cargo() -> Result<String> {
    let quote = |word: &OsStr| format!("'{}'", word.to_string_lossy().replace('\'', r"'\''"));
    let (cargo, binaries) = build::cargo_for("build", find(BOARD)?.target)?;
    let variables = cargo.get_envs().map(|(name, value)| match value {
        Some(value) => format!("export {}={}; ", quote(name), quote(value)),
        None => format!("unset {}; ", quote(name)),
    });
    let variables: String = variables.collect();
    let words = [cargo.get_program()].into_iter().chain(cargo.get_args());
    let build = words.map(quote).collect::<Vec<_>>().join(" ");
    let target = binaries.ancestors().nth(2).context("no target directory")?;
    let target = quote(target.as_os_str());
    Ok(format!(
        r#"cargo() {{
    if [ "$*" != "build --release" ]; then command cargo "$@"; return; fi
    sed -i.relative "s|\.\./raftbare|$(cd ../raftbare && pwd -P)|" Cargo.toml
    ln -s {target} target
    ({variables}{build})
}}
"#
    ))
}

/// Makes the package of an application. Returns a cargo command for the package, and the directory of its binary.
fn cargo_for(subcommand: &str, name: &str) -> Result<(Command, PathBuf)> {
    let page = fs::read_to_string(root().join(TUTORIAL))?;
    let block = |language| blocks(&page, language).next();
    let program = if name == LIGHTS {
        Program {
            main: block("rust").context("the tutorial has no program")?.into(),
            modules: Vec::new(),
        }
    } else if EXAMPLES.contains(&name) {
        example(&boards().join(board_name(name)).join("src/main.rs"))?
    } else {
        example(&root().join(format!("tests/pico/firmware/{name}.rs")))?
    };
    let manifest = block("toml").context("the tutorial has no manifest")?;
    let additions = root().join(format!("tests/pico/firmware/{name}.toml"));
    let manifest = match additions.exists() {
        true => format!("{manifest}\n{}", fs::read_to_string(additions)?),
        false => manifest.to_owned(),
    };
    let manifest = write_package(name, &program, &manifest)?;
    let (mut cargo, binaries) = build::cargo_for(subcommand, find(BOARD)?.target)?;
    cargo.arg("--manifest-path").arg(manifest);
    Ok((cargo, binaries))
}

/// Extracts an example from this repository, with the modules that it includes from other directories.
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

/// Returns the path of the manifest.
fn write_package(name: &str, program: &Program, manifest: &str) -> Result<PathBuf> {
    let package = directory().join(name);
    let has_defmt = manifest.contains("[dependencies.defmt]");
    let model = boards().join(if has_defmt { DEFMT_MODEL } else { MODEL });
    for file in ["build.rs", ".cargo/config.toml"] {
        write(&package.join(file), &fs::read_to_string(model.join(file))?)?;
    }
    fs::copy(boards().join("Cargo.lock"), package.join("Cargo.lock"))?;
    let repository = root().display().to_string().replace('\\', "/");
    let manifest = manifest
        .replace(&format!("\"{LIGHTS}\""), &format!("\"{name}\""))
        .replace("../raftbare", &repository);
    write(&package.join("Cargo.toml"), &manifest)?;
    write(&package.join("src/main.rs"), &program.main)?;
    for module in &program.modules {
        let file = module
            .file_name()
            .context("the module's path has no file name")?;
        write(
            &package.join("src").join(file),
            &fs::read_to_string(module)?,
        )?;
    }
    Ok(package.join("Cargo.toml"))
}

fn boards() -> PathBuf {
    root().join("embedded-example/boards")
}

/// A directory for this copy of the repository, outside of it.
fn directory() -> PathBuf {
    let mut hasher = DefaultHasher::new();
    root().hash(&mut hasher);
    env::temp_dir().join(format!("raftbare-{:016x}", hasher.finish()))
}

/// Writes a file unless its content is unchanged, so that cargo need not rebuild.
fn write(path: &Path, text: &str) -> Result<()> {
    if fs::read_to_string(path).is_ok_and(|old| old == text) {
        return Ok(());
    }
    fs::create_dir_all(path.parent().context("the path has no parent directory")?)?;
    fs::write(path, text).with_context(|| format!("cannot write {}", path.display()))
}
