//! Processes and their terminals: ctrl-c, pressed twice, control characters, and output that nobody reads.
#![cfg(unix)]

use std::fs::File;
use std::io::Read as _;
use std::path::Path;
use std::process::{Command, Stdio};

use raftbare_kit::process::{Signal, signal};
use raftbare_kit::{Process, ports, wait};
use rustix::fs::{Mode, OFlags, open};
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};

const KV: &str = env!("CARGO_BIN_EXE_raftbare-kv");

/// A node that bootstraps its cluster alone. Returns the value of `--peers`, too.
fn serve(dir: &Path) -> (Command, String) {
    let peers = ports::address();
    let mut command = Command::new(KV);
    command.args(["serve", "--allow-bootstrap=true", "--peers", &peers]);
    command.arg("--data-dir").arg(dir);
    (command, peers)
}

/// Starts `raftbare-kv cluster`, and waits until each node has committed some writes.
fn cluster(dir: &Path) -> Process {
    let mut command = Command::new(KV);
    let mut cluster = Process::start(command.args(["cluster", "--port", "0", "--dir"]).arg(dir));
    for id in 1..=3 {
        find_line(&mut cluster, "the node commits", |line| {
            let commit: u64 = line.split_whitespace().nth(4)?.parse().ok()?;
            (row(line)?.0 == id && commit >= 30).then_some(())
        });
    }
    cluster
}

/// Reads the output until `find` accepts a line.
#[track_caller]
fn find_line<T>(process: &mut Process, what: &str, find: impl Fn(&str) -> Option<T>) -> T {
    wait::blocking(what, || {
        let lines = std::iter::from_fn(|| process.next_line());
        lines
            .inspect(|line| println!("{line}"))
            .find_map(|line| find(&line))
    })
}

/// Parses a row of the cluster's table: the node ID, the process ID, and the role.
fn row(line: &str) -> Option<(u64, u32, &str)> {
    let mut words = line.split_whitespace();
    Some((
        words.next()?.parse().ok()?,
        words.next()?.parse().ok()?,
        words.next()?,
    ))
}

/// A process that is stopped until this is dropped. It could not notice the end of its cluster.
struct Paused(u32);

impl Drop for Paused {
    fn drop(&mut self) {
        signal(self.0, Signal::CONT);
    }
}

/// One of the nodes hangs because it was stopped.
#[test]
fn a_second_signal_ends_a_cluster_and_its_nodes() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = cluster(dir.path());
    let pid = find_line(&mut cluster, "node 1 runs", |line| match row(line)? {
        (1, pid, "leader" | "follower") => Some(pid),
        _ => None,
    });
    signal(pid, Signal::STOP);
    let lock = File::open(dir.path().join("node-1/store/lock")).unwrap();
    assert!(lock.try_lock().is_err());
    cluster.signal(Signal::INT);
    find_line(&mut cluster, "the cluster stops", |line| {
        line.find("press Ctrl-C again")
    });
    cluster.signal(Signal::INT);
    assert_eq!(cluster.wait().code(), Some(1));
    // The store is free only when its process is gone.
    wait::blocking("the store is free", || lock.try_lock().ok());
}

/// The user pauses the leader in the table until another leader appears.
#[test]
fn a_cluster_says_that_its_leader_stood_still() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = cluster(dir.path());
    while cluster.next_line().is_some() {}
    let leader = |line: &str| row(line).filter(|it| it.2 == "leader").map(|it| it.1);
    let paused = Paused(find_line(&mut cluster, "a node leads", leader));
    signal(paused.0, Signal::STOP);
    find_line(&mut cluster, "another node leads", |line| {
        leader(line).filter(|pid| *pid != paused.0)
    });
    drop(paused);
    find_line(&mut cluster, "the pause is explained", |line| {
        line.find(" took over in term ")
            .and(line.find(" stood still for "))
    });
}

/// The stores of a benchmark do not stay on the disk that was measured.
#[test]
fn an_interrupted_benchmark_cleans_up() {
    let dir = tempfile::tempdir().unwrap();
    let count = || std::fs::read_dir(dir.path()).unwrap().count();
    let mut command = Command::new(KV);
    command.args(["bench", "--seconds", "1000", "--dir"]);
    command.arg(dir.path());
    let mut bench = Process::start(&mut command);
    wait::blocking("the benchmark has stores", || (count() > 0).then_some(()));
    bench.signal(Signal::INT);
    assert_eq!(bench.wait().code(), Some(1));
    assert_eq!(count(), 0);
}

