//! Builds and converts the firmware of the boards.

use super::boards::{self, Board, find};
use super::dist;
use super::elf;
use super::image_format::ImageFormat;
use super::link_check;
use super::sizes::Sizes;
use super::uf2::{self, Family};
use crate::{
    setup::{
        size_limits,
        toolchain::{Toolchain, remapped_paths},
    },
    util::{
        console,
        process::{cargo, root, run, target_dir},
    },
};
use anyhow::{Context, Result, bail};
use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

/// The workspace of the boards.
pub(crate) const MANIFEST: &str = "embedded-example/boards/Cargo.toml";

/// The libraries that the boards share.
const LIBRARIES: [&str; 2] = ["board-common", "board-usb"];

/// The packages with the binaries that check the core in QEMU.
pub(super) const QEMU_CHECKS: [&str; 2] = ["qemu-checks", "qemu-small"];

/// Checks the formatting of all boards.
pub(crate) fn fmt() -> Result<()> {
    let mut fmt = cargo();
    fmt.args(["fmt", "--check", "--manifest-path", MANIFEST]);
    for package in [&LIBRARIES[..], &QEMU_CHECKS, &boards::packages()].concat() {
        fmt.args(["-p", package]);
    }
    run(&mut fmt)
}

/// The commands that lint all packages: one for each chip and set of features.
pub(super) fn clippy_commands() -> Result<Vec<Command>> {
    let mut commands = Vec::new();
    for group in boards::groups() {
        let mut names: Vec<_> = group.iter().map(|board| board.package).collect();
        let first = group.first().context("there is no board")?;
        if first.chip.is_none() {
            names.extend(QEMU_CHECKS);
        }
        let (clippy, _) = cargo_for_packages("clippy", &names, first.target, first.features)?;
        commands.push(clippy);
    }
    Ok(commands)
}

/// Builds all boards; returns the images for users, and how to install each.
pub(crate) fn images() -> Result<Vec<(PathBuf, &'static str)>> {
    let mut images = build(|_| true)?;
    for family in [Family::Rp2040, Family::Rp2350] {
        let image = erasing_image(family)?;
        let name = image.file_stem().unwrap_or_default().to_string_lossy();
        let usage = "erases the firmware and the store: first read docs/guides/hardware.md";
        images.push((dist::add(&name, &image)?, usage));
    }
    Ok(images)
}

/// As [`images`], but only for these boards.
pub(crate) fn images_of(names: &[&str]) -> Result<Vec<(PathBuf, &'static str)>> {
    build(|board| names.contains(&board.name))
}

/// Builds boards for a test, which fails if one exceeds its size limits.
pub(super) fn build_within_limits(is_wanted: impl Fn(&Board) -> bool) -> Result<()> {
    build(&is_wanted)?;
    let mut wanted = boards::groups().flatten().filter(|board| is_wanted(board));
    wanted.try_for_each(|board| check_limits(board, &elf_file(board)))
}

pub(super) fn build(is_wanted: impl Fn(&Board) -> bool) -> Result<Vec<(PathBuf, &'static str)>> {
    let mut images = Vec::new();
    for group in boards::groups() {
        let group: Vec<_> = group.iter().filter(|board| is_wanted(board)).collect();
        if group.is_empty() {
            continue;
        }
        let programs = compile(&group, &[])?;
        for board in group {
            let image = finish(board, &programs, board.name)?.image;
            images.extend(image.zip(board.format.map(ImageFormat::usage)));
        }
    }
    Ok(images)
}

/// Builds one board; returns where its firmware is.
pub(crate) fn board(name: &str) -> Result<PathBuf> {
    board_with(name, &[])
}

/// Builds the firmware of a board; returns the file that its boot loader takes.
pub(crate) fn image(name: &str) -> Result<PathBuf> {
    Ok(board(name)?.with_extension("uf2"))
}

/// As [`board`], with links at 1,000,000 baud.
pub(crate) fn fast_board(name: &str) -> Result<PathBuf> {
    board_with(name, &["fast-links"])
}

