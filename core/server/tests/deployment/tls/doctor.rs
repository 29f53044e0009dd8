//! Clusters with bad certificates: who leads, and what `doctor` and `wait` say.

use std::process::{self, ExitCode};
use std::time::Duration;
use std::{fs, iter};

use clap::Parser;
use raftbare_kit::Process;
use raftbare_kit::process::{child_settings, this_test};
use raftbare_kit::wait::{until, until_ok, until_some};
use raftbare_server::{Problem, Service, Witness, ctl};
use rcgen::ExtendedKeyUsagePurpose::ServerAuth;
use serde_json::Value;
use tokio::task::spawn_blocking;

use super::authority::Authority;
use super::{Bytes, Cluster, certify, prepared, start};

const HOST: &str = "127.0.0.1";

#[derive(Parser)]
struct Ctl {
    #[command(subcommand)]
    command: ctl::Command,
}

/// Runs a command line of `raftbare-ctl`, and returns all that it has printed.
async fn run(line: String) -> String {
    let run = move || {
        let test = "tls::doctor::the_recovery_works_as_the_doctor_prints_it";
        let mut process = Process::start(&mut this_test(test, &shlex::split(&line).unwrap()));
        process.wait();
        String::from_iter(iter::from_fn(|| process.next_line())) + &process.log()
    };
    spawn_blocking(run).await.unwrap()
}

async fn run_at(cluster: &Cluster, id: u64, arguments: &str) -> String {
    let dir = cluster.path(id);
    let dir = shlex::try_quote(dir.to_str().unwrap()).unwrap();
    run(format!("raftbare-ctl {arguments} --data-dir {dir}")).await
}

/// Waits until the doctor at node `at` asks for new TLS files at exactly these nodes. Returns its output.
///
/// At no time may it advise a restart or a loss of writes.
async fn until_renewals(cluster: &Cluster, at: u64, ids: &[u64]) -> String {
    let mut expected = Vec::from_iter(ids.iter().map(|id| cluster.address(*id)));
    expected.sort_unstable();
    until_ok("the doctor names the nodes", async || {
        let output = run_at(cluster, at, "doctor --json").await;
        let has = |word: &str| output.contains(&format!("\"{word}\""));
        // On a busy machine, all handshakes can time out before any certificate is seen.
        if has("certificate_invalid") || !has("member_silent") {
            let harms = ["correct_settings", "recover", "restore"];
            assert!(!harms.into_iter().any(has), "{output}");
        }
        let diagnosis: Value = serde_json::from_str(&output).map_err(|_| output.clone())?;
        let steps = diagnosis["steps"].as_array().unwrap().iter();
        let renewals = steps.filter(|it| it["remedy"]["action"] == "renew_certificate");
        let mut addresses = Vec::from_iter(renewals.map(|it| it["address"].as_str().unwrap()));
        addresses.sort_unstable();
        match addresses == expected {
            true => Ok(output),
            false => Err(output),
        }
    })
    .await
}

async fn running() -> (Cluster, Authority) {
    let (mut cluster, authority) = prepared(3);
    for id in 1..=3 {
        start(&mut cluster, &authority, id).await;
    }
    for id in 1..=3 {
        cluster[id].write(vec![0]).await.unwrap();
    }
    (cluster, authority)
}

fn refusals(node: &Service<Bytes>) -> usize {
    let problems = node.status().problems.into_iter();
    let refusals = problems.filter(|it| matches!(it, Problem::RefusedBy { .. }));
    refusals.count()
}

fn has_transferred(cluster: &Cluster) -> bool {
    let mut changes = (1..=3).flat_map(|id| cluster[id].status().leader_changes);
    changes.any(|it| it.cause == Some(raftbare_service::engine::Cause::Operator))
}

