//! The commands of the Markdown files can be pasted into the shell of a Mac, which takes a comment for arguments.

use std::fs;
use std::path::{Path, PathBuf};

fn pages_below(directory: &Path) -> Vec<PathBuf> {
    let mut pages = Vec::new();
    for entry in fs::read_dir(directory).unwrap().flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        let is_generated = name.starts_with('.') || ["target", "node_modules"].contains(&&*name);
        if entry.file_type().unwrap().is_dir() && !is_generated {
            pages.extend(pages_below(&entry.path()));
        } else if name.ends_with(".md") {
            pages.push(entry.path());
        }
    }
    pages
}

/// Returns whether a word outside of quotes begins with `#`.
fn has_comment(line: &str) -> bool {
    let (mut quote, mut previous) = (None, ' ');
    for character in line.chars() {
        match (quote, character) {
            (None, '#') if previous == ' ' => return true,
            (None, '"' | '\'') => quote = Some(character),
            _ if quote == Some(character) => quote = None,
            _ => {}
        }
        previous = character;
    }
    false
}

/// Returns the lines of shell blocks that have a comment. A block with a title is a file, and a here-document is data.
fn comments(page: &str) -> Vec<&str> {
    let (mut is_shell, mut end_of_data, mut comments) = (false, None, Vec::new());
    for line in page.lines().map(str::trim) {
        if let Some(info) = line.strip_prefix("```") {
            let language = info.split(' ').next().unwrap_or_default();
            is_shell = ["sh", "bash", "zsh", "shell", "console"].contains(&language)
                && !info.contains("title=");
            end_of_data = None;
        } else if end_of_data.is_some() {
            end_of_data.take_if(|end| *end == line);
        } else if is_shell {
            comments.extend(has_comment(line).then_some(line));
            let words = line
                .split_once("<<")
                .map(|(_, rest)| rest.split_whitespace());
            end_of_data = words.and_then(|mut words| Some(words.next()?.trim_matches(['\'', '"'])));
        }
    }
    comments
}

#[test]
fn no_shell_block_has_a_comment() {
    let pages = pages_below(&Path::new(env!("CARGO_MANIFEST_DIR")).join(".."));
    assert!(pages.len() > 50, "{pages:?}");
    for page in pages {
        let text = fs::read_to_string(&page).unwrap();
        assert_eq!(comments(&text), [""; 0], "{}", page.display());
    }
}

#[test]
fn only_comments_are_reported() {
    let page = "# Title\n```sh\nls # all\necho 'a #b' c#d\ncat <<'END' >file\n# data\nEND\n# more\n```\n```toml\n# a\n```\n";
    assert_eq!(comments(page), ["ls # all", "# more"]);
}