/// Builds one board, and says where its image is and how to install it.
pub(super) fn board_for_user(name: &str, is_fast: bool) -> Result<()> {
    let build = if is_fast { fast_board } else { board };
    let firmware = build(name)?;
    if let Some(format) = find(name)?.format {
        let image = format.file(&firmware);
        let shown = image.strip_prefix(root()).unwrap_or(&image).display();
        console::note(&format!("{shown}: {}", format.usage()));
    }
    Ok(())
}

/// Converts a user's ELF file to the format that a board accepts without a debug probe. Returns the path of the result.
pub(crate) fn convert(name: &str, program: &Path) -> Result<PathBuf> {
    let board = find(name)?;
    let Some(format) = board.format else {
        bail!("{name} is an emulator: it runs the program as it is");
    };
    let shown = program.display();
    let elf = fs::read(program).with_context(|| format!("cannot read {shown}"))?;
    if let Err(reason) = link_check::check(board, &elf) {
        let Board {
            target, package, ..
        } = board;
        bail!(
            "{shown} cannot run on the board {name}: {reason}. Check the board's name. Build with the target {target}, and \
             with the linker arguments in embedded-example/boards/{package}/build.rs"
        );
    }
    let file = format.file(program);
    fs::write(&file, format.bytes(&elf).context(shown.to_string())?)
        .with_context(|| format!("cannot write {}", file.display()))?;
    console::note(&format!("{}: {}", file.display(), format.usage()));
    Ok(file)
}

/// Writes the image that erases the whole flash of a Pico, and returns its path.
pub(super) fn erasing_image(family: Family) -> Result<PathBuf> {
    let (name, flash_len) = match family {
        Family::Rp2040 => ("pico-erase.uf2", 2 << 20),
        Family::Rp2350 => ("pico2-erase.uf2", 4 << 20),
    };
    let directory = target_dir().join("firmware");
    fs::create_dir_all(&directory)?;
    let file = directory.join(name);
    fs::write(&file, uf2::blank(flash_len, family))
        .with_context(|| format!("cannot write {}", file.display()))?;
    Ok(file)
}

/// Builds packages of the boards, with features or without; returns the directory of their programs.
pub(crate) fn packages(names: &[&str], target: &str, features: &[&str]) -> Result<PathBuf> {
    let (mut cargo, programs) = cargo_for_packages("build", names, target, features)?;
    run(&mut cargo)?;
    Ok(programs)
}

/// The command with which [`board`] builds a board, and the target of the board.
pub(crate) fn board_build(name: &str) -> Result<(Command, &'static str)> {
    let board = find(name)?;
    let (mut cargo, _) =
        cargo_for_packages("build", &[board.package], board.target, board.features)?;
    cargo.args(["--bin", board.program()]);
    Ok((cargo, board.target))
}

fn cargo_for_packages(
    subcommand: &str,
    names: &[&str],
    target: &str,
    features: &[&str],
) -> Result<(Command, PathBuf)> {
    let (mut cargo, programs) = cargo_for(subcommand, target)?;
    cargo
        .args(["--locked", "--manifest-path", MANIFEST])
        .args(names.iter().flat_map(|name| ["-p", name]))
        .args(features.iter().map(|name| format!("--features={name}")));
    Ok((cargo, programs))
}

/// A cargo command for a board, without a manifest yet, and its output directory. All packages share their dependencies.
pub(crate) fn cargo_for(subcommand: &str, target: &str) -> Result<(Command, PathBuf)> {
    let (mut cargo, directory) = cargo_without_profile(subcommand, target)?;
    // The code is the same without line tables, and compiles faster.
    cargo.env("CARGO_PROFILE_RELEASE_DEBUG", "false");
    cargo.arg("--release");
    Ok((cargo, directory.join("release")))
}

/// Like [`cargo_for`], without `--release`.
pub(super) fn dev_cargo_for(subcommand: &str, target: &str) -> Result<Command> {
    let (mut cargo, _) = cargo_without_profile(subcommand, target)?;
    imitate_rustup_library(&mut cargo, "dev");
    Ok(cargo)
}

/// If cargo builds the standard library, gives it the settings of the one from rustup, whatever the profile says.
pub(super) fn imitate_rustup_library(cargo: &mut Command, profile: &str) {
    for package in ["core", "alloc", "compiler_builtins"] {
        for setting in [
            "opt-level=3",
            "debug-assertions=false",
            "overflow-checks=false",
        ] {
            cargo.arg(format!(
                "--config=profile.{profile}.package.{package}.{setting}"
            ));
        }
    }
}

