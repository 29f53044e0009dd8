//! `cargo xtask firmware flash` and `erase`: write to an attached board, through probe-rs or espflash.

use super::boards::{self, Board, find};
use super::build;
use super::image_format::ImageFormat;
use crate::util::{
    console,
    process::{is_installed, program, root, run},
};
use anyhow::{Context, Result, ensure};
use clap::{Args, builder::PossibleValuesParser};
use std::{
    io::{self, BufRead},
    process::{Command, Stdio},
};

const WARNING: &str = "a store may hold the last copy of acknowledged writes. Erase it only after another board has \
                       removed this node from the cluster, or to give up the whole cluster";

const NEXT: &str = "For a new cluster, erase all boards before you flash any. To rejoin a cluster, type \
                    `replace NODE` at another board. With the settings firmware, first set a node ID that was never used";

/// This chip leaves the factory locked. Only a full erase unlocks it.
pub(super) const LOCKED_CHIP: &str = "nRF52840_xxAA";

#[derive(Debug, Args)]
pub(super) struct FlashOptions {
    /// Board to flash
    #[arg(value_parser = PossibleValuesParser::new(boards::names()))]
    board: String,
    /// Use 1,000,000 baud for the links instead of 115,200; all boards of a cluster must use the same speed
    #[arg(long)]
    fast: bool,
    /// Erase the whole chip if it is locked, as a new or erased nRF52840 is; asks for confirmation
    #[arg(long)]
    unlock: bool,
}

#[derive(Debug, Args)]
pub(super) struct EraseOptions {
    /// Board to erase
    #[arg(value_parser = PossibleValuesParser::new(boards::names()))]
    board: String,
    /// Erase a Pico through a debug probe, instead of writing an erasing .uf2 file
    #[arg(long)]
    probe: bool,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
}

/// Builds the firmware of a board, and flashes it. The store stays.
pub(super) fn flash(options: &FlashOptions) -> Result<()> {
    let board = find(&options.board)?;
    let (name, chip) = (board.name, chip(board)?);
    ensure!(
        !options.unlock || chip == LOCKED_CHIP,
        "--unlock is only for the nRF52840: to erase this board, run `cargo xtask firmware erase {name}`"
    );
    let build = || match options.fast {
        true => build::fast_board(name),
        false => build::board(name),
    };
    if let Some(ImageFormat::Elf) = board.format {
        let package = root().join("embedded-example/boards").join(board.package);
        return run(installed(espflash("flash"))?
            .arg("--partition-table")
            .args([package.join("partitions.csv"), build()?]));
    }
    let mut download = installed(probe_rs("download", chip)).inspect_err(|_| {
        console::note(&format!(
            "without probe-rs, run `cargo xtask firmware build {name}`, and copy the image to the board's drive"
        ));
    })?;
    if options.unlock {
        confirm(io::stdin().lock())?;
        download.arg("--allow-erase-all");
    }
    run(download.arg(build()?)).inspect_err(|_| {
        if chip == LOCKED_CHIP && !options.unlock {
            console::note("if probe-rs says that the chip is locked, as a new or erased one is, add --unlock: that erases the chip");
        }
    })?;
    run(&mut probe_rs("reset", chip))
}

/// Erases the whole flash, so it does not matter where a firmware has put its store.
pub(super) fn erase(options: &EraseOptions) -> Result<()> {
    let board = find(&options.board)?;
    if let Some(format @ ImageFormat::Uf2(family)) = board.format
        && !options.probe
    {
        let image = build::erasing_image(family)?;
        console::note(WARNING);
        console::note(&format!(
            "{}: {}. Wait until the drive appears again. {NEXT}",
            image.display(),
            format.usage()
        ));
        return Ok(());
    }
    let mut command = installed(erase_command(board)?)?;
    if !options.yes {
        confirm(io::stdin().lock())?;
    }
    run(&mut command)
        .context("the board may still have its store: check its cable, and try again")?;
    console::note(&format!("the board is blank. {NEXT}"));
    Ok(())
}

fn erase_command(board: &Board) -> Result<Command> {
    let chip = chip(board)?;
    let mut command = match board.format {
        Some(ImageFormat::Elf) => espflash("erase-flash"),
        _ => probe_rs("erase", chip),
    };
    command.args((chip == LOCKED_CHIP).then_some("--allow-erase-all"));
    Ok(command)
}

fn chip(board: &Board) -> Result<&'static str> {
    let name = board.name;
    board
        .chip
        .with_context(|| format!("{name} is an emulator: `cargo xtask firmware` runs it"))
}

fn probe_rs(subcommand: &str, chip: &str) -> Command {
    tool("probe-rs", &[subcommand, "--chip", chip])
}

fn espflash(subcommand: &str) -> Command {
    tool("espflash", &[subcommand])
}

/// If several boards are attached, the tool asks which one to take.
fn tool(name: &str, arguments: &[&str]) -> Command {
    let mut command = program(name);
    command.args(arguments).stdin(Stdio::inherit());
    command
}

/// Fails unless the tool of this command is installed.
fn installed(command: Command) -> Result<Command> {
    let tool = command.get_program().to_string_lossy();
    let package = tool.replace("probe-rs", "probe-rs-tools");
    ensure!(
        is_installed(&tool),
        "{tool} is missing: run `cargo install --locked {package}`"
    );
    Ok(command)
}

fn confirm(mut input: impl BufRead) -> Result<()> {
    console::note(WARNING);
    eprint!("Type `yes` to erase the firmware and the store of the attached board: ");
    let mut answer = String::new();
    input.read_line(&mut answer)?;
    ensure!(
        answer.trim().eq_ignore_ascii_case("yes"),
        "the answer was not `yes`, so nothing was erased"
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::util::process::shown;

    #[test]
    fn only_yes_confirms() {
        let answers = ["", "\n", "y\n", "no\nyes\n", "yes\n", " Yes\r\n"];
        let confirming: Vec<_> = answers
            .into_iter()
            .filter(|it| confirm(it.as_bytes()).is_ok())
            .collect();
        assert_eq!(confirming, answers[4..]);
    }

    #[test]
    fn each_chip_is_erased_with_its_tool() {
        for (board, expected) in [
            ("nucleo-g474re", "probe-rs erase --chip STM32G474RETx"),
            (
                "nrf52840-dk",
                "probe-rs erase --chip nRF52840_xxAA --allow-erase-all",
            ),
            ("esp32-c3-witness", "espflash erase-flash"),
        ] {
            assert_eq!(
                shown(&erase_command(find(board).unwrap()).unwrap()),
                expected
            );
        }
        assert!(erase_command(find("qemu-mps2").unwrap()).is_err());
    }
}
