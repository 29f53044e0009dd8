//! The applications of the tests, in packages of their own outside of this repository.

use super::{
    boards::{Board, find},
    build, emulate,
    libraries::Libraries,
    package::{
        LIGHTS, MAIN, MANIFEST, Package, UART, board_directory, example_directory, script_of,
    },
};
use crate::util::{
    long::LONG,
    process::{cargo, program, root, run},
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

/// The page with the application.
pub(crate) const TUTORIAL: &str = "docs/tutorials/boards.md";
/// The board for which the tutorial makes its package.
const BOARD: &str = "pico";
/// The packages in `embedded-example` that `cargo xtask firmware new` copies.
const STANDALONE: [&str; 2] = [LIGHTS, UART];
/// The boards that have an end of their own for the program of `lights`.
const WITH_OWN_END: [&str; 3] = ["esp32-c3", "nrf52840-dk", "nucleo-g474re"];
/// Applications in this repository: `boards/pico-pump` and so on.
const EXAMPLES: [&str; 3] = ["pump", "junction", "tank"];
/// The programs in `tests/pico/firmware`. A `.toml` file of the same name is appended to the manifest.
const TEST_FIRMWARE: [&str; 5] = ["handler", "faulty", "logged", "probed", "roomy"];
/// The program in that directory with the manual's panic handler, which must fit a small chip.
pub(super) const SMALL_SERVICE: &str = "small";
/// `pico-lights` with another `apply`.
const EDITED: &str = "edited";
/// The program in `tests/pico/firmware` whose heap leaves too little stack, and a part of the linker's message.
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
    let mut names = [&EXAMPLES[..], &TEST_FIRMWARE].concat();
    if env::var_os(LONG).is_some() {
        names.extend([UART, SMALL_SERVICE, EDITED]);
    }
    names
        .into_iter()
        .map(|name| Ok((name, image(name)?)))
        .collect()
}

/// Builds one of these applications.
fn image(name: &str) -> Result<PathBuf> {
    let (mut cargo, binaries) = cargo_for("build", name)?;
    run(&mut cargo)?;
    let built = binaries.join(name);
    if let Ok(board) = find(&board_name(name)) {
        build::show_sizes(board, &built)?;
        build::check_limits(board, &built)?;
    }
    build::convert(BOARD, &built)
}

/// Builds these files of an example for the Pico, on the libraries of the same source tree, such as that of a release.
pub(crate) fn image_on(tree: &Path, name: &str, example: &str, files: &[&str]) -> Result<PathBuf> {
    let mut package = Package::lights()?;
    package.set_program(String::new());
    for file in files {
        package.copy(&tree.join("embedded-example").join(example), file)?;
    }
    append_to_manifest(
        &mut package,
        "[dependencies.raftbare]\npath = \"../../core\"\n",
    );
    let manifest = write(package, name, tree)?;
    let (mut cargo, binaries) = build::cargo_for("build", find(BOARD)?.target)?;
    run(cargo.arg("--manifest-path").arg(manifest))?;
    build::convert(BOARD, &binaries.join(name))
}

/// Builds a package for a board under this name. Returns the path of its ELF file.
pub(super) fn build_for(board: &Board, package: Package, name: &str) -> Result<PathBuf> {
    let manifest = write(package, name, &root())?;
    let (mut cargo, binaries) = build::cargo_for("build", board.target)?;
    run(cargo.arg("--manifest-path").arg(manifest))?;
    Ok(binaries.join(name))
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

/// Types `cargo run` without `--release` in the standalone packages. Emulated Picos take the place of the debug probe.
pub(super) fn run_in_dev_profile() -> Result<()> {
    let target = find(BOARD)?.target;
    let emulator = emulate::emulator()?.join(emulate::MAIN);
    let runner = [Path::new("node"), &emulator];
    for name in STANDALONE {
        run(build::dev_cargo_for("run", target)?
            .arg(format!("--config=target.{target}.runner={runner:?}"))
            .arg("--manifest-path")
            .arg(package(name)?)
            // The number of boards, and the seed.
            .args(["--", "3", "1"])
            .arg(example_directory(name).join(script_of(name))))?;
    }
    Ok(())
}

/// Checks the formatting of the standalone packages, and of the ends of `lights`.
pub(super) fn fmt() -> Result<()> {
    for name in STANDALONE {
        run(cargo()
            .args(["fmt", "--check", "--manifest-path"])
            .arg(example_directory(name).join(MANIFEST)))?;
    }
    run(program("rustfmt")
        .args(["--edition", "2024", "--check"])
        .args(WITH_OWN_END.map(|board| board_directory(board).join("lights.rs"))))
}

/// The commands that lint the applications which are not in the workspace of the boards.
pub(super) fn clippy_commands() -> Result<Vec<Command>> {
    let names = STANDALONE
        .into_iter()
        .chain(TEST_FIRMWARE)
        .chain([SMALL_SERVICE]);
    let mut commands = Vec::new();
    for name in names {
        commands.push(cargo_for("clippy", name)?.0);
    }
    // Each of these packages checks the libraries again, for another chip.
    if env::var_os(LONG).is_some() {
        for name in WITH_OWN_END {
            let board = find(name)?;
            let package = Package::lights_for(board)?;
            let manifest = write(package, &format!("{LIGHTS}-{name}"), &root())?;
            let (mut clippy, _) = build::cargo_for("clippy", board.target)?;
            clippy.arg("--manifest-path").arg(manifest);
            commands.push(clippy);
        }
    }
    Ok(commands)
}

/// A bash function that gives the tutorial's `cargo build --release` the toolchain and the cache of all other firmware.
///
/// The reader adds the target with rustup, which this machine may lack.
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
    ln -s {target} target
    ({variables}{build})
}}
"#
    ))
}

