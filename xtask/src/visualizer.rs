//! `cargo xtask visualizer`: builds, serves and tests the visualizer, which is built on the packed npm package.
//!
//! The page is one file, `target/visualizer/raft.html`, which opens without a server, too.
//!
//! May import `firmware`, `npm`, `setup` and `util`.

use crate::{
    firmware, npm,
    setup::javascript::require_node,
    util::{
        built_page, console,
        process::{program, root, run as run_command, target_dir},
        recordings, workspace,
    },
};
use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use std::{
    env, fs,
    path::{Path, PathBuf},
    process::Command,
};

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Port on 127.0.0.1
    #[arg(long, default_value_t = 8460)]
    port: u16,
    /// Only build the page
    #[arg(long)]
    no_serve: bool,
    /// Write the page and its picture for shared links into this directory, for any web server
    #[arg(long, value_name = "DIRECTORY", group = "task")]
    site: Option<PathBuf>,
    /// The URL at which the directory will be served. Most applications need it to show a link preview
    #[arg(long, requires = "site", value_parser = web_address)]
    url: Option<String>,
    /// Update the screenshots of the manual, and do not serve the page
    #[arg(long, group = "task")]
    screenshots: bool,
    /// Measure how fast the page starts, and its frames per second
    #[arg(long, group = "task")]
    measure: bool,
}

/// Directories in `wasm/visualizer` that the page does not need.
const LEFT_OUT: [&str; 2] = ["node_modules", "screenshots"];

/// The browser tests of what the page shows, which are slow. Only a change of the visualizer is likely to break them.
const VIEW_TESTS: [&str; 8] = [
    "e2e/exercises.test.ts",
    "e2e/history.test.ts",
    "e2e/layout.test.ts",
    "e2e/lessons.test.ts",
    "e2e/navigation.test.ts",
    "e2e/playback.test.ts",
    "e2e/space-time.test.ts",
    "e2e/translation.test.ts",
];

/// The screenshot that shared links show.
const PREVIEW: &str = "preview.png";

pub(crate) fn run(options: &Options) -> Result<()> {
    let (build, page) = built()?;
    if options.screenshots {
        return run_command(
            in_browser(&build, &page)?
                .arg("scripts/screenshots.ts")
                .env("RAFTBARE_SCREENSHOTS", screenshots())
                .env("RAFTBARE_BOARD_RECORDING", record_boards()?)
                .env("RAFTBARE_KV", workspace::kv_server()?),
        );
    }
    if options.measure {
        return run_command(in_browser(&build, &page)?.arg("scripts/speed.ts"));
    }
    if let Some(directory) = &options.site {
        write_site(&page, directory, options.url.as_deref().unwrap_or_default())?;
        console::note(&format!("the site is in {}", directory.display()));
        return Ok(());
    }
    console::note(&format!("the page is {}", page.display()));
    if options.no_serve {
        return Ok(());
    }
    let port = options.port.to_string();
    console::note(&format!("open http://127.0.0.1:{port}/ ; Ctrl-C ends it"));
    run_command(
        tool(&build, "vite")
            .args(["preview", "--host", "127.0.0.1", "--strictPort"])
            .args(["--port", &port, "--outDir"])
            .arg(site()),
    )
}

/// Checks types and functions.
pub(crate) fn test_units() -> Result<()> {
    let (build, _) = built()?;
    run_command(tool(&build, "typescript").args(["--project", "."]))?;
    run_command(
        tool(&build, "vitest")
            .arg("run")
            .env("RAFTBARE_ROOT", root()),
    )
}

/// Tests the page in a browser: alone, on running servers and on emulated boards. Rust then checks the recording and
/// replays the scenarios that the tests have saved.
pub(crate) fn test() -> Result<()> {
    let (mut vitest, scenarios) = e2e()?;
    let excluded = VIEW_TESTS.map(|file| format!("--exclude={file}"));
    run_command(with_servers(&mut vitest)?.arg("e2e/").args(excluded))?;
    recordings::check(&scenarios.join("recording.jsonl"))?;
    play(&scenarios, 5)
}

