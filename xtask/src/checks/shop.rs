//! Runs the example `shop` as its reader would. `cargo xtask npm` tests its page.

use crate::{
    setup::tools::Tool,
    util::{
        process::{self, program, run_and_read},
        readme::{Node, first_port},
        workspace,
    },
};
use anyhow::{Result, ensure};
use std::{fs, path::Path};

pub(crate) fn run(directory: &Path) -> Result<()> {
    test(&workspace::example("shop")?, directory)
}

/// Buys three of the two lamps, stops the nodes, and runs the commands that they print. It needs the signals of Unix.
pub(crate) fn test(file: &Path, directory: &Path) -> Result<()> {
    if !cfg!(unix) {
        return Ok(());
    }
    Tool::Sqlite.require()?;
    if directory.exists() {
        fs::remove_dir_all(directory)?;
    }
    fs::create_dir_all(directory)?;
    let port = first_port().to_string();
    let shop = |arguments: &[&str]| {
        let mut command = program(file);
        command.env("SHOP_PORT", &port).env("TMPDIR", directory);
        command.args(arguments).current_dir(directory);
        command
    };
    let mut nodes = Vec::new();
    for id in ["1", "2", "3"] {
        let mut node = Node::start(&mut shop(&[id]))?;
        let line = node.line()?;
        ensure!(line.contains(" runs."), "node {id} says {line:?}");
        nodes.push(node);
    }
    for expected in [
        "Ordered { order: 1 }",
        "Ordered { order: 2 }",
        "NotAvailable",
    ] {
        let answer = run_and_read(&mut shop(&["buy", "Lamp"]))?;
        ensure!(answer.trim() == expected, "the answer is not {expected}");
    }
    let mut orders = Vec::new();
    for mut node in nodes {
        let interrupt = format!("kill -INT {}", node.process.id());
        process::run(program("sh").args(["-c", &interrupt]))?;
        let [_, command] = [node.line()?, node.line()?];
        ensure!(node.process.wait()?.success(), "a node has failed to stop");
        let table = run_and_read(program("sh").args(["-c", &command]))?;
        orders.push(table.matches("Lamp").count());
    }
    // A follower can stop before it has applied the last command.
    ensure!(
        orders.iter().max() == Some(&2),
        "the files have {orders:?} orders, not 2"
    );
    Ok(())
}
