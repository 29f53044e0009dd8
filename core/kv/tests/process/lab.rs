//! `cluster` and `bench`, which start their own nodes.

use std::collections::BTreeSet;
use std::fs;
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

use raftbare_kit::{Process, http, wait};

use crate::old_releases::expect_refusal;
use crate::{KV, kv, said};

/// A process of `cluster` whose three nodes serve.
pub(crate) struct Cluster {
    process: Process,
    /// What it has printed so far.
    lines: Vec<String>,
}

impl Cluster {
    pub(crate) fn start(dir: &Path, arguments: &[&str]) -> Self {
        let mut command = Command::new(KV);
        command.args(["cluster", "--port", "0", "--dir"]).arg(dir);
        let mut process = Process::start(command.args(arguments));
        let (mut lines, mut serving) = (Vec::new(), BTreeSet::new());
        wait::blocking("the table shows commits at three nodes", || {
            let line = process.read_line();
            if let [id, _, "leader" | "follower", _, commit, _, _] = words(&line)[..]
                && commit.parse::<u64>().unwrap() >= 30
            {
                serving.insert(id.to_owned());
            }
            lines.push(line);
            (serving.len() == 3).then_some(())
        });
        Self { process, lines }
    }

    /// Returns the value of `--peers` in the printed `put`.
    pub(crate) fn peers(&self) -> &str {
        let mut lines = self.lines.iter();
        lines.find_map(|it| it.split_once(" --peers ")).unwrap().1
    }

    /// Returns the address and the body of the printed curl command for this path.
    fn curl(&self, path: &str) -> (&str, &str) {
        let mut commands = self
            .lines
            .iter()
            .filter_map(|it| it.strip_prefix("  curl "));
        let (address, rest) = commands.find_map(|it| it.split_once(path)).unwrap();
        let body = rest.strip_circumfix(" -d '", "'");
        (address, body.unwrap_or(rest))
    }
}

fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

#[tokio::test]
async fn the_printed_curl_commands_write_at_one_node_and_read_at_another() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(dir.path(), &[]);
    let [(first, put), (second, get), (probes, _)] =
        ["/write", "/query", "/metrics"].map(|path| cluster.curl(path));
    assert_ne!(first, second);
    wait::until_ok("the write is done", async || {
        let body = http::post(first, "/write", put).await.body;
        (body == r#""Done""#).then_some(()).ok_or(body)
    })
    .await;
    let found = http::post(second, "/query", get).await.ok();
    assert_eq!(found, r#"{"Value":"red"}"#);
    let metrics = http::get(probes, "/metrics").await.ok();
    assert!(metrics.contains("\nraftbare_commit_index "), "{metrics}");
    let output = kv(&["get", "color", "--peers", cluster.peers()]);
    assert_eq!(output.stdout, b"red\n", "{output:?}");
}

#[cfg(unix)]
#[test]
fn backup_takes_the_directory_of_a_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let _cluster = Cluster::start(dir.path(), &[]);
    let file = dir.path().join("backup");
    let [file, dir] = [&file, dir.path()].map(|it| it.to_str().unwrap());
    for line in [&["backup", file, "--data-dir", dir][..], &["verify", file]] {
        let output = kv(line);
        assert!(output.status.success(), "{output:?}");
    }
}

#[test]
fn a_cluster_shows_its_nodes_and_ends() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path().to_str().unwrap();
    let output = kv(&["cluster", "--port", "0", "--dir", dir, "--seconds", "4"]);
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{text}\n{}", said(&output).1);
    let header = "node  process  role       term    commit   lag  snapshot";
    assert!(text.contains(header), "{text}");
    assert!(text.contains("All nodes stopped"), "{text}");
}

/// After the cluster's own process was killed, the others stop in good order.
#[test]
fn no_node_outlives_its_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path(), &[]);
    cluster.process.kill();
    for (id, address) in (1..).zip(cluster.peers().split(',')) {
        wait::blocking("the node stops", || {
            let log = fs::read_to_string(dir.path().join(format!("node-{id}.log")));
            log.unwrap().find("the node has stopped")?;
            TcpStream::connect(address).err()
        });
    }
}

