//! Writes mdBook's input: the pages that `docs/SUMMARY.md` lists, and all that they link to.
//!
//! | A link to | Leads to |
//! |---|---|
//! | a listed page | that page, at its path in the repository. The README is the front page |
//! | a picture | a copy |
//! | any other file, or a directory | a page under `source` |

use super::{
    markdown::{adapt, resolve, to_root},
    sources,
};
use crate::util::process::root;
use anyhow::{Context, Result};
use std::{fs, path::Path};

const SUMMARY: &str = "docs/SUMMARY.md";
const README: &str = "README.md";
/// The page that only the site has. It follows the front page.
const TOUR: &str = "visualizer-and-api.md";
/// What the front page offers to a visitor without Rust.
const START: &str = include_str!("../../site/start.md.in");

/// Writes the pages into `directory`. `tour` is the text of the page that leads to the rest of the site.
pub(super) fn write(directory: &Path, tour: &str) -> Result<()> {
    let pages = listed_pages()?;
    for page in &pages {
        let mut text = adapt(&read(page)?, |link| {
            let destination = destination(page, link, &pages, directory);
            destination.with_context(|| format!("cannot follow the link to {link} in {page}"))
        })?;
        if page == README {
            let start = START.replace("$VERSION", env!("CARGO_PKG_VERSION"));
            text = with_start(&text, &start)?;
        }
        sources::write_file(&directory.join(site_name(page)), text)?;
    }
    let summary = adapt(&read(SUMMARY)?, |link| {
        Ok(site_name(&resolve(SUMMARY, link)?).to_owned())
    })?;
    let with_tour = format!("(index.md)\n[Visualizer and APIs]({TOUR})");
    let summary = summary.replacen("(index.md)", &with_tour, 1);
    fs::write(directory.join("SUMMARY.md"), summary)?;
    Ok(fs::write(directory.join(TOUR), tour)?)
}

/// Inserts `start` after the README's title and first paragraph, and drops the README's section with the same heading.
/// So the manual's links to that section lead to the downloads.
fn with_start(readme: &str, start: &str) -> Result<String> {
    let heading = start.lines().next().unwrap_or_default();
    let missing = || format!("the README needs the section `{heading}`, and another one after it");
    let (before, section) = readme.split_once(heading).with_context(missing)?;
    let (_, after) = section.split_once("\n## ").with_context(missing)?;
    let readme = format!("{before}## {after}");
    let (end, _) = readme
        .match_indices("\n\n")
        .nth(1)
        .context("the README has no first paragraph")?;
    let (introduction, rest) = readme.split_at(end);
    Ok(format!("{introduction}\n\n{start}{rest}"))
}

fn listed_pages() -> Result<Vec<String>> {
    let mut pages = Vec::new();
    adapt(&read(SUMMARY)?, |link| {
        pages.push(resolve(SUMMARY, link)?);
        Ok(String::new())
    })?;
    Ok(pages)
}

/// Returns what a link in `page` becomes. Writes its target into `directory`, unless that is one of the `pages`.
fn destination(page: &str, link: &str, pages: &[String], directory: &Path) -> Result<String> {
    let (file, fragment) = link.split_at(link.find('#').unwrap_or(link.len()));
    let path = resolve(page, file)?;
    let target = if pages.contains(&path) {
        site_name(&path).to_owned()
    } else if path.ends_with(".png") || path.ends_with(".svg") {
        sources::write_file(&directory.join(&path), fs::read(root().join(&path))?)?;
        path
    } else {
        sources::write(&path, directory)?
    };
    Ok(format!("{}{target}{fragment}", to_root(page)))
}

fn site_name(page: &str) -> &str {
    if page == README { "index.md" } else { page }
}

fn read(path: &str) -> Result<String> {
    fs::read_to_string(root().join(path)).with_context(|| format!("cannot read {path}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_summary_lists_every_page_of_the_manual() -> Result<()> {
        let pages = listed_pages()?;
        let mut directories = vec!["docs".to_owned()];
        while let Some(directory) = directories.pop() {
            for entry in fs::read_dir(root().join(&directory))? {
                let entry = entry?;
                let path = format!("{directory}/{}", entry.file_name().display());
                if entry.file_type()?.is_dir() {
                    directories.push(path);
                } else if path.ends_with(".md") && path != SUMMARY {
                    assert!(pages.contains(&path), "add {path} to {SUMMARY}");
                }
            }
        }
        Ok(())
    }
}