#[tokio::test]
async fn the_doctor_names_the_node_with_the_bad_files_from_every_node() {
    let (cluster, authority) = running().await;
    let files = authority.certify("node-3", HOST, 2020);
    let output = until_renewals(&cluster, 3, &[3]).await;
    assert!(output.contains("node-3.pem has expired"), "{output}");
    let output = until_renewals(&cluster, 1, &[3]).await;
    assert!(output.contains("its certificate has expired"), "{output}");

    let check = async || {
        for at in [3, 1] {
            until_renewals(&cluster, at, &[3]).await;
        }
    };
    authority.certify_with("node-3", HOST, |it| {
        it.extended_key_usages = vec![ServerAuth];
    });
    check().await;
    authority.certify("node-3", "10.0.0.1", 2999);
    check().await;
    fs::copy(authority.files("node-1").key, files.key).unwrap();
    check().await;
    certify(&cluster, &authority, 3);
    until_renewals(&cluster, 1, &[]).await;
}

#[tokio::test]
async fn the_node_with_another_authority_is_the_one_to_correct() {
    let (mut cluster, _) = running().await;
    let other = Authority::new(&cluster.path("other"), "another authority");
    cluster.stop(3).await;
    start(&mut cluster, &other, 3).await;
    for at in [3, 1] {
        until_renewals(&cluster, at, &[3]).await;
    }
}

#[tokio::test]
async fn a_node_without_data_names_its_own_certificate() {
    let (cluster, authority) = running().await;
    fs::create_dir(cluster.path(4)).unwrap();
    let peers = (1..=4).map(|id| cluster.address(id));
    let empty = Service::<Bytes>::with_peers(cluster.path(4), peers)
        .address(cluster.address(4))
        .tls(authority.certify("node-4", HOST, 2020));
    tokio::select! {
        started = empty.start() => panic!("{started:?}"),
        output = until_renewals(&cluster, 4, &[4]) => assert!(output.contains("node-4.pem has expired"), "{output}"),
    }
}

#[tokio::test]
async fn the_doctor_names_the_certificate_of_a_witness() {
    let (mut cluster, authority) = prepared(2);
    for id in [1, 2] {
        let builder = cluster.builder(id).witness(3, cluster.address(3));
        let tls = certify(&cluster, &authority, id);
        cluster.start_with(id, builder.tls(tls)).await;
    }
    let witness = Witness::builder(cluster.address(3), cluster.path(3));
    let witness = witness.tls(certify(&cluster, &authority, 3));
    let _witness = witness.start().await.unwrap();
    until("the witness votes", || {
        let members = cluster[1].status().members;
        members.iter().any(|it| it.is_witness && it.is_voter)
    })
    .await;
    authority.certify("node-3", HOST, 2020);
    until_renewals(&cluster, 1, &[3]).await;
    until_ok("the witness names its file", async || {
        let output = run_at(&cluster, 3, "doctor").await;
        let is_right = output.contains("node-3.pem") && !output.contains("recover");
        is_right.then_some(()).ok_or(output)
    })
    .await;
}

#[tokio::test]
async fn wait_gives_the_certificate_as_its_reason() {
    let (cluster, authority) = running().await;
    authority.certify("node-3", HOST, 2020);
    until("node 3 is refused", || refusals(&cluster[3]) == 2).await;
    until_ok("`wait` names the file", async || {
        let output = run_at(&cluster, 3, "wait --timeout 4").await;
        let is_named = output.contains("node-3.pem has expired");
        is_named.then_some(()).ok_or(output)
    })
    .await;
    let reason = cluster[3].monitor().ready().await.unwrap_err().to_string();
    assert!(reason.contains("node-3.pem has expired"), "{reason}");
}

#[tokio::test]
async fn a_refused_leader_hands_over_so_that_a_restarted_node_returns() {
    let (mut cluster, authority) = running().await;
    let leader = cluster.leader().await;
    let follower = leader % 3 + 1;
    cluster.stop(follower).await;
    authority.certify(&format!("node-{leader}"), HOST, 2020);
    start(&mut cluster, &authority, follower).await;
    let monitor = cluster[follower].monitor();
    until_some("the node returns", async || monitor.ready().await.ok()).await;
}

