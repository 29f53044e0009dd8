//! `cargo xtask site`: writes the manual, the API documentation, the visualizer and the downloads into `target/site`.
//!
//! All links within the site are relative and name a file, so it works from any static host and under any path.
//!
//! May import `release`, `visualizer`, `npm`, `setup` and `util`.

mod manual;
mod markdown;
mod sources;

use crate::{
    npm, release,
    setup::{
        javascript::{browser, require_node},
        rust_tools::{LYCHEE, MDBOOK},
    },
    util::{
        console,
        process::{self, cargo, program, root, run as run_command, target_dir},
    },
    visualizer,
};
use anyhow::{Context, Result};
use clap::Args;
use std::{
    fs,
    path::{Path, PathBuf},
};

#[derive(Debug, Default, Args)]
pub(crate) struct Options {
    /// Do not check the links and the downloads, which saves the installation of the link checker
    #[arg(long)]
    no_check: bool,
}

/// A crate whose rustdoc is on the site.
struct Library {
    name: &'static str,
    purpose: &'static str,
}

/// In dependency order, because rustdoc links only to crates whose pages exist already.
#[rustfmt::skip]
const LIBRARIES: [Library; 6] = [
    Library { name: "raftbare", purpose: "the `no_std` core: `Node` and `Replica`" },
    Library { name: "raftbare-rules", purpose: "the rules of Raft, checked on recordings" },
    Library { name: "raftbare-service", purpose: "`StateMachine` and `Engine`, without I/O" },
    Library { name: "raftbare-sim", purpose: "simulated clusters for your tests" },
    Library { name: "raftbare-server", purpose: "`Service`, `Builder` and `Client`, on servers" },
    Library { name: "raftbare-embedded", purpose: "services on microcontrollers" },
];

/// The boards whose images `site/start.md.in` offers.
const BOARDS: [&str; 3] = ["pico", "pico-lights", "pico-w"];

pub(crate) fn run(options: &Options) -> Result<()> {
    require_node()?;
    let site = target_dir().join("site");
    let build = target_dir().join("site-build");
    // mdBook empties its destination, so it comes first.
    write_manual(&build.join("book"), &site)?;
    write_rustdoc(&build.join("rustdoc"), &site.join("api"))?;
    write_visualizer(&site.join("visualizer"))?;
    release::write_downloads(&BOARDS, &site.join("downloads"))?;
    // The package's sources import declarations that packing has generated.
    write_typedoc(&site.join("js-api"))?;
    console::note(&format!(
        "the site is in {}: open its index.html, or copy it to a web server",
        site.display()
    ));
    if options.no_check {
        return Ok(());
    }
    check_links(&site)?;
    check_downloads(&site)
}

/// Builds the site, and checks its links and downloads.
pub(crate) fn test() -> Result<()> {
    run(&Options::default())
}

/// The directory with the site's settings, scripts and tests.
fn tools() -> PathBuf {
    root().join("xtask/site")
}

fn write_manual(book: &Path, site: &Path) -> Result<()> {
    remove(book)?;
    fs::create_dir_all(book)?;
    for name in ["book.toml", "site.css", "site.js"] {
        fs::copy(tools().join(name), book.join(name))?;
    }
    let files = book.join("src");
    manual::write(&files, &tour())?;
    run_command(
        program(MDBOOK.install()?)
            .arg("build")
            .arg(book)
            .arg("--dest-dir")
            .arg(site),
    )
}

/// Returns the page that leads to the other parts of the site.
fn tour() -> String {
    let mut page = "\
# Visualizer and APIs

[The visualizer](visualizer/index.html) runs a Raft cluster in your browser. Its address always names the current lesson and step, so
you can send it as a link, such as [this one on elections](visualizer/index.html#lesson=election).

[The JavaScript API](js-api/index.html) documents the npm package.

| Rust API | Contents |
|---|---|
"
    .to_owned();
    for Library { name, purpose } in LIBRARIES {
        let directory = name.replace('-', "_");
        page += &format!("| [`{name}`](api/{directory}/index.html) | {purpose} |\n");
    }
    page
}

fn write_rustdoc(build: &Path, api: &Path) -> Result<()> {
    // Otherwise, the pages of removed items would stay.
    remove(build)?;
    for library in LIBRARIES {
        run_command(
            cargo()
                .args(["doc", "--locked", "--no-deps", "--lib", "--all-features"])
                .args(["--package", library.name, "--target-dir"])
                .arg(build)
                // Shares the compiled dependencies, but not `target/doc`, which can have private items.
                .env("CARGO_BUILD_BUILD_DIR", target_dir()),
        )?;
    }
    npm::copy(&build.join("doc"), api)
}

/// Writes the visualizer, with the tag from which it takes its link to the manual.
fn write_visualizer(directory: &Path) -> Result<()> {
    let (_, page) = visualizer::built()?;
    visualizer::write_site(&page, directory, "")?;
    let index = directory.join("index.html");
    let with_link = r#"<link rel="help" href="../index.html" /><title>"#;
    let html = fs::read_to_string(&index)?.replacen("<title>", with_link, 1);
    Ok(fs::write(index, html)?)
}

fn write_typedoc(api: &Path) -> Result<()> {
    npm::install_packages(&tools())?;
    run_command(program("node").arg(tools().join("write-api.mjs")).arg(api))
}

/// Serves the site, and uses its downloads as a visitor would.
fn check_downloads(site: &Path) -> Result<()> {
    run_command(
        process::npm()
            .current_dir(tools())
            .arg("test")
            .env("RAFTBARE_SITE", site)
            .envs(browser().map(|path| ("CHROMIUM", path))),
    )
}

/// Checks that each link leads to a file of the site, and to an anchor if it names one. Rustdoc checks its own.
fn check_links(site: &Path) -> Result<()> {
    let mut lychee = program(LYCHEE.install()?);
    lychee
        .args(["--offline", "--no-progress", "--include-fragments"])
        // Not every host serves a directory, or has the site at its root.
        .args(["--index-files", ""])
        // The visualizer reads its fragment as a state.
        .args(["--exclude", r"/visualizer/index\.html#"])
        .args(["--exclude-path", r"^(\.[/\\])?(api|visualizer)[/\\]"])
        .args(["--extensions", "html", "."])
        .current_dir(site);
    run_command(&mut lychee)
        .context("the site has the broken links above: correct them in the Markdown files")
}

fn remove(directory: &Path) -> Result<()> {
    if directory.exists() {
        fs::remove_dir_all(directory)?;
    }
    Ok(())
}