/// Makes the package of an application. Returns a cargo command for the package, and the directory of its binary.
fn cargo_for(subcommand: &str, name: &str) -> Result<(Command, PathBuf)> {
    let (mut cargo, binaries) = build::cargo_for(subcommand, find(BOARD)?.target)?;
    cargo.arg("--manifest-path").arg(package(name)?);
    Ok((cargo, binaries))
}

/// Makes the package of an application. Returns the path of its manifest.
pub(super) fn package(name: &str) -> Result<PathBuf> {
    let test_firmware = root().join(format!("tests/pico/firmware/{name}.rs"));
    let package = match name {
        LIGHTS => Package::lights()?,
        UART => Package::uart()?,
        EDITED => Package::lights()?
            .with_released_command()?
            .with_edited_apply(),
        _ if EXAMPLES.contains(&name) => {
            package_around(&board_directory(&board_name(name)).join(MAIN))?
        }
        SMALL_SERVICE => package_around(&test_firmware)?.without_old_stores(find(BOARD)?),
        _ => package_around(&test_firmware)?,
    };
    write(package, name, &root())
}

/// The package of `lights`, with another program.
fn package_around(source: &Path) -> Result<Package> {
    with_program(Package::lights()?, source)
}

/// Replaces the program of a package by an example.
pub(super) fn with_program(mut package: Package, source: &Path) -> Result<Package> {
    let program = example(source)?;
    package.set_program(program.main);
    for module in program.modules {
        let file = module.file_name().context("a module has no file name")?;
        let text = fs::read_to_string(&module)?;
        package.set(&format!("src/{}", file.display()), text);
    }
    let additions = source.with_extension("toml");
    if additions.exists() {
        let additions = fs::read_to_string(additions)?;
        append_to_manifest(&mut package, &additions);
        if additions.contains("[dependencies.defmt]") {
            package.copy_build_files(&board_directory(DEFMT_MODEL))?;
        }
    }
    Ok(package)
}

fn append_to_manifest(package: &mut Package, tables: &str) {
    package.edit(MANIFEST, |manifest| format!("{manifest}\n{tables}"));
}

/// Extracts an example from this repository, with its modules: those beside it, and those from other directories.
fn example(source: &Path) -> Result<Program> {
    let main = fs::read_to_string(source)?;
    let path = |line: &str| {
        let path = line.strip_prefix("#[path = \"")?.strip_suffix("\"]")?;
        Some(source.parent()?.join(path))
    };
    let sibling = |line: &str| {
        let name = line.strip_prefix("mod ")?.strip_suffix(';')?;
        Some(source.with_file_name(format!("{name}.rs"))).filter(|file| file.exists())
    };
    let module = |line| path(line).or_else(|| sibling(line));
    Ok(Program {
        modules: main.lines().filter_map(module).collect(),
        main: main
            .lines()
            .filter(|line| path(line).is_none())
            .flat_map(|line| [line, "\n"])
            .collect(),
    })
}

/// Writes a package that depends on the libraries in `tree`. Returns the path of its manifest.
pub(super) fn write(mut package: Package, name: &str, tree: &Path) -> Result<PathBuf> {
    package.rename(name);
    package.write(&directory().join(name), &Libraries::Path(tree.to_owned()))
}

/// A directory for this copy of the repository, outside of it.
fn directory() -> PathBuf {
    let mut hasher = DefaultHasher::new();
    root().hash(&mut hasher);
    env::temp_dir().join(format!("raftbare-{:016x}", hasher.finish()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::util::readme::blocks;

    #[test]
    fn an_example_brings_each_of_its_modules_once() {
        for (package, names) in [
            (UART, &["image.rs", "reset.rs"][..]),
            ("boards/pico-pump", &["pump.rs"]),
        ] {
            let main = root().join(format!("embedded-example/{package}/src/main.rs"));
            let modules = example(&main).unwrap().modules;
            let files = modules.iter().filter(|file| file.exists());
            let files = Vec::from_iter(files.filter_map(|file| file.file_name()));
            assert_eq!(files, names);
            assert_eq!(modules.len(), names.len());
        }
    }

    #[test]
    fn the_guide_shows_the_panic_handler_of_the_small_service() {
        let read = |path: &str| fs::read_to_string(root().join(path)).unwrap();
        let guide = read("docs/guides/hardware.md");
        let handler = blocks(&guide, "rust").next().unwrap();
        assert!(read(&format!("tests/pico/firmware/{SMALL_SERVICE}.rs")).contains(handler));
    }

    #[test]
    fn the_pages_show_the_lights_as_they_are() {
        let read = |path| fs::read_to_string(root().join(path)).unwrap();
        let main = read("embedded-example/lights/src/main.rs");
        let library = read("embedded-example/lights/src/lib.rs");
        assert!(blocks(&read(TUTORIAL), "rust").eq([&*library, &*main]));
        let script = read("embedded-example/lights/lights.txt");
        assert!(blocks(&read(TUTORIAL), "text").any(|block| block == script));
        let readme = read("embedded-example/README.md");
        let excerpt = blocks(&readme, "rust").next().unwrap();
        assert_eq!(excerpt.lines().find(|it| !main.contains(it)), None);
    }
}
