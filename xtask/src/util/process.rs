//! Builds and runs child processes, and locates the workspace and its target directory.

use crate::util::console;
use anyhow::{Context, Result, bail, ensure};
use std::{
    env,
    ffi::OsStr,
    io::{BufRead, BufReader},
    path::{MAIN_SEPARATOR, Path, PathBuf},
    process::{Command, Stdio},
};

/// The root directory of the workspace.
pub(crate) fn root() -> PathBuf {
    let xtask = env::var_os("CARGO_MANIFEST_DIR")
        .map_or_else(|| PathBuf::from(env!("CARGO_MANIFEST_DIR")), PathBuf::from);
    xtask.parent().map_or(xtask.clone(), Path::to_path_buf)
}

/// The target directory: the user's `CARGO_TARGET_DIR`, or `target` in the workspace.
pub(crate) fn target_dir() -> PathBuf {
    // `join` keeps an absolute path as it is.
    root().join(env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into()))
}

/// The target directory in which packages outside the workspace share their compiled dependencies.
pub(crate) fn outside_target_dir() -> PathBuf {
    target_dir().join("outside")
}

/// A command for the cargo that started this task, as [`program`] prepares it.
pub(crate) fn cargo() -> Command {
    program(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
}

/// A command that runs in the workspace root, without standard input.
pub(crate) fn program(name: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(name);
    command.current_dir(root()).stdin(Stdio::null());
    for (name, _) in env::vars_os().filter(|(name, _)| describes_package(name)) {
        command.env_remove(name);
    }
    command
}

/// Returns whether `cargo run` sets this variable to describe xtask itself.
///
/// Some build scripts watch these variables. If a nested cargo inherited them, it would rebuild what a plain `cargo test`
/// has built, and the other way round.
fn describes_package(variable: &OsStr) -> bool {
    let name = variable.to_string_lossy();
    name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")
}

/// A command for npm, as [`program`] prepares it.
pub(crate) fn npm() -> Command {
    program(if cfg!(windows) { "npm.cmd" } else { "npm" })
}

/// Returns whether an executable with this name is in `PATH`.
pub(crate) fn is_installed(name: &str) -> bool {
    let name = format!("{name}{}", env::consts::EXE_SUFFIX);
    env::var_os("PATH")
        .is_some_and(|path| env::split_paths(&path).any(|dir| dir.join(&name).is_file()))
}

/// Prints and runs the command, with its output passed through. Fails if the command fails.
pub(crate) fn run(command: &mut Command) -> Result<()> {
    let line = shown(command);
    console::command(&line);
    let status = command
        .status()
        .with_context(|| format!("cannot start `{line}`"))?;
    ensure!(status.success(), "`{line}` failed ({status})");
    Ok(())
}

/// As [`run`], but returns the standard output without showing it.
pub(crate) fn run_and_capture(command: &mut Command) -> Result<String> {
    let line = shown(command);
    console::command(&line);
    let output = command
        .stderr(Stdio::inherit())
        .output()
        .with_context(|| format!("cannot start `{line}`"))?;
    ensure!(
        output.status.success(),
        "`{line}` failed ({})",
        output.status
    );
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// As [`run`], and returns what the command wrote to standard output.
pub(crate) fn run_and_read(command: &mut Command) -> Result<String> {
    let line = shown(command);
    console::command(&line);
    let mut child = command
        .stdout(Stdio::piped())
        .spawn()
        .with_context(|| format!("cannot start `{line}`"))?;
    let mut text = String::new();
    if let Some(stdout) = child.stdout.take() {
        for output in BufReader::new(stdout).lines() {
            let output = output.with_context(|| format!("cannot read the output of `{line}`"))?;
            println!("{output}");
            text.push_str(&output);
            text.push('\n');
        }
    }
    let status = child.wait()?;
    if !status.success() {
        bail!("`{line}` failed ({status})");
    }
    Ok(text)
}

/// Runs a command silently, and returns its standard output whatever its exit code.
pub(crate) fn read(command: &mut Command) -> Result<String> {
    let output = command
        .stderr(Stdio::null())
        .output()
        .with_context(|| format!("cannot start `{}`", shown(command)))?;
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Runs a command silently and returns its output; `None` if it fails or does not exist.
pub(crate) fn ask(command: &mut Command) -> Option<String> {
    let output = command.stderr(Stdio::null()).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}

/// Formats the command as you would type it in the workspace root.
pub(crate) fn shown(command: &Command) -> String {
    let own_cargo = env::var_os("CARGO").is_some_and(|cargo| cargo == command.get_program());
    let program = if own_cargo {
        "cargo".to_owned()
    } else {
        quoted(command.get_program())
    };
    let inherited_path = env::var("PATH").unwrap_or_default();
    let set = command.get_envs().filter_map(|(name, value)| {
        let value = value?.to_str()?;
        let value = match value.strip_suffix(&inherited_path) {
            Some(added) if name == "PATH" => format!("{}$PATH", quoted(added)),
            _ => quoted(value),
        };
        Some(format!("{}={value}", name.to_str()?))
    });
    let arguments = command.get_args().map(quoted);
    let line: Vec<_> = set.chain([program]).chain(arguments).collect();
    line.join(" ")
        .replace(&format!("{}{MAIN_SEPARATOR}", root().display()), "")
}

/// Formats one word of a command for the shell of this system.
pub(crate) fn quoted(word: impl AsRef<OsStr>) -> String {
    let word = word.as_ref().to_string_lossy();
    let is_plain = |c: char| c.is_alphanumeric() || "+,-./:=@_".contains(c) || c == MAIN_SEPARATOR;
    if !word.is_empty() && word.chars().all(is_plain) {
        word.into_owned()
    } else if word.contains(char::is_control) {
        // Only this form of bash and zsh has escapes.
        format!("$'{}'", word.as_bytes().escape_ascii())
    } else if cfg!(windows) {
        // cmd and PowerShell agree only on double quotes.
        format!("\"{}\"", word.replace('"', "\"\""))
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[cfg(unix)]
    fn commands_are_shown_as_typed() {
        let mut command = Command::new("rustdoc");
        command
            .args(["--test", "a b"])
            .env("FLAGS", "-D warnings")
            .env_remove("RUSTC");
        assert_eq!(shown(&command), "FLAGS='-D warnings' rustdoc --test 'a b'");
    }

    #[test]
    #[cfg(unix)]
    fn a_shown_command_has_no_control_characters_and_can_be_pasted() {
        let words = [
            "a\u{1f}b c",
            "it's\n\\é",
            "Ann's $HOME",
            "level=\"s\"",
            "~",
            "",
        ];
        let mut command = Command::new("printf");
        command.arg("%s|").args(words).env("FLAGS", words[0]);
        let line = shown(&command);
        assert!(!line.contains(char::is_control), "{line:?}");
        let pasted = ask(Command::new("bash").args(["-c", &line]));
        assert_eq!(pasted, Some(words.join("|") + "|"), "{line}");
    }

    #[test]
    fn children_do_not_inherit_the_description_of_this_package() {
        let command = cargo();
        for name in ["CARGO_MANIFEST_DIR", "CARGO_PKG_NAME"] {
            let is_removed = command.get_envs().any(|it| it == (name.as_ref(), None));
            assert!(is_removed || env::var_os(name).is_none(), "{name}");
        }
    }

    #[test]
    fn root_holds_the_workspace() {
        let manifest = std::fs::read_to_string(root().join("Cargo.toml")).unwrap();
        assert!(manifest.contains("[workspace]"), "{manifest}");
    }

    #[test]
    fn missing_programs_are_noticed() {
        assert!(!is_installed("there-is-no-such-program"));
        assert_eq!(ask(&mut Command::new("there-is-no-such-program")), None);
    }
}