#[tokio::test]
async fn a_follower_with_invalid_files_counts_as_lost_and_is_the_last_choice_as_a_successor() {
    // On a busy machine, a transfer can fail, and then any node can win.
    for _ in 0..5 {
        let (mut cluster, authority) = running().await;
        let leader = cluster.leader().await;
        let tolerance = || cluster[leader].status().fault_tolerance;
        until("all links are open", || tolerance().survives_any_loss()).await;
        // Of equal followers, a leader would choose the last.
        let followers = Vec::from_iter((1..=3).filter(|id| *id != leader));
        let (healthy, expired) = (followers[0], followers[1]);
        authority.certify(&format!("node-{expired}"), HOST, 2020);
        until("no other member can be spared", || {
            let reason = format!("node {expired} has invalid TLS files");
            !tolerance().survives_any_loss() && tolerance().to_string().contains(&reason)
        })
        .await;
        cluster.stop(leader).await;
        if cluster.leader().await == healthy {
            return;
        }
    }
    panic!("the node with the invalid files always takes over");
}

#[tokio::test]
async fn the_leader_stays_if_all_certificates_expire_together() {
    let (cluster, authority) = running().await;
    for id in 1..=3 {
        authority.certify(&format!("node-{id}"), HOST, 2020);
    }
    until("all are refused", || {
        (1..=3).all(|id| refusals(&cluster[id]) == 2)
    })
    .await;
    until_renewals(&cluster, 1, &[1, 2, 3]).await;
    until("the fault tolerance has the reason", || {
        let tolerance = cluster[1].status().fault_tolerance.to_string();
        tolerance.contains("node 2 has invalid TLS files")
    })
    .await;
    // Longer than a refused leader waits before it hands over.
    tokio::time::sleep(Duration::from_secs(4)).await;
    cluster[1].write(vec![0]).await.unwrap();
    assert!(!has_transferred(&cluster));
}

/// This test also hosts the processes of [`run`], which must not begin within a runtime.
#[test]
fn the_recovery_works_as_the_doctor_prints_it() {
    if let Some(words) = child_settings::<Vec<String>>() {
        let code = Ctl::parse_from(words).command.run();
        process::exit(i32::from(code != ExitCode::SUCCESS));
    }
    recover_as_printed();
}

#[tokio::main(flavor = "current_thread")]
async fn recover_as_printed() {
    let (mut cluster, authority) = running().await;
    for id in [2, 3] {
        cluster.kill(id).await;
        fs::remove_dir_all(cluster.path(id)).unwrap();
    }
    let command = until_ok("the doctor offers a recovery", async || {
        let output = run_at(&cluster, 1, "doctor --json").await;
        let diagnosis: Value = serde_json::from_str(&output).map_err(|_| output.clone())?;
        let steps = diagnosis["steps"].as_array().unwrap().iter();
        let mut alternatives = steps.flat_map(|it| it["alternatives"].as_array().unwrap());
        let recover = alternatives.find(|it| it["remedy"]["action"] == "recover");
        Ok(recover.ok_or(output)?["command"]
            .as_str()
            .unwrap()
            .to_owned())
    })
    .await;
    cluster.kill(1).await;
    // An emptied peer waits at the address of a lost member.
    let peers = (1..=3).map(|id| cluster.address(id));
    let empty = Service::<Bytes>::with_peers(cluster.path(2), peers)
        .address(cluster.address(2))
        .tls(authority.files("node-2"));
    let recover = async {
        let is_up = async || {
            tokio::net::TcpStream::connect(cluster.address(2))
                .await
                .ok()
        };
        until_some("the empty peer listens", is_up).await;
        run(command + " --accept-data-loss").await
    };
    tokio::select! {
        started = empty.start() => panic!("{started:?}"),
        output = recover => assert!(output.contains("Node 1 is the only member"), "{output}"),
    }
}

#[tokio::test]
async fn a_certificate_from_the_future_casts_doubt_on_the_clocks() {
    let (cluster, authority) = running().await;
    authority.certify_with("node-3", HOST, |params| {
        params.not_before = rcgen::date_time_ymd(2999, 2, 3);
    });
    let output = until_renewals(&cluster, 1, &[3]).await;
    assert!(
        output.contains("the clock at this end shows") && output.contains("tls_mismatch"),
        "{output}"
    );
}