/// As in `raftbare-kv status | true`.
#[test]
fn output_that_nobody_reads_is_not_an_error() {
    let closed = || Stdio::from(std::io::pipe().unwrap().1);
    let dir = tempfile::tempdir().unwrap();
    let node = dir.path().join("node");
    let (mut command, peers) = serve(&node);
    // Its log goes nowhere.
    let _node = Process::start_with(&mut command, |it| it.stdin(Stdio::null()).stderr(closed()));
    let run = |arguments: &[&str], stdout: Stdio, stderr: Stdio| {
        let mut command = Command::new(KV);
        let mut process = Process::start_with(command.args(arguments), |it| {
            it.stdout(stdout).stderr(stderr)
        });
        process.wait().code()
    };
    let client = |arguments: &[&str]| {
        let arguments = [arguments, &["--peers", &peers]].concat();
        run(&arguments, closed(), closed())
    };
    assert_eq!(client(&["put", "color", "red"]), Some(0));
    assert_eq!(client(&["get", "color"]), Some(0));
    assert_eq!(client(&["get", "shape"]), Some(1));
    assert_eq!(client(&["list"]), Some(0));
    for admin in [&["status"][..], &["transfer", "1"]] {
        let arguments = [admin, &["--data-dir", node.to_str().unwrap()]].concat();
        assert_eq!(run(&arguments, closed(), closed()), Some(0), "{admin:?}");
    }
    let directory = dir.path().join("cluster");
    let directory = directory.to_str().unwrap();
    let cluster = ["cluster", "--port", "0", "--dir", directory];
    assert_eq!(run(&cluster, closed(), Stdio::null()), Some(0));
    let bench = ["bench", "--dir", directory];
    assert_eq!(run(&bench, closed(), Stdio::null()), Some(0));
}

/// Runs the binary, and returns what it shows on a terminal.
fn on_terminal(args: &[&str]) -> String {
    let mut screen = File::from(openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).unwrap());
    grantpt(&screen).and_then(|()| unlockpt(&screen)).unwrap();
    let path = ptsname(&screen, []).unwrap();
    let flags = OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC;
    let terminal = || open(&path, flags, Mode::empty()).unwrap();
    let mut child = Command::new(KV)
        .args(args)
        .stdout(terminal())
        .stderr(terminal())
        .spawn()
        .unwrap();
    let mut shown = Vec::new();
    // Linux reports the end of a terminal as an error.
    let _ = screen.read_to_end(&mut shown);
    child.wait().unwrap();
    String::from_utf8(shown).unwrap()
}

#[test]
fn control_characters_are_escaped_on_a_terminal_but_not_in_a_pipe() {
    let dir = tempfile::tempdir().unwrap();
    let (mut command, peers) = serve(dir.path());
    let mut node = Process::start(&mut command);
    node.wait_for_log("listens");
    let in_pipe = |args: &[&str]| Command::new(KV).args(args).output().unwrap();
    let value = "\x1b[2Jone\ttwo\nthree\r";
    let put = in_pipe(&["put", "key", value, "--peers", &peers]);
    assert!(put.status.success(), "{put:?}");

    let get = ["get", "key", "--peers", &peers];
    assert_eq!(in_pipe(&get).stdout, format!("{value}\n").as_bytes());
    assert_eq!(on_terminal(&get), "\\u{1b}[2Jone\ttwo\r\nthree\\r\r\n");
    let put = in_pipe(&["put", "\x1b[2J", "value", "--peers", &peers]);
    assert!(put.status.success(), "{put:?}");
    let keys = on_terminal(&["list", "--peers", &peers]);
    assert_eq!(keys, "\\u{1b}[2J\r\nkey\r\n");
    for line in [
        format!("get key \x1b[2J --peers {peers}"),
        format!("get key --peers {peers}\x1b[2J"),
        format!("get \x1b[2J --peers 1={peers}"),
    ] {
        let shown = on_terminal(&Vec::from_iter(line.split(' ')));
        assert!(shown.starts_with("error: "), "{shown:?}");
        assert!(!shown.contains('\x1b'), "{shown:?}");
    }
}
