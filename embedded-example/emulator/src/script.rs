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
        for (line, text) in (1..).zip(source.lines()) {
            if let Some(count) = text.strip_prefix("nodes ") {
                nodes = Some(count.trim().parse()?);
            } else if let Some(command) = Command::parse(text)? {
                let text = text.trim().to_owned();
                steps.push(Step {
                    line,
                    text,
                    command,
                });
            }
        }
        let nodes = nodes.context("`nodes N` is missing")?;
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
    fn every_script_can_be_read() {
        let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts");
        let mut seen = 0;
        for file in fs::read_dir(dir).unwrap() {
            let path = file.unwrap().path();
            let script = Script::read(&path).unwrap();
            assert!(!script.steps.is_empty(), "{}", path.display());
            seen += 1;
        }
        assert!(seen >= 4, "{seen} scripts");
    }
}
