//! `cargo xtask tutorials`: follows the tutorials of the manual, each in a directory that contains only the checkout.

mod noise;
mod script;

use crate::{
    firmware, npm,
    setup::{
        javascript::require_node,
        std_library::{PICO, prefer_installed},
        tools::Tool,
    },
    util::{
        console,
        long::LONG,
        process::{outside_target_dir, program, root},
    },
};
use anyhow::{Context, Result, bail, ensure};
use noise::Noise;
use script::Script;
use std::{
    env,
    fs::{self, File},
    path::Path,
    process::Child,
    thread::sleep,
    time::{Duration, Instant},
};
use tempfile::TempDir;

/// The pages in `docs/tutorials`.
const TUTORIALS: [&str; 4] = ["runtime", "service", "page", "boards"];
/// The tutorials that build a server or a firmware from nothing, which takes minutes.
const SLOW: [&str; 2] = ["service", "boards"];
/// The tutorials that need Node.js.
const WITH_NODE: [&str; 2] = ["page", "boards"];
/// The page whose event loop must hold elections while datagrams keep arriving.
const RUNTIME: &str = "docs/tutorials/runtime.md";
/// Runs the reader's `cargo` unchanged. The link lets the tutorial find its firmware in the shared target directory.
const PLAIN_CARGO: &str = r#"cargo() {
    if [ "$*" = "build --release" ]; then ln -s "$TUTORIAL_BUILDS" target; fi
    command cargo "$@"
}
"#;
/// Ends a tutorial that waits for a condition which never holds. It allows for a build from nothing on a slow machine.
const TIME_LIMIT: Duration = Duration::from_secs(30 * 60);

#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// The tutorials to follow [default: runtime and page; all with RAFTBARE_LONG=1]
    #[arg(value_parser = TUTORIALS)]
    names: Vec<String>,
    /// Type the commands into an interactive zsh, as on a Mac, instead of running them in bash
    #[arg(long)]
    zsh: bool,
}

pub(crate) fn run() -> Result<()> {
    run_with(&Options {
        names: Vec::new(),
        zsh: false,
    })
}

pub(crate) fn run_in_zsh() -> Result<()> {
    run_with(&Options {
        names: TUTORIALS.map(str::to_owned).into(),
        zsh: true,
    })
}

pub(crate) fn run_with(Options { names, zsh }: &Options) -> Result<()> {
    if *zsh {
        Tool::Zsh.require()?;
    }
    let scratch = scratch_directory()?;
    let is_chosen = |name: &&str| match names.is_empty() {
        true => env::var_os(LONG).is_some() || !SLOW.contains(name),
        false => names.iter().any(|chosen| chosen == name),
    };
    if WITH_NODE.iter().any(is_chosen) {
        require_node()?;
    }
    for name in TUTORIALS.into_iter().filter(is_chosen) {
        let page = format!("docs/tutorials/{name}.md");
        console::command(&format!("# {page}"));
        follow(&page, scratch.path(), *zsh).with_context(|| format!("{page} does not work"))?;
    }
    Ok(())
}

fn scratch_directory() -> Result<TempDir> {
    // Inside the checkout, `cargo new` would add its package to the workspace.
    let scratch = tempfile::Builder::new()
        .prefix("raftbare-tutorials-")
        .tempdir()?;
    share_builds(scratch.path())?;
    Ok(scratch)
}

/// Gives all packages below `scratch` one lasting target directory. Commands inside the checkout keep their own.
fn share_builds(scratch: &Path) -> Result<()> {
    let target = serde_json::to_string(&outside_target_dir())?;
    let config = format!("build.target-dir = {target}\nprofile.dev.debug = false\n");
    fs::create_dir(scratch.join(".cargo"))?;
    Ok(fs::write(scratch.join(".cargo/config.toml"), config)?)
}

fn follow(page: &str, scratch: &Path, is_zsh: bool) -> Result<()> {
    let ports = raftbare_ports::consecutive(script::PORTS.len() as u16);
    let script = Script::of(&fs::read_to_string(root().join(page))?, ports.start)?;
    let (home, outputs) = (scratch.join("home"), scratch.join("outputs"));
    fs::create_dir(&home)?;
    fs::create_dir(&outputs)?;
    let mut shell = program(if is_zsh { "zsh" } else { "bash" });
    let functions = if page != firmware::TUTORIAL {
        prefer_installed(&mut shell, npm::TARGET);
        String::new()
    } else if prefer_installed(&mut shell, PICO) {
        PLAIN_CARGO.to_owned()
    } else {
        firmware::tutorial_cargo()?
    };
    fs::write(outputs.join("script"), functions + &script.text)?;
    let _noise = (page == RUNTIME)
        .then(|| Noise::start(&ports))
        .transpose()?;
    if is_zsh {
        // Only an interactive zsh expands `!`, and takes `#` for an argument.
        shell.args([
            "--no-rcs",
            "--interactive",
            "--no-monitor",
            "--no-zle",
            "--no-prompt-sp",
            "--no-prompt-cr",
        ]);
        shell
            .envs([("PS1", ""), ("PS2", "")])
            .stdin(File::open(outputs.join("script"))?);
    } else {
        shell.arg(outputs.join("script"));
    }
    let shell = shell
        .env("TUTORIAL_CHECKOUT", root())
        .env("TUTORIAL_OUTPUTS", &outputs)
        .env("TUTORIAL_BUILDS", outside_target_dir())
        .env_remove("CARGO_TARGET_DIR")
        .current_dir(&home)
        .spawn();
    wait(shell.context("cannot start the shell")?)?;
    script.check(|line| Ok(fs::read_to_string(outputs.join(line.to_string()))?))?;
    fs::remove_dir_all(home)?;
    Ok(fs::remove_dir_all(outputs)?)
}

fn wait(mut shell: Child) -> Result<()> {
    let start = Instant::now();
    while start.elapsed() < TIME_LIMIT {
        if let Some(status) = shell.try_wait()? {
            ensure!(status.success(), "the last block above failed ({status})");
            return Ok(());
        }
        sleep(Duration::from_millis(100));
    }
    // SIGHUP lets the script end its background jobs. An interactive shell would ignore SIGTERM.
    let kill = format!("kill -HUP {}", shell.id());
    program("bash").args(["-c", &kill]).status()?;
    shell.wait()?;
    bail!("the last block above has not ended after {TIME_LIMIT:?}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_tutorial_is_followed() {
        let pages = fs::read_dir(root().join("docs/tutorials")).unwrap();
        let mut pages: Vec<_> = pages.map(|it| it.unwrap().file_name()).collect();
        let mut followed = TUTORIALS.map(|it| format!("{it}.md"));
        pages.retain(|page| page != ".DS_Store");
        pages.sort();
        followed.sort();
        assert_eq!(pages, followed.each_ref().map(String::as_str));
    }
}
