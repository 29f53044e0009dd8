//! The key-value servers of 0.1.0 and 0.1.3, which predate today's format.

use raftbare::NodeId;
use raftbare_kit::ports;
use raftbare_kv::store::{self, Form};

use crate::clients::{Clients, RetriedWrite};
use crate::command_line::{commands, help, use_as_client};
use crate::nodes::End::{Killed, Stopped};
use crate::nodes::Nodes;
use crate::programs::Program::{self, Adapted, Of, TodayInOldFormat, TodayWithRedb};
use crate::versions::Version::Today;
use crate::versions::{V0_1_0, V0_1_3};

/// Every command of version 0.1.0 with all of its flags.
const COMMANDS: [&str; 11] = [
    "cluster --dir x --port 0 --seconds 1 --kill-every 1 --record --log off",
    "serve --id 1 --peers 1=h:1 --dir x --found 1,2 --snapshot-after 1 --no-sync --stop-with-stdin --record --log error",
    "get key --peers 1=h:1,2=h:2 --log warn",
    "put key value --peers 1=h:1 --log info",
    "delete key --peers 1=h:1 --log debug",
    "cas key value --expect value --peers 1=h:1 --log off",
    "add-node 2=h:2 --peers 1=h:1 --log off",
    "remove-node 2 --peers 1=h:1 --log off",
    "transfer 2 --peers 1=h:1 --log off",
    "status --peers 1=h:1 --log off",
    "bench --seconds 1 --log off",
];

/// A rolling upgrade of three released nodes under load. One node is rolled back to each released binary, and upgraded
/// again. Every binary leads at some point, and leaders are replaced, too. Once the last node is upgraded, the cluster
/// switches to the new format, and client sessions remain valid.
#[tokio::test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
async fn a_cluster_is_upgraded_and_rolled_back() {
    let mut nodes = Nodes::start(&[Of(V0_1_0), Of(V0_1_0), Of(V0_1_3)]);
    let retried = RetriedWrite::write(&nodes).await;
    let clients = Clients::start(&nodes);
    // Each step names the node to replace, and the nodes that then lead in turn.
    for (id, end, program, leaders) in [
        (2, Stopped, TodayInOldFormat, [3, 2]),
        (3, Killed, Of(Today), [2, 1]),
        (1, Killed, Of(Today), [1, 2]),
        (2, Stopped, Of(V0_1_3), [1, 2]),
        (2, Killed, TodayWithRedb, [1, 2]),
        (2, Stopped, Of(V0_1_0), [1, 2]),
        (2, Killed, Of(Today), [3, 2]),
        (3, Killed, Of(Today), [1, 3]),
    ] {
        nodes.replace(id, end, program).await;
        for leader in leaders {
            nodes.hand_over_to(leader).await;
            retried.retry(&nodes).await;
            clients.expect_progress().await;
        }
    }
    nodes.expect_new_format().await;
    retried.retry(&nodes).await;
    clients.stop().await;
    nodes.expect_equal_states().await;
}

#[tokio::test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
async fn a_released_server_is_added_only_while_the_cluster_has_its_format() {
    for (first, is_added) in [(TodayInOldFormat, true), (Of(Today), false)] {
        let mut nodes = Nodes::start(&[first]);
        if !is_added {
            nodes.expect_new_format().await;
        }
        let address = nodes.start_another(2, Of(V0_1_3));
        let added = nodes.client().add_node(2, &address).await;
        match is_added {
            true => added.unwrap(),
            false => assert!(added.unwrap_err().message.ends_with("update it")),
        }
    }
}

/// Arguments after `--help` are not parsed; those before it must be right.
fn is_taken(program: Program, line: &str) -> bool {
    let words: Vec<_> = line.split(' ').chain(["--help"]).collect();
    program.run(&words).status.success()
}

#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn every_released_flag_is_taken() {
    assert!(!is_taken(Of(Today), "status --no-such-flag"));
    assert!(!is_taken(Of(Today), "cluster --port many"));
    for line in COMMANDS {
        assert!(is_taken(Of(V0_1_0), line), "{line}");
        assert!(is_taken(Of(Today), line), "{line}");
        let command = line.split(' ').next().unwrap();
        let (released, today) = (help(Of(V0_1_0), &[command]), help(Of(Today), &[command]));
        for flag in released
            .split_whitespace()
            .filter(|word| word.starts_with("--"))
        {
            assert!(
                line.contains(flag) || flag == "--help",
                "{command}: {flag} is not tried"
            );
        }
        for default in released.split("[default: ").skip(1) {
            let default = default.split(']').next().unwrap();
            let is_value = !default.contains(' ');
            assert!(!is_value || today.contains(default), "{command}: {default}");
        }
    }
    let mut untried = commands(Of(V0_1_0));
    untried.retain(|name| !COMMANDS.iter().any(|line| line.starts_with(name)));
    assert_eq!(untried, ["help"]);
}

/// A released server that found no store file would start as a new node that has never voted.
#[test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
fn a_released_server_refuses_the_log_of_todays() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("node-1.redb");
    drop(store::open(&file, NodeId::new(1), Form::Log, true).unwrap());
    let before = std::fs::read(&file).unwrap();
    let peers = format!("1={}", ports::address());
    let directory = dir.path().to_str().unwrap();
    let serve = ["serve", "--id", "1", "--dir", directory, "--peers", &peers];
    assert_eq!(Of(V0_1_0).run(&serve).status.code(), Some(3));
    assert_eq!(std::fs::read(&file).unwrap(), before);
}

#[tokio::test]
#[ignore = "needs the released servers: run `cargo xtask released`"]
async fn clients_understand_the_servers_of_other_versions() {
    use_as_client(Of(V0_1_0), Of(Today)).await;
    use_as_client(Of(Today), Of(V0_1_0)).await;
    use_as_client(Of(V0_1_0), Adapted).await;
}