/// Runs the browser tests that [`test()`] leaves out, and replays the scenarios of the lessons.
pub(crate) fn test_views() -> Result<()> {
    let (mut vitest, scenarios) = e2e()?;
    run_command(vitest.args(VIEW_TESTS))?;
    play(&scenarios, 1)
}

/// Builds the page. Returns the command that tests it in Chromium, and the directory for the scenarios that the tests save.
fn e2e() -> Result<(Command, PathBuf)> {
    let (build, page) = built()?;
    let scenarios = directory().join("scenarios");
    if scenarios.exists() {
        fs::remove_dir_all(&scenarios)?;
    }
    let mut vitest = in_browser(&build, &page)?;
    npm::with_size_limits(&mut vitest)?;
    vitest.env("RAFTBARE_SCENARIOS", &scenarios);
    Ok((vitest, scenarios))
}

/// Builds the servers and the firmware that tests start, and passes their paths.
pub(crate) fn with_servers(vitest: &mut Command) -> Result<&mut Command> {
    Ok(vitest
        .env("RAFTBARE_KV", workspace::kv_server()?)
        .env("RAFTBARE_POLL", workspace::example("poll")?)
        .env("RAFTBARE_UF2", firmware::image("pico")?)
        .env("RAFTBARE_BOARD_RECORDING", record_boards()?)
        .env("RAFTBARE_LIGHTS_UF2", firmware::image("pico-lights")?)
        .env("RAFTBARE_PICO", firmware::pico_emulator()?))
}

/// Records the tutorial's script on emulated Picos, as its reader does.
fn record_boards() -> Result<PathBuf> {
    let recording = directory().join("lights.jsonl");
    run_command(
        program(env::current_exe()?)
            .args(["firmware", "emulate", "pico-lights"])
            .args(["--script", "embedded-example/lights/lights.txt", "--record"])
            .arg(&recording),
    )?;
    Ok(recording)
}

/// The command that runs browser tests on the page.
pub(crate) fn in_browser(build: &Path, page: &Path) -> Result<Command> {
    let browser = npm::find_browser()?;
    let mut command = tool(build, "vitest");
    command
        .args(["run", "--config", "vitest.e2e.ts", "--reporter=verbose"])
        .env("RAFTBARE_ROOT", root())
        .env("RAFTBARE_PAGE", page)
        .env("CHROMIUM", browser);
    Ok(command)
}

/// Builds the page. Returns the directory with its sources and tools, and its file.
pub(crate) fn built() -> Result<(PathBuf, PathBuf)> {
    require_node()?;
    let (build, page) = (directory().join("build"), directory().join("raft.html"));
    if !built_page::exists() {
        prepare(&build, &npm::pack_all()?)?;
        npm::compile_rules(&build.join("src/wasm"))?;
        make_page(&build, &page)?;
    }
    Ok((build, page))
}

/// Replays the scenarios that the browser tests have saved. The results must be equal.
fn play(scenarios: &Path, min_count: usize) -> Result<()> {
    let files = fs::read_dir(scenarios).context("the browser tests have saved no scenarios")?;
    let mut files: Vec<PathBuf> = files.flatten().map(|file| file.path()).collect();
    files.retain(|file| file.extension().is_some_and(|it| it == "txt"));
    if files.len() < min_count {
        bail!(
            "the browser tests have saved only {} scenarios",
            files.len()
        );
    }
    run_command(program(workspace::example("play")?).args(files))
}

fn directory() -> PathBuf {
    target_dir().join("visualizer")
}

fn screenshots() -> PathBuf {
    root().join("wasm/visualizer/screenshots")
}

fn site() -> PathBuf {
    directory().join("site")
}