fn cargo_without_profile(subcommand: &str, target: &str) -> Result<(Command, PathBuf)> {
    let directory = target_dir().join("boards");
    let mut cargo = Toolchain::for_target(target)?.cargo(subcommand);
    cargo
        .env("DEFMT_LOG", "info")
        // This keeps the firmware's size independent of the build directory.
        .env("CARGO_ENCODED_RUSTFLAGS", remapped_paths().join("\u{1f}"))
        .arg("--target-dir")
        .arg(&directory);
    Ok((cargo, directory.join(target)))
}

/// `cargo build` with the profile of the boards, so that the standard library is not built again.
///
/// Do not use it for the main workspace: there the library has other paths, and would replace that of the boards.
pub(crate) fn cargo_like_boards(target: &str) -> Result<Command> {
    let manifest = fs::read_to_string(root().join(MANIFEST))?;
    let profile = manifest
        .lines()
        .skip_while(|line| *line != "[profile.release]")
        .skip(1);
    let settings = profile.take_while(|line| !line.is_empty());
    let settings = settings.filter(|line| !line.starts_with("debug"));
    let (mut cargo, _) = cargo_for("build", target)?;
    cargo.args(settings.map(|line| format!("--config=profile.release.{line}")));
    Ok(cargo)
}

fn board_with(name: &str, features: &[&str]) -> Result<PathBuf> {
    let board = find(name)?;
    let programs = compile(&[board], features)?;
    let image_name = [&[name], features].concat().join("-");
    Ok(finish(board, &programs, &image_name)?.elf)
}

/// Compiles boards with the same chip and features; returns the directory of their programs.
fn compile(boards: &[&Board], features: &[&str]) -> Result<PathBuf> {
    let first = boards.first().context("there is no board")?;
    let names: Vec<_> = boards.iter().map(|board| board.package).collect();
    let (mut cargo, programs) = cargo_for_packages(
        "build",
        &names,
        first.target,
        &[first.features, features].concat(),
    )?;
    cargo.args(boards.iter().flat_map(|board| ["--bin", board.program()]));
    run(&mut cargo)?;
    Ok(programs)
}

/// The files of a firmware.
struct Files {
    elf: PathBuf,
    /// The image for users, with its name and version.
    image: Option<PathBuf>,
}

/// Copies the firmware of a board from the directory of the programs, makes the image for users, and prints the sizes.
fn finish(board: &Board, programs: &Path, image_name: &str) -> Result<Files> {
    let built = programs.join(board.program());
    let firmware = elf_file(board);
    fs::create_dir_all(
        firmware
            .parent()
            .context("the path has no parent directory")?,
    )?;
    fs::copy(&built, &firmware).with_context(|| format!("cannot copy {}", built.display()))?;
    let mut image = None;
    if let Some(format) = board.format {
        let file = format.file(&firmware);
        fs::write(&file, format.bytes(&fs::read(&firmware)?)?)?;
        image = Some(dist::add(image_name, &file)?);
    }
    show_sizes(board, &firmware)?;
    Ok(Files {
        elf: firmware,
        image,
    })
}

fn elf_file(board: &Board) -> PathBuf {
    target_dir().join(format!("firmware/{}.elf", board.name))
}

pub(super) fn show_sizes(board: &Board, firmware: &Path) -> Result<()> {
    let Sizes { flash, memory } = sizes(firmware)?;
    console::note(&format!(
        "{}: {flash} bytes of flash, {memory} of static memory, in {}",
        board.name,
        firmware.strip_prefix(root()).unwrap_or(firmware).display()
    ));
    Ok(())
}

/// Fails if a board's firmware exceeds its limits. They only detect growth, so a user's build never checks them.
pub(super) fn check_limits(board: &Board, firmware: &Path) -> Result<()> {
    if size_limits::hold_for(board.target)? {
        sizes(firmware)?.check(board.name, &board.limits)?;
    }
    Ok(())
}

pub(super) fn sizes(firmware: &Path) -> Result<Sizes> {
    let elf = fs::read(firmware)?;
    let segments = elf::segments(&elf).context("the firmware is not an ELF file")?;
    Ok(Sizes::of(&segments))
}
