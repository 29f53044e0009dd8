//! The command lines and the data directories of releases up to 0.1.13.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use raftbare::NodeId;
use raftbare::replica::{Replica, ReplicaOptions};
use raftbare_kit::{Process, ports};
use raftbare_kv::v1::state::{self, Write, encode};
use raftbare_kv::v1::store;

use crate::lab::Cluster;
use crate::{KV, errors, kv, serve};

/// Creates the store of a node that has committed the color "red" alone, and then begins to add `others` as voters.
pub(crate) fn old_node(dir: &Path, id: u64, others: &[NodeId]) {
    fs::create_dir_all(dir).unwrap();
    let (path, id) = (dir.join(format!("node-{id}.redb")), NodeId::new(id));
    let (mut store, _) = store::open(&path, id, false).unwrap();
    let mut replica = Replica::start(id, ReplicaOptions::default());
    let mut save = |replica: &mut Replica<_>| {
        while let Some(batch) = replica.next_batch() {
            store.save(&batch).unwrap();
            replica.persisted(batch).for_each(drop);
        }
    };
    replica.create_cluster(&[id]);
    save(&mut replica);
    let open = encode(&state::Command::Open);
    replica.propose(open.into()).unwrap();
    let (key, value) = ("color".into(), "red".into());
    let put = state::Command::Write {
        session: replica.node().log().last_position().index.get(),
        number: 1,
        write: Write::Put { key, value },
    };
    replica.propose(encode(&put).into()).unwrap();
    save(&mut replica);
    if !others.is_empty() {
        let joint = replica.node().config().to_joint_consensus(others, &[]);
        replica.propose_config(joint).unwrap();
        save(&mut replica);
    }
}

/// Returns everything below a directory. Only a file has content.
fn contents(dir: &Path) -> BTreeMap<PathBuf, Option<Vec<u8>>> {
    let mut all = BTreeMap::new();
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            all.extend(contents(&path));
        }
        all.insert(path.clone(), fs::read(path).ok());
    }
    all
}

/// Runs a command line in `dir`. It must fail with this exit code and this text, and change nothing there.
#[track_caller]
pub(crate) fn expect_refusal(dir: &Path, line: &str, code: i32, text: &str) {
    let before = contents(dir);
    let mut process = Process::start(Command::new(KV).args(line.split(' ')).current_dir(dir));
    let (found, log) = (process.wait().code(), process.log());
    let is_expected = found == Some(code) && errors(&log).contains(text);
    assert!(is_expected, "{line}: {found:?}: {log}");
    assert!(contents(dir) == before, "{line} has changed a file");
}

#[track_caller]
fn expect_red(peers: &str) {
    let output = kv(&["get", "color", "--peers", peers]);
    assert_eq!(output.stdout, b"red\n", "{output:?}");
}

/// Starts a server that would create a cluster in an empty directory, and reads from it.
#[track_caller]
pub(crate) fn expect_red_in(dir: &Path) {
    let address = ports::address();
    let mut node = Process::start(&mut serve(dir, &address));
    expect_red(&address);
    node.shut_down();
}

#[test]
fn an_old_command_line_changes_nothing() {
    let (dir, address) = (tempfile::tempdir().unwrap(), ports::address());
    old_node(&dir.path().join("raftbare-kv-data"), 1, &[]);
    for line in [
        format!("serve --id 1 --peers 1={address}"),
        format!("serve --dir raftbare-kv-data --peers 1={address}"),
        format!("init --id 2 --peers 2={address} --dir new"),
        "recover --id 1 --others 2,3 --dir raftbare-kv-data --accept-data-loss".into(),
        format!("add-node 2={address} --peers {address}"),
        format!("remove-node 1 --peers {address}"),
        format!("transfer 1 --peers {address}"),
        format!("status --peers {address}"),
        format!("put color blue --peers 1={address}"),
    ] {
        expect_refusal(dir.path(), &line, 2, "is for raftbare-kv 0.1.13");
    }
}

#[test]
fn no_command_takes_a_shared_directory_for_empty() {
    let dir = tempfile::tempdir().unwrap();
    for id in [4, 5] {
        old_node(&dir.path().join("old"), id, &[]);
    }
    let serve = format!("serve --allow-bootstrap true --peers {}", ports::address());
    for (line, text) in [
        (&*serve, "the stores of several nodes"),
        ("init", "the stores of several nodes"),
        ("restore backup --accept-data-loss", "the stores of several"),
        ("recover --accept-data-loss", "the stores of several nodes"),
        ("cluster --port 0 --seconds 1", "has the data of node 4"),
    ] {
        expect_refusal(dir.path(), &format!("{line} --data-dir old"), 2, text);
    }
    expect_red_in(&dir.path().join("old/node-5"));
}

#[test]
fn init_and_restore_refuse_the_directory_of_one_node_and_serve_continues_there() {
    let dir = tempfile::tempdir().unwrap();
    old_node(&dir.path().join("old"), 2, &[]);
    for line in ["init", "restore backup --accept-data-loss"] {
        for data_dir in ["old", "old/node-2"] {
            let line = format!("{line} --data-dir {data_dir}");
            expect_refusal(dir.path(), &line, 3, "node 2 from an earlier release");
        }
    }
    expect_red_in(&dir.path().join("old"));
}

#[test]
fn cluster_continues_with_an_old_store() {
    let dir = tempfile::tempdir().unwrap();
    old_node(dir.path(), 1, &[]);
    expect_red(Cluster::start(dir.path(), &[]).peers());
}
