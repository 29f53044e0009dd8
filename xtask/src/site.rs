//! `cargo xtask site`: writes the manual, the rustdoc of the libraries and the visualizer into `target/site`.
//!
//! All links within the site are relative and name a file, so it works from any static host and under any path.
//!
//! May import `visualizer`, `npm`, `setup` and `util`.

mod manual;
mod markdown;
mod sources;

use crate::{
    npm,
    setup::rust_tools::{LYCHEE, MDBOOK},
    util::{
        console,
        process::{cargo, program, root, run as run_command, target_dir},
    },
    visualizer,
};
use anyhow::{Context, Result};
use clap::Args;
use std::{fs, path::Path};

#[derive(Debug, Default, Args)]
pub(crate) struct Options {
    /// Do not check the links, which saves the installation of the checker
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

pub(crate) fn run(options: &Options) -> Result<()> {
    let site = target_dir().join("site");
    let build = target_dir().join("site-build");
    // mdBook empties its destination, so it comes first.
    write_manual(&build.join("book"), &site)?;
    write_rustdoc(&build.join("rustdoc"), &site.join("api"))?;
    let (_, page) = visualizer::built()?;
    visualizer::write_site(&page, &site.join("visualizer"), "")?;
    console::note(&format!(
        "the site is in {}: open its index.html, or copy it to a web server",
        site.display()
    ));
    if options.no_check {
        return Ok(());
    }
    check_links(&site)
}

/// Builds the site, and checks its links.
pub(crate) fn test() -> Result<()> {
    run(&Options::default())
}

fn write_manual(book: &Path, site: &Path) -> Result<()> {
    remove(book)?;
    npm::copy(&root().join("xtask/site"), book)?;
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
# Visualizer and Rust API

[The visualizer](visualizer/index.html) runs a Raft cluster in your browser. Its address always names the current lesson and step, so
you can send it as a link, such as [this one on elections](visualizer/index.html#lesson=election).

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

/// Checks that each link of the manual leads to a file of the site, and to an anchor if it names one. Rustdoc checks its own.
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
