//! `serve` creates no cluster by default, and `init` does, once.

use std::fs;

use raftbare_kit::process::Process;
use raftbare_kit::{Processes, wait};

use super::cli::{ask, binary, run};

const AWAITS_INIT: &str = "run `raftbare-ctl init`";

/// Returns three hosts, and their numbers in the sorted order of their addresses.
fn hosts() -> (Processes, [u64; 3]) {
    let hosts = Processes::new(3);
    let mut order = [1, 2, 3];
    order.sort_by_key(|host| &hosts.addresses[host]);
    (hosts, order)
}

fn start(hosts: &Processes, host: u64, arguments: &str) -> Process {
    Process::start(binary(hosts, host, arguments).env_remove("RAFTBARE_ALLOW_BOOTSTRAP"))
}

#[track_caller]
fn expect(hosts: &Processes, host: u64, arguments: &str, code: i32, text: &str) {
    let (found, output) = run(hosts, host, arguments);
    assert!(found == code && output.contains(text), "{found}: {output}");
}

fn has_store(hosts: &Processes, host: u64) -> bool {
    hosts.data_dir(host).join("store").exists()
}

#[test]
fn init_creates_one_cluster_and_lost_volumes_create_none() {
    let (hosts, [first, second, third]) = hosts();
    let start_all = || {
        let mut nodes = [
            start(&hosts, first, "serve --allow-bootstrap false"),
            start(&hosts, second, "serve --allow-bootstrap false"),
            start(&hosts, third, "serve"),
        ];
        nodes
            .iter_mut()
            .for_each(|node| node.wait_for_log(AWAITS_INIT));
        nodes
    };
    let mut nodes = start_all();
    wait::blocking("the doctor names the command", || {
        run(&hosts, first, "doctor")
            .1
            .contains(" init --data-dir")
            .then_some(())
    });
    expect(&hosts, second, "init", 2, &hosts.addresses[&first]);
    expect(&hosts, first, "init", 0, "a cluster that serves");
    assert_eq!(ask(&mut nodes[1], "write"), "Ok(0)");
    assert_eq!(ask(&mut nodes[2], "write"), "Ok(1)");
    expect(&hosts, third, "init", 0, "Nothing has changed");

    // A setup script runs again on a replaced machine.
    nodes[0].kill();
    fs::remove_dir_all(hosts.data_dir(first)).unwrap();
    nodes[0] = start(&hosts, first, "serve");
    expect(&hosts, first, "init", 0, "");
    assert_eq!(ask(&mut nodes[0], "write"), "Ok(2)");

    nodes.iter_mut().for_each(Process::kill);
    (1..=3).for_each(|host| fs::remove_dir_all(hosts.data_dir(host)).unwrap());
    let _nodes = start_all();
    assert!(!(1..=3).any(|host| has_store(&hosts, host)));
}

#[test]
fn init_needs_all_peers_and_its_permission_ends_with_it() {
    let (hosts, [first, second, third]) = hosts();
    let mut node = start(&hosts, first, "serve");
    let _second = start(&hosts, second, "serve --allow-bootstrap true");
    node.wait_for_log("waits for all listed peers");
    expect(
        &hosts,
        first,
        "init --timeout 2",
        1,
        "waits for all listed peers",
    );
    let _third = start(&hosts, third, "serve --allow-bootstrap true");
    node.wait_for_log(AWAITS_INIT);
    assert!(!has_store(&hosts, first));
}

#[test]
fn a_single_server_on_loopback_waits_for_init() {
    let hosts = Processes::new(1);
    let mut node = start(&hosts, 1, "serve");
    node.wait_for_log(AWAITS_INIT);
    expect(&hosts, 1, "init", 0, "a cluster that serves");
    assert_eq!(ask(&mut node, "write"), "Ok(0)");
}

#[test]
fn init_takes_no_peer_that_an_existing_cluster_claims() {
    let (hosts, [first, second, third]) = hosts();
    let list = |pair: [u64; 2]| pair.map(|host| &*hosts.addresses[&host]).join(",");
    let old = format!(
        "serve --allow-bootstrap true --peers {}",
        list([second, third])
    );
    let [mut lost, mut survivor] = [second, third].map(|host| start(&hosts, host, &old));
    assert_eq!(ask(&mut lost, "write"), "Ok(0)");
    assert_eq!(ask(&mut survivor, "write"), "Ok(1)");
    lost.kill();
    fs::remove_dir_all(hosts.data_dir(second)).unwrap();

    let new = format!("serve --peers {}", list([first, second]));
    let [_first, mut claimed] = [first, second].map(|host| start(&hosts, host, &new));
    claimed.wait_for_log("an unlisted node of an existing cluster");
    expect(&hosts, first, "init --timeout 3", 1, "not a member");
    assert!(!has_store(&hosts, first));
}