/// A message that arrives is in the recordings of both nodes.
#[test]
fn a_cluster_records_what_its_nodes_do() {
    let dir = tempfile::tempdir().unwrap();
    let _cluster = Cluster::start(dir.path(), &["--record"]);
    let events = |id: u64| -> Vec<serde_json::Value> {
        let text = fs::read_to_string(dir.path().join(format!("node-{id}.jsonl")));
        // The last line may not be whole yet.
        let text = text.unwrap_or_default();
        let whole = text.rfind('\n').map_or("", |end| &text[..end]);
        let parse = |line| serde_json::from_str(line).unwrap();
        whole.lines().map(parse).collect()
    };
    let is_recorded = || {
        let (sent, received) = (events(1), events(2));
        sent.iter()
            .filter(|event| event["did"] == "send" && event["to"] == 2)
            .any(|send| {
                received
                    .iter()
                    .any(|event| event["did"] == "receive" && event["message"] == send["message"])
            })
    };
    wait::blocking("both nodes record a message", || {
        is_recorded().then_some(())
    });
    let first = &events(1)[0];
    assert_eq!(
        (&first["did"], &first["node"]),
        (&"start".into(), &1.into())
    );
    assert!(
        first["now"].as_str().unwrap().starts_with("1 follower t0"),
        "{first}"
    );
}

#[cfg(unix)]
#[test]
fn the_growth_of_a_cluster_is_measured() {
    let dir = tempfile::tempdir().unwrap();
    let directory = dir.path().to_str().unwrap();
    let output = kv(&["bench", "--keys", "1000", "--dir", directory]);
    let text = String::from_utf8_lossy(&output.stdout);
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{text}\n{error}");
    for row in [
        "1000 values of 100 B",
        "all nodes restart",
        "10 idle clients, 2 busy ones",
        "9 nodes",
    ] {
        assert!(text.contains(&format!("| {row}")), "{text}");
    }
}

#[test]
fn cluster_refuses_a_directory_with_the_other_kind_of_node() {
    for (name, flag, expected) in [
        ("node-3.store", "--witness", "remove --witness"),
        ("node-3.witness", "--record", "add --witness"),
    ] {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join(name)).unwrap();
        let dir = dir.path().to_str().unwrap();
        let (code, error) = said(&kv(&[
            "cluster",
            flag,
            "--port=0",
            "--seconds=1",
            "--dir",
            dir,
        ]));
        assert!(
            code == Some(2) && error.contains(expected),
            "{code:?}: {error}"
        );
    }
}

#[cfg(unix)]
#[test]
fn the_cluster_goes_on_without_a_removed_node_also_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().to_str().unwrap();
    let mut cluster = Cluster::start(dir.path(), &[]);
    assert_eq!(said(&kv(&["remove", "3", "--data-dir", path])).0, Some(0));
    let until_removed = |process: &mut Process| {
        while !process.read_line().contains("node 3 was removed") {}
    };
    until_removed(&mut cluster.process);
    let put = kv(&["put", "color", "red", "--peers", cluster.peers()]);
    assert_eq!(said(&put), (Some(0), String::new()));
    cluster.process.signal(raftbare_kit::process::Signal::TERM);
    assert!(cluster.process.wait().success());

    let (code, error) = said(&kv(&["cluster", "--port=0", "--seconds=2", "--dir", path]));
    assert_eq!(code, Some(0), "{error}");
}

#[test]
fn a_cluster_and_a_single_node_do_not_take_the_directory_of_the_other_for_empty() {
    let dir = tempfile::tempdir().unwrap();
    for store in ["single/store", "cluster/node-2/store"] {
        fs::create_dir_all(dir.path().join(store)).unwrap();
    }
    let line = "cluster --port 0 --seconds 1 --data-dir single";
    expect_refusal(dir.path(), line, 2, "the store of a single node");
    for line in [
        "restore backup --accept-data-loss",
        "serve --peers 127.0.0.1:1",
    ] {
        let line = format!("{line} --data-dir cluster");
        expect_refusal(dir.path(), &line, 2, "has the data directories of nodes");
    }
}
