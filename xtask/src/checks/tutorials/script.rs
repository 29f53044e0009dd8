//! Turns the code blocks of a tutorial into one script for bash and zsh, and checks the output that the tutorial shows.
//!
//! | Info string of the block | Meaning |
//! |---|---|
//! | `sh` | commands; the directory and the variables persist |
//! | `sh manual` | commands that need a person, and are skipped |
//! | `text output` | lines that the previous commands print, in this order; `…` matches any text |
//! | `rust title="src/main.rs"` | the whole content of that file, in any language |
//! | `text` | an illustration |

use anyhow::{Context, Result, bail, ensure};
use std::ops::Range;

/// The ports that a tutorial may use. The script has free ones in their place.
pub(super) const PORTS: Range<u16> = 7100..7120;

/// The script reads the path of the checkout, and a directory for the output of each block, from its environment.
const PRELUDE: &str = r#"set -e
ln -s "$TUTORIAL_CHECKOUT" raftbare
exec 8>&1
end_jobs() {
    if [ -n "$ZSH_VERSION" ]; then eval 'kill -9 %${(k)^jobstates}'; else kill -9 $(jobs -p); fi
}
trap 'code=$?; cat "${TUTORIAL_OUTPUT:-/dev/null}" >&8; end_jobs 2>/dev/null || true; exit $code' EXIT
"#;

#[derive(Debug)]
pub(super) struct Script {
    pub(super) text: String,
    /// The expected outputs, each with the line number of the block that prints it.
    outputs: Vec<(usize, String)>,
}

impl Script {
    pub(super) fn of(page: &str, first_port: u16) -> Result<Self> {
        let (mut text, mut outputs) = (PRELUDE.to_owned(), Vec::new());
        let page = with_ports(page, first_port);
        let mut last_commands = None;
        for (line, info, body) in blocks(&page) {
            let title = info.split_once(" title=").map(|(_, path)| path);
            match (info, title) {
                (_, Some(path)) => {
                    text += &format!("mkdir -p \"$(dirname {path})\"\n");
                    text += &format!("cat >{path} <<'END_OF_BLOCK'\n{body}END_OF_BLOCK\n");
                }
                ("sh", _) => {
                    text += &format!("cat <<'END_OF_BLOCK'\n\n# line {line}\n{body}END_OF_BLOCK\n");
                    text += &format!("TUTORIAL_OUTPUT=$TUTORIAL_OUTPUTS/{line}\n");
                    text += &format!("{{\n{body}}} </dev/null >\"$TUTORIAL_OUTPUT\" 2>&1 8>&-\n");
                    // `set -e` ignores a failure inside `a && b`.
                    text += "(exit $?)\ncat \"$TUTORIAL_OUTPUT\"\nTUTORIAL_OUTPUT=\n";
                    last_commands = Some(line);
                }
                ("sh manual", _) => last_commands = None,
                ("text output", _) => {
                    let commands = last_commands
                        .with_context(|| format!("line {line}: no `sh` block has this output"))?;
                    outputs.push((commands, body));
                }
                ("text", _) => {}
                _ => bail!("line {line}: a `{info}` block would go untested: give it a title"),
            }
        }
        ensure!(!outputs.is_empty(), "no `text output` block shows a result");
        Ok(Self { text, outputs })
    }

    /// Compares the expected outputs with the real ones, which `read` returns for the line number of a block.
    pub(super) fn check(&self, read: impl Fn(usize) -> Result<String>) -> Result<()> {
        for (line, expected) in &self.outputs {
            let output = read(*line)?;
            let mut printed = output.lines();
            for pattern in expected.lines() {
                ensure!(
                    printed.any(|it| matches(pattern, it)),
                    "the block in line {line} does not print {pattern:?}, but:\n{output}"
                );
            }
        }
        Ok(())
    }
}

/// Returns the line number, the info string and the body of each fenced block.
fn blocks(page: &str) -> Vec<(usize, &str, String)> {
    let (mut lines, mut blocks) = (page.lines().zip(1..), Vec::new());
    while let Some((line, number)) = lines.next() {
        if let Some((indent, info)) = line.split_once("```").filter(|it| it.0.trim().is_empty()) {
            let body = lines.by_ref().take_while(|it| it.0.trim() != "```");
            let body = body.map(|(it, _)| format!("{}\n", it.strip_prefix(indent).unwrap_or(it)));
            blocks.push((number, info, body.collect()));
        }
    }
    blocks
}

/// Replaces each number in [`PORTS`].
fn with_ports(page: &str, first_port: u16) -> String {
    let pieces = page.split_inclusive(|it: char| !it.is_ascii_digit());
    let replace = |piece: &str| {
        let digits = piece.trim_end_matches(|it: char| !it.is_ascii_digit());
        match digits.parse().ok().filter(|it| PORTS.contains(it)) {
            Some(port) => (port - PORTS.start + first_port).to_string() + &piece[digits.len()..],
            None => piece.to_owned(),
        }
    };
    pieces.map(replace).collect()
}

fn matches(pattern: &str, line: &str) -> bool {
    let mut parts = pattern.trim().split('…');
    let rest = parts.try_fold(line, |rest, part| {
        Some(&rest[rest.find(part)? + part.len()..])
    });
    rest.is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    const OUTPUT: &str = "```text output\none\nt…o\n```\n";

    #[test]
    fn outputs_must_appear_in_order() {
        let script = Script::of(&format!("```sh\ntrue\n```\n{OUTPUT}"), 1).unwrap();
        let prints = |output: &str| script.check(|_| Ok(output.into())).is_ok();
        assert!(prints("zero\none\nand two\n"));
        assert!(!prints("two\none\n"));
        assert!(!prints("one\not\n"));
    }

    #[test]
    fn untested_blocks_are_refused() {
        for page in [
            format!("```sh\ntrue\n```\n{OUTPUT}```rust\nfn f() {{}}\n```\n"),
            format!("```sh\ntrue\n```\n```sh manual\ntrue\n```\n{OUTPUT}"),
            "```sh\ntrue\n```\n".to_owned(),
        ] {
            assert!(Script::of(&page, 1).is_err(), "{page}");
        }
    }

    #[test]
    fn only_whole_ports_are_replaced() {
        let page = with_ports(":7100 + 7119, 7120 … 17101 7101", 20_000);
        assert_eq!(page, ":20000 + 20019, 7120 … 17101 20001");
    }

    #[test]
    #[cfg(unix)]
    fn the_script_writes_files_and_stops_at_a_failure() {
        let run = |commands: &str| {
            let file = "  ```c title=\"a/b\"\n  $one\n  ```\n";
            let script = Script::of(&format!("{file}```sh\n{commands}\n```\n{OUTPUT}"), 1).unwrap();
            let home = tempfile::tempdir().unwrap();
            let mut bash = std::process::Command::new("bash");
            bash.args(["-c", &script.text]).current_dir(&home);
            bash.envs([("TUTORIAL_CHECKOUT", "."), ("TUTORIAL_OUTPUTS", ".")]);
            let output = bash.output().unwrap();
            let stdout = String::from_utf8(output.stdout).unwrap();
            (output.status.success(), stdout.ends_with("\n$one\n"))
        };
        assert_eq!(run("sleep 1000 &\ncat a/b"), (true, true));
        assert_eq!(run("cat a/b\nfalse\necho more"), (false, true));
        assert_eq!(run("cat a/b\nfalse && true"), (false, true));
    }
}
