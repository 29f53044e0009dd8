//! Normal operation logs no warning and no alarming advice, but a fault that lasts does.

use std::{fs, iter};

use raftbare_kit::process::{Process, Signal};
use raftbare_kit::{Processes, wait};
use serde_json::Value;

use super::cli::{ask, binary, run};

/// Marks the warnings of which a busy or unusual test machine is the true cause.
const OF_THE_MACHINE: [&str; 11] = [
    "kind=\"paused\"",
    "kind=\"starved\"",
    "kind=\"busy\"",
    "kind=\"hung\"",
    "kind=\"long_work\"",
    "kind=\"slow_disk\"",
    "kind=\"stalled_disk\"",
    "kind=\"store_stalled\"",
    "raftbare_server::node::shutdown",
    "tmpfs",
    "open files",
];
const ALARMS: [&str; 7] = [
    "WARN",
    "ERROR",
    "doctor",
    "volume",
    "Keep ",
    "deleted",
    "correct the",
];

#[track_caller]
fn assert_calm(output: &str) {
    // A node repeats the warning of its shutdown as the reason why it has stopped.
    let is_excused = |line: &&str| {
        OF_THE_MACHINE.iter().any(|it| line.contains(it)) || line.contains("has taken over")
    };
    for line in output.lines().filter(|it| !is_excused(it)) {
        assert!(ALARMS.iter().all(|it| !line.contains(it)), "{line}");
    }
}

fn start(hosts: &mut Processes, host: u64) {
    let mut command = binary(hosts, host, "serve");
    hosts.start(host, &mut command);
}

/// Starts a node while `wait` runs, which must have found the node missing.
fn start_and_wait(hosts: &mut Processes, host: u64) {
    let mut wait = Process::start(&mut binary(hosts, host, "wait"));
    assert_calm(&wait.read_line());
    start(hosts, host);
    assert!(wait.wait().success());
    iter::from_fn(|| wait.next_line()).for_each(|line| assert_calm(&line));
}

fn stop(hosts: &mut Processes, host: u64) {
    hosts[host].signal(Signal::TERM);
    assert!(hosts[host].wait().success());
}

fn await_log(hosts: &Processes, what: &str, is_match: impl Fn(&str) -> bool) {
    let has_line = |host: &u64| hosts.log(*host).lines().any(&is_match);
    wait::blocking(what, || hosts.addresses.keys().copied().find(has_line));
}

#[test]
fn a_start_a_restart_a_replacement_and_a_removal_are_logged_as_routine() {
    let mut hosts = Processes::new(3);
    for host in [1, 2] {
        start(&mut hosts, host);
        hosts[host].wait_for_log("waits for all listed peers");
    }
    start_and_wait(&mut hosts, 3);
    for host in 1..=3 {
        stop(&mut hosts, host);
        if host == 1 {
            let is_missed = |line: &str| line.contains("kind=\"member_silent\"");
            await_log(&hosts, "the leader misses the node", is_missed);
        }
        start_and_wait(&mut hosts, host);
    }

    stop(&mut hosts, 3);
    fs::remove_dir_all(hosts.data_dir(3)).unwrap();
    start_and_wait(&mut hosts, 3);

    let (_, status) = run(&hosts, 3, "status --json");
    let id = &serde_json::from_str::<Value>(&status).unwrap()["asked"];
    assert_eq!(run(&hosts, 1, &format!("remove {id}")).0, 0);
    assert_eq!(hosts[3].wait().code(), Some(3));
    let steps = wait::blocking("the doctor finds only the listed peer", || {
        let (_, output) = run(&hosts, 1, "doctor --json");
        let mut diagnosis: Value = serde_json::from_str(&output).unwrap();
        let is_alone = diagnosis["causes"].as_array().unwrap().len() == 1;
        (is_alone && diagnosis["causes"][0]["kind"] == "peer_absent")
            .then(|| diagnosis["steps"].take())
    });
    assert_eq!(steps[0]["remedy"]["action"], "unlist");
    let is_conditional = |step: &Value| step["only_if"].is_string();
    assert!(steps.as_array().unwrap().iter().all(is_conditional));

    // The removed node cannot know that its removal was planned, so its last words cover both cases.
    let logs = String::from_iter((1..=3).map(|host| hosts.log(host)));
    let others = logs.lines().filter(|it| {
        !it.contains("If you have retired it") && !it.ends_with("exits remedy=run_doctor")
    });
    others.for_each(assert_calm);
    assert!(!hosts[3].log().contains("ERROR"));
}

#[test]
fn a_member_that_stays_down_becomes_a_warning() {
    let mut hosts = Processes::new(3);
    (1..=3).for_each(|host| start(&mut hosts, host));
    for (host, place) in (1..=3).zip(0..) {
        assert_eq!(ask(&mut hosts[host], "write"), format!("Ok({place})"));
    }
    hosts[3].kill();
    let warns = |line: &str, text: &str| line.contains("WARN") && line.contains(text);
    await_log(&hosts, "the leader warns", |it| {
        warns(it, "kind=\"member_silent\"") && it.contains("doctor")
    });
    await_log(&hosts, "a warning has the address", |it| {
        warns(it, &hosts.addresses[&3])
    });
}