/// Replaces the sources in a directory, and installs their packages, the packed npm package among them.
fn prepare(build: &Path, packed: &Path) -> Result<()> {
    fs::create_dir_all(build)?;
    let old = fs::read_dir(build)?.flatten().map(|entry| entry.path());
    let old = old.filter(|path| !path.ends_with("node_modules"));
    for path in old.chain([build.join("node_modules/raftbare")]) {
        if path.is_dir() {
            fs::remove_dir_all(path)?;
        } else if path.exists() {
            fs::remove_file(path)?;
        }
    }
    for entry in fs::read_dir(root().join("wasm/visualizer"))?.flatten() {
        let name = entry.file_name();
        let target = build.join(&name);
        if LEFT_OUT.iter().any(|left_out| name == *left_out) {
            continue;
        }
        match entry.file_type()?.is_dir() {
            true => npm::copy(&entry.path(), &target)?,
            false => drop(fs::copy(entry.path(), target)?),
        }
    }
    npm::install_packages(build)?;
    npm::install_packed(packed, build)
}

/// A command for an executable of an npm package in the build directory.
fn tool(build: &Path, name: &str) -> Command {
    let file = match name {
        "typescript" => "typescript/bin/tsc",
        "vitest" => "vitest/vitest.mjs",
        _ => "vite/bin/vite.js",
    };
    let mut command = program("node");
    command
        .current_dir(build)
        .arg(build.join("node_modules").join(file));
    command
}

/// Builds the page, and inlines everything into one file.
fn make_page(build: &Path, page: &Path) -> Result<()> {
    let dist = directory().join("dist");
    run_command(
        tool(build, "vite")
            .args(["build", "--logLevel", "warn"])
            .env("RAFTBARE_ROOT", root())
            .env("VISUALIZER_OUT", &dist),
    )?;
    run_command(
        program("node")
            .current_dir(build)
            .arg("scripts/single.mjs")
            .args([&dist, page]),
    )?;
    write_site(page, &site(), "")
}

/// Writes the page as `index.html`, and the picture for shared links. `url` is that of the directory, or empty.
pub(crate) fn write_site(page: &Path, directory: &Path, url: &str) -> Result<()> {
    let picture = format!(r#"<meta property="og:image" content="{url}{PREVIEW}" />"#);
    let html = fs::read_to_string(page)?.replacen("<title>", &format!("{picture}<title>"), 1);
    fs::create_dir_all(directory)
        .and_then(|()| fs::write(directory.join("index.html"), html))
        .and_then(|()| fs::copy(screenshots().join(PREVIEW), directory.join(PREVIEW)))
        .with_context(|| format!("cannot write the site into {}", directory.display()))?;
    Ok(())
}

/// Reads the address of a directory on the web. The result ends with a slash.
fn web_address(text: &str) -> Result<String> {
    let rest = text
        .strip_prefix("https://")
        .or(text.strip_prefix("http://"));
    ensure!(
        rest.is_some_and(|it| !it.is_empty() && !it.contains(['"', '<', '>', ' ', '#', '?'])),
        "give the address of the directory, beginning with https://, and without spaces, quotes, ? or #"
    );
    Ok(format!("{}/", text.trim_end_matches('/')))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_site_names_its_picture_by_the_address_of_its_directory() -> Result<()> {
        let directory = target_dir().join("tmp/site-test");
        let url = web_address("http://127.0.0.1/raft")?;
        write_site(&root().join("wasm/visualizer/index.html"), &directory, &url)?;
        let html = fs::read_to_string(directory.join("index.html"))?;
        assert!(html.contains(r#""og:image" content="http://127.0.0.1/raft/preview.png""#));
        assert!(fs::read(directory.join(PREVIEW))?.starts_with(b"\x89PNG"));
        for wrong in ["raft", "https://", r#"http://127.0.0.1/"x"#] {
            assert!(web_address(wrong).is_err(), "{wrong}");
        }
        Ok(())
    }
}
