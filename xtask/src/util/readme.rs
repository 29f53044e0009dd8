//! Extracts the code blocks of READMEs, and runs the server examples among them.

use crate::util::process::root;
use anyhow::{Context, Result, ensure};
use std::{
    fs,
    io::{BufRead, BufReader, Write},
    net::TcpStream,
    path::Path,
    process::{Child, ChildStdout, Command, Stdio},
};

/// The base port of the example `locks`. Node 1 listens on the next port.
const PORT: &str = "7100";
/// The environment variable that replaces [`PORT`], so that the compiled example can use any free ports.
const VARIABLE: &str = "RAFTBARE_PORT";

/// Returns the example `locks`, ready for [`run`].
pub(crate) fn program() -> Result<String> {
    let path = root().join("core/server/examples/locks.rs");
    with_any_ports(&fs::read_to_string(path)?)
}

/// Changes the program so that [`run`] can choose its ports.
pub(crate) fn with_any_ports(program: &str) -> Result<String> {
    ensure!(program.contains(PORT), "the program does not use {PORT}");
    let port = format!("std::env::var({VARIABLE:?}).unwrap().parse::<u64>().unwrap()");
    Ok(program.replace(PORT, &port))
}

/// The code blocks of a page in this language, with or without attributes such as `ignore`.
pub(crate) fn blocks<'a>(page: &'a str, language: &str) -> impl Iterator<Item = &'a str> {
    let blocks = page.split("```").skip(1).step_by(2);
    blocks.filter_map(move |block| {
        let (info, code) = block.split_once('\n')?;
        (info.split([',', ' ']).next() == Some(language)).then_some(code)
    })
}

/// Reserves consecutive ports for an application that derives its nodes' ports from a base port. Returns the base port.
pub(crate) fn first_port() -> u16 {
    raftbare_ports::consecutive(7).start
}

/// A running node.
pub(crate) struct Node {
    pub(crate) process: Child,
    output: BufReader<ChildStdout>,
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

impl Node {
    pub(crate) fn start(command: &mut Command) -> Result<Self> {
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.spawn()?;
        let output = process.stdout.take().context("no output")?;
        let output = BufReader::new(output);
        Ok(Self { process, output })
    }

    /// Types the name of a lock, and returns the two lines that follow.
    fn take(&mut self, lock: &str) -> Result<[String; 2]> {
        let input = self.process.stdin.as_mut().context("no input")?;
        writeln!(input, "{lock}")?;
        Ok([self.line()?, self.line()?])
    }

    pub(crate) fn line(&mut self) -> Result<String> {
        let mut line = String::new();
        self.output.read_line(&mut line)?;
        Ok(line.trim_end().to_owned())
    }
}

/// Starts a node of the example `poll`, and checks that it listens for browsers.
pub(crate) fn start_poll(command: &mut Command) -> Result<()> {
    let port = first_port();
    let mut node = Node::start(command.args(["1", &port.to_string()]))?;
    let line = node.line()?;
    ensure!(line.starts_with("Node 1 runs"), "the node says {line:?}");
    TcpStream::connect(("127.0.0.1", port)).context("the node does not listen")?;
    Ok(())
}

/// Runs three nodes, and takes locks as a user would.
pub(crate) fn run(program: &Path, directory: &Path) -> Result<()> {
    if directory.exists() {
        fs::remove_dir_all(directory)?;
    }
    fs::create_dir_all(directory)?;
    let port = first_port().to_string();
    let start = |id: u64| {
        let mut command = Command::new(program);
        command.arg(id.to_string()).env(VARIABLE, &port);
        Node::start(command.current_dir(directory))
    };
    let mut nodes = [start(1)?, start(2)?, start(3)?];
    let held = r#"held: {"pump": "node 1"}"#;
    for (node, mine) in nodes.iter_mut().zip(["true", "false", "false"]) {
        let lines = node.take("pump")?;
        ensure!(
            lines == [format!("mine: {mine}"), held.to_owned()],
            "{lines:?}"
        );
    }
    // `kill -9` of one node: the others go on.
    let [first, mut second, _third] = nodes;
    drop(first);
    let [mine, _] = second.take("valve")?;
    ensure!(mine == "mine: true", "{mine}");
    println!("three nodes agree on who has a lock, and two go on without the third");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::blocks;

    #[test]
    fn the_blocks_of_a_language_are_found() {
        let page = "a\n```sh\nb\n```\n```rust,ignore\nc\n```\nrust\n```rust title=\"e\"\nd\n```\n";
        assert_eq!(blocks(page, "rust").collect::<Vec<_>>(), ["c\n", "d\n"]);
        assert_eq!(blocks(page, "toml").next(), None);
    }
}
