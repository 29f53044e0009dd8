//! Adapts the text of a Markdown page to mdBook. Paths are relative to the repository, with `/` on every platform.

use anyhow::{Context, Result};

/// Returns the page with each link's destination replaced, and with the title of each code block as a caption.
///
/// The manual has only inline links, and fences of backticks.
pub(super) fn adapt(page: &str, mut replace: impl FnMut(&str) -> Result<String>) -> Result<String> {
    let mut adapted = String::new();
    let mut is_in_block = false;
    for line in page.lines() {
        let is_fence = line.trim_start().starts_with("```");
        is_in_block ^= is_fence;
        if is_fence && let Some((fence, title)) = line.split_once(" title=") {
            let file = title.trim_matches('"');
            adapted += &format!("<p class=\"file-name\"><code>{file}</code></p>\n\n{fence}");
        } else if is_fence || is_in_block {
            adapted += line;
        } else {
            adapted += &replace_links(line, &mut replace)?;
        }
        adapted.push('\n');
    }
    Ok(adapted)
}

fn replace_links(line: &str, replace: &mut impl FnMut(&str) -> Result<String>) -> Result<String> {
    let mut replaced = String::new();
    let mut rest = line;
    while let Some((before, link)) = rest.split_once("](")
        && let Some((destination, after)) = link.split_once(')')
    {
        replaced += before;
        let is_in_code = replaced.matches('`').count() % 2 == 1;
        let is_local = !destination.starts_with('#') && !destination.contains(':');
        if is_local && !is_in_code {
            replaced += &format!("]({})", replace(destination)?);
        } else {
            replaced += &format!("]({destination})");
        }
        rest = after;
    }
    Ok(replaced + rest)
}

/// Returns the path to which a relative link in the file `from` leads.
pub(super) fn resolve(from: &str, link: &str) -> Result<String> {
    let mut names = Vec::from_iter(from.split('/'));
    names.pop();
    for name in link.split('/') {
        match name {
            "" | "." => {}
            ".." => drop(names.pop().context("the link leaves the repository")?),
            name => names.push(name),
        }
    }
    Ok(names.join("/"))
}

/// Returns the relative path from the directory of this file to the root: empty, or with a final slash.
pub(super) fn to_root(file: &str) -> String {
    "../".repeat(file.matches('/').count())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_relative_links_outside_code_are_replaced() -> Result<()> {
        let kept = "[a](#b) [c](https://semver.org) `d[0](e)`\n```js\nf[0](g)\n```\n";
        let page = format!("{kept}[`h`](../i.rs) and ![j](./k/l.svg)\n");
        let adapted = adapt(&page, |link| resolve("docs/guides/page.md", link))?;
        let links = "[`h`](docs/i.rs) and ![j](docs/guides/k/l.svg)\n";
        assert_eq!(adapted, format!("{kept}{links}"));
        assert!(resolve("docs/page.md", "../../secret").is_err());
        Ok(())
    }
}
