//! The admin subcommands that the server shares with `raftbare-ctl`.

use crate::harness::Nodes;
use crate::{kv, said};

#[track_caller]
fn expect(nodes: &Nodes, arguments: &[&str], code: i32, text: &str) {
    let dir = ["--dir", nodes.dir.to_str().unwrap()];
    let (found, error) = said(&kv(&[arguments, &dir].concat()));
    assert!(
        found == Some(code) && error.contains(text),
        "{found:?}: {error}"
    );
}

#[test]
fn a_backup_becomes_a_new_cluster() {
    let mut nodes = Nodes::new(2);
    nodes.run(&["put", "color", "red"]);
    let file = nodes.dir.join("backup");
    let file = file.to_str().unwrap();
    expect(&nodes, &["backup", file], 0, "");
    assert!(kv(&["verify", file]).status.success());
    expect(&nodes, &["skip", "1"], 1, "does not wait");
    nodes.run(&["put", "color", "blue"]);
    nodes.stop(1);
    let restore = ["restore", file, "--accept-data-loss"];
    expect(&nodes, &restore, 3, "a store already");

    // A redb file would replace the restored store at the next start.
    nodes.replace_dir();
    std::fs::write(nodes.dir.join("node-1.redb"), "redb").unwrap();
    expect(&nodes, &restore, 3, "a store already");

    // The generic tool restores into a store that this server does not use.
    nodes.replace_dir();
    raftbare_server::restore(file, 1, &nodes.dir).unwrap();
    nodes.start(1, &[]);
    let (code, error) = nodes.exit_of(1);
    assert!(
        code == Some(3) && error.contains("raftbare-kv restore"),
        "{error}"
    );

    nodes.replace_dir();
    expect(&nodes, &restore[..2], 2, "lacks all later writes");
    expect(&nodes, &restore, 0, "");
    nodes.start(1, &[]);
    nodes.start(2, &[]);
    assert_eq!(nodes.run(&["get", "color"]), "red");
    nodes.run(&["add-node", &nodes.peer(2)]);
    nodes.run(&["remove-node", "1"]);
    nodes.run(&["cas", "color", "green", "--expect", "red"]);
}
