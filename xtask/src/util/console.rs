//! xtask's own messages. They go to standard error, and are coloured only on a terminal.

use std::{io::IsTerminal, sync::LazyLock};

static COLOURED: LazyLock<bool> = LazyLock::new(|| {
    let unwanted = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
    !unwanted && std::io::stderr().is_terminal()
});

/// A text style.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Look {
    Bold,
    Dim,
    Good,
    Bad,
}

/// Returns `text` in the given style, or unchanged if colours are off.
pub(crate) fn paint(look: Look, text: &str) -> String {
    if !*COLOURED {
        return text.to_owned();
    }
    let code = match look {
        Look::Bold => "1",
        Look::Dim => "2",
        Look::Good => "1;32",
        Look::Bad => "1;31",
    };
    format!("\x1b[{code}m{text}\x1b[0m")
}

/// Returns the heading of one part of a task, with its position among all parts.
pub(crate) fn title(number: usize, count: usize, name: &str, what: &str) -> String {
    format!("=== {number} of {count}, {name}: {what}")
}

/// Prints a command line before it runs.
pub(crate) fn command(line: &str) {
    eprintln!("{}", paint(Look::Dim, &format!("$ {line}")));
}

/// Prints a note while a step runs.
pub(crate) fn note(text: &str) {
    eprintln!("{} {text}", paint(Look::Bold, "note:"));
}

/// Prints an error, with each cause on its own line.
pub(crate) fn error(error: &anyhow::Error) {
    eprintln!("{} {error}", paint(Look::Bad, "error:"));
    for cause in error.chain().skip(1) {
        eprintln!("  because: {cause}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn title_shows_how_far_the_command_is() {
        let title = title(1, 17, "fmt", "formatting");
        assert_eq!(title, "=== 1 of 17, fmt: formatting");
    }
}
