//! [`Script`]: a file of commands.

use anyhow::{Context, Result, ensure};
use std::{fmt, fs, path::Path};

use crate::command::Command;

pub(crate) struct Script {
    pub(crate) name: String,
    /// The number of nodes, from the line `nodes 3`.
    pub(crate) nodes: usize,
    pub(crate) steps: Vec<Step>,
}

/// A command, with its line number and its source.
pub(crate) struct Step {
    pub(crate) line: usize,
    pub(crate) text: String,
    pub(crate) command: Command,
}

impl Script {
    pub(crate) fn read(path: &Path) -> Result<Self> {
        let name = path.file_stem().unwrap_or_default().to_string_lossy();
        let text =
            fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
        Self::parse(name.into_owned(), &text).with_context(|| format!("in {}", path.display()))
    }

    fn parse(name: String, source: &str) -> Result<Self> {
        let (mut nodes, mut steps) = (None, Vec::new());
        let source = source.trim_start_matches('\u{feff}').replace("\r\n", "\n");
        for (line, text) in (1..).zip(source.split(['\r', '\n'])) {
            let text = text.replace(char::is_whitespace, " ").trim().to_owned();
            let place = || format!("in line {line}");
            if let Some(rest) = text.strip_prefix("nodes ") {
                let count = rest.split('#').next().unwrap_or_default().trim().parse();
                nodes = Some(
                    count
                        .context("`nodes` needs a number")
                        .with_context(place)?,
                );
            } else if let Some(command) = Command::parse(&text).with_context(place)? {
                steps.push(Step {
                    line,
                    text,
                    command,
                });
            }
        }
        let nodes = nodes.context("`nodes N` is missing: begin with a line such as `nodes 3`")?;
        ensure!((2..=5).contains(&nodes), "there can be 2 to 5 nodes");
        Ok(Self { name, nodes, steps })
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}, `{}`", self.line, self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn editors_do_not_change_a_script() {
        for source in [
            "\u{feff}nodes 3\r\n\r\nput k 1\r\n",
            "nodes 3\r\rput k 1",
            " nodes\t3 # a ring\n\nput\u{a0}k\t1\n",
        ] {
            let script = Script::parse(String::new(), source).unwrap();
            let steps: Vec<_> = script.steps.iter().map(Step::to_string).collect();
            assert_eq!(script.nodes, 3);
            assert_eq!(steps, ["line 3, `put k 1`"]);
        }
    }

    #[test]
    fn a_mistake_has_its_line_number() {
        for source in ["nodes 3\ndance", "# a ring\nnodes three"] {
            let error = Script::parse(String::new(), source).err().unwrap();
            assert_eq!(error.to_string(), "in line 2");
        }
    }

    #[test]
    fn every_script_can_be_read() {
        let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts");
        let mut seen = 0;
        let paths = fs::read_dir(dir).unwrap().map(|file| file.unwrap().path());
        for path in
            paths.filter(|path| path.extension().is_some_and(|extension| extension == "txt"))
        {
            let script = Script::read(&path).unwrap();
            assert!(!script.steps.is_empty(), "{}", path.display());
            seen += 1;
        }
        assert!(seen >= 4, "{seen} scripts");
    }
}
