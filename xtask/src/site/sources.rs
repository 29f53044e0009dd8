//! Shows the files and directories of the repository that the manual links to, as HTML pages.
//!
//! A plain copy would not do: hosts offer most source files as downloads, and would run the examples that are pages.

use super::markdown::to_root;
use crate::util::process::{ask, program, root};
use anyhow::{Context, Result};
use std::{fs, path::Path};

const TEMPLATE: &str = include_str!("../../site/source.html");

/// Writes the page of a file or directory into `site`, and returns its path there.
pub(super) fn write(path: &str, site: &Path) -> Result<String> {
    // mdBook would take a link with `.md` in it for a link to one of its pages.
    let page = format!("source/{}.html", path.replace(".md", "-md"));
    let root_link = to_root(&page);
    let body = if root().join(path).is_dir() {
        listing(path, site, &root_link)?
    } else {
        let text = escape(&fs::read_to_string(root().join(path))?);
        format!(
            "<pre><code class=\"language-{}\">{text}</code></pre>",
            language(path)
        )
    };
    // The body comes last, because a source file can contain the other placeholders.
    let html = TEMPLATE
        .replace("$ROOT", &root_link)
        .replace("$PATH", &escape(path))
        .replace("$BODY", &body);
    write_file(&site.join(&page), html)?;
    Ok(page)
}

/// Writes the pages of the source files below a directory, and returns a list of them.
fn listing(directory: &str, site: &Path, root_link: &str) -> Result<String> {
    // Only tracked files, so that no build output or private file is published.
    let files = ask(program("git").args(["ls-files", "-z", "--", directory]))
        .context("cannot list a directory: build the site in a clone of the git repository")?;
    let mut items = String::new();
    for file in files.split('\0').filter(|file| is_source(file)) {
        let page = write(file, site)?;
        let name = escape(&file[directory.len() + 1..]);
        items += &format!("<li><a href=\"{root_link}{page}\">{name}</a></li>\n");
    }
    Ok(format!("<ul>\n{items}</ul>"))
}

/// Leaves out hidden files, which some hosts refuse, and lock files and binary test data.
fn is_source(file: &str) -> bool {
    let is_text = language(file) != "plaintext" || file.ends_with(".txt");
    is_text && !file.contains("/.")
}

/// Returns the name of a file's language in highlight.js.
fn language(file: &str) -> &'static str {
    match file.rsplit('.').next().unwrap_or_default() {
        "rs" => "rust",
        "ts" | "tsx" => "typescript",
        "js" | "jsx" | "mjs" => "javascript",
        "html" | "svelte" | "vue" => "xml",
        "py" => "python",
        "md" => "markdown",
        "toml" | "service" => "ini",
        "yaml" => "yaml",
        _ => "plaintext",
    }
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;")
}

/// Writes a file, and creates its directory.
pub(super) fn write_file(file: &Path, content: impl AsRef<[u8]>) -> Result<()> {
    fs::create_dir_all(file.parent().unwrap_or(file))?;
    fs::write(file, content).with_context(|| format!("cannot write {}", file.display()))
}
