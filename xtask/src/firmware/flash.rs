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
    io::{self, BufRead, IsTerminal},
    process::{Command, Stdio},
};

const WARNING: &str = "a store may hold the last copy of acknowledged writes. Erase it only after another board has \
                       removed this node from the cluster, or to give up the whole cluster";

const NEXT: &str = "For a new cluster, erase all boards before you flash any. To rejoin a cluster, type \
                    `replace NODE` at another board. With the settings firmware, first set a node ID that was never used";

const SLOW_PROBE: &str = "erasing the whole chip through a probe takes many minutes. Without --probe, this command \
                          writes a .uf2 file, which is quicker, but erases only the first 2 MiB of a Pico, or 4 MiB of a Pico 2";

const ONE_BOARD: &str = "the tool's list does not show node IDs. Unless you erase all boards, attach only the right one to \
                         this computer, and power the others from another supply";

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
    /// Erase a Pico through a debug probe, instead of writing an erasing .uf2 file; takes many minutes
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
        console::note(ONE_BOARD);
        confirm(io::stdin().lock())?;
        download.arg("--allow-erase-all");
    }
    run(download.arg(build()?)).inspect_err(|_| {
        if chip == LOCKED_CHIP && !options.unlock {
            console::note("if probe-rs says that the chip is locked, as a new or erased one is, add --unlock: that erases the chip");
        }
    })?;
    console::note("if probe-rs asks again, choose the same probe");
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
    if let Some(ImageFormat::Uf2(_)) = board.format {
        console::note(SLOW_PROBE);
    }
    let mut command = installed(erase_command(board)?)?;
    console::note(ONE_BOARD);
    if !options.yes {
        confirm(io::stdin().lock())?;
    }
    run(&mut command).context(
        "the board may still have its store: fix what the tool reports above, and try again",
    )?;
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

/// If several boards are attached, the tool asks which one to take. Only a person may answer: the input of a script can be
/// anything, such as the list of its loop, and would choose the wrong board.
fn tool(name: &str, arguments: &[&str]) -> Command {
    let mut command = program(name);
    command.args(arguments);
    if io::stdin().is_terminal() {
        command.stdin(Stdio::inherit());
    }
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
    use std::fs;

    #[test]
    fn only_the_runners_of_the_nucleo_and_the_dk_let_the_chip_reset() {
        const FLAGS: &str = " --no-catch-reset --no-catch-hardfault\"";
        for (packages, may_reset) in [
            ("nucleo-g474re nucleo-g474re-pump nrf52840-dk", true),
            ("pico pico2 pico-defmt pico-junction pico-pump", false),
            ("pico-tank ../lights ../uart", false),
        ] {
            for package in packages.split(' ') {
                let path = format!("embedded-example/boards/{package}/.cargo/config.toml");
                let config = fs::read_to_string(root().join(path)).unwrap();
                let runner = config.lines().find(|line| line.starts_with("runner"));
                let runner = runner.unwrap();
                assert_eq!(runner.ends_with(FLAGS), may_reset, "{package}");
                assert_eq!(runner.contains("--no-catch"), may_reset, "{package}");
            }
        }
    }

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

    /// Runs `erase` in a child process, which has its own standard input and `PATH`.
    #[cfg(unix)]
    mod with_several_probes {
        use super::*;
        use clap::FromArgMatches;
        use rustix::fs::{Mode, OFlags, open};
        use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
        use std::{env, fs::File, io::Write, os::unix::fs::PermissionsExt};

        const ARGUMENTS: &str = "XTASK_TEST_ERASE";
        const TOOL: &str =
            "#!/bin/sh\necho Selection: >&2\nread -r probe && echo \"erased $probe\" >&2\n";

        /// Returns the keyboard of a new terminal, and the input that a program gets from that terminal.
        fn terminal() -> Result<(File, File)> {
            let keyboard = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY)?;
            grantpt(&keyboard)?;
            unlockpt(&keyboard)?;
            let flags = OFlags::RDONLY | OFlags::NOCTTY;
            let input = open(ptsname(&keyboard, [])?, flags, Mode::empty())?;
            Ok((keyboard.into(), input.into()))
        }

        /// Returns whether the command succeeds, and its standard error.
        fn erase_with(arguments: &str, input: impl Into<Stdio>) -> (bool, String) {
            let directory = tempfile::tempdir().unwrap();
            let output = Command::new(env::current_exe().unwrap())
                .args(["--nocapture", "flash::tests::with_several_probes"])
                .env(ARGUMENTS, arguments)
                .env("PATH", directory.path())
                .stdin(input)
                .output()
                .unwrap();
            let text = String::from_utf8(output.stderr).unwrap();
            (output.status.success(), text)
        }

        /// The child writes the tools: in the parent, a fork of another test could keep them open, and so not executable.
        fn child(arguments: &str) -> Result<()> {
            for name in ["probe-rs", "espflash"] {
                let path = format!("{}/{name}", env::var("PATH")?);
                fs::write(&path, TOOL)?;
                fs::set_permissions(path, fs::Permissions::from_mode(0o755))?;
            }
            let parser = EraseOptions::augment_args(clap::Command::new("erase"));
            let matches = parser
                .no_binary_name(true)
                .try_get_matches_from(arguments.split(' '))?;
            erase(&EraseOptions::from_arg_matches(&matches)?)
        }

        #[test]
        fn the_tool_asks_a_person_after_the_confirmation() -> Result<()> {
            if let Ok(arguments) = env::var(ARGUMENTS) {
                return child(&arguments);
            }
            for (arguments, input, succeeds, expected) in [
                ("nucleo-g474re --yes", "2\n", true, "erased 2"),
                ("esp32-c3 --yes", "2\n", true, "erased 2"),
                ("nrf52840-dk", "yes\n2\n", true, "erased 2"),
                ("nrf52840-dk --yes", "2\n", true, "only the right one"),
                ("pico --probe", "yes\n2\n", true, "many minutes"),
                ("nucleo-g474re", "2\n2\n", false, "nothing was erased"),
            ] {
                let (mut keyboard, typed) = terminal()?;
                keyboard.write_all(input.as_bytes())?;
                let (has_succeeded, text) = erase_with(arguments, typed);
                assert_eq!(has_succeeded, succeeds, "{arguments}: {text}");
                assert!(text.contains(expected), "{arguments}: {text}");
                let is_confirmed = arguments.contains("--yes") || input.starts_with("yes");
                assert_eq!(text.contains("Selection:"), is_confirmed, "{text}");
            }
            let (list, mut script) = io::pipe()?;
            script.write_all(b"2\n3\n")?;
            let (has_succeeded, text) = erase_with("nucleo-g474re --yes", list);
            assert!(
                !has_succeeded && text.contains("what the tool reports"),
                "{text}"
            );
            Ok(())
        }
    }
}
