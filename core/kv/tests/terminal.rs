//! Processes and their terminals: ctrl-c, pressed twice, control characters, and output that nobody reads.
#![cfg(unix)]

use std::fs::File;
use std::io::{Read as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::process::{Command, Stdio};

use raftbare::NodeId;
use raftbare_kit::process::{Signal, signal};
use raftbare_kit::{Process, ports, wait};
use raftbare_kv::client::has_cluster_id;
use raftbare_kv::v1::store;
use rustix::fs::{Mode, OFlags, open};
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};

const KV: &str = env!("CARGO_BIN_EXE_raftbare-kv");

/// A node that bootstraps its cluster alone. Returns the value of `--peers`, too.
fn serve(dir: &Path) -> (Command, String) {
    let addresses = [(1, ports::address())].into();
    raftbare_kit::kv::init(KV, 1, &addresses, dir);
    let peers = raftbare_kit::kv::peers(&addresses);
    let mut command = Command::new(KV);
    command.args(["serve", "--id", "1", "--peers", &peers]);
    command.arg("--dir").arg(dir);
    (command, peers)
}

/// Starts `raftbare-kv cluster`, whose node 1 has this port.
fn cluster(dir: &Path, port: u16) -> Process {
    let mut command = Command::new(KV);
    command.args(["cluster", "--port", &port.to_string(), "--dir"]);
    Process::start(command.arg(dir))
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

/// The node hangs because it records to a pipe that is full.
#[test]
fn a_second_signal_ends_a_node_that_hangs() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("node-1.jsonl");
    let mkfifo = Command::new("mkfifo").arg(&path).status();
    assert!(mkfifo.unwrap().success());
    let nonblocking = i32::try_from(OFlags::NONBLOCK.bits()).unwrap();
    let mut pipe = File::options();
    let pipe = pipe.read(true).write(true).custom_flags(nonblocking);
    let mut pipe = pipe.open(&path).unwrap();
    while pipe.write(&[b'\n'; 4_096]).is_ok() {}

    let (mut command, _) = serve(dir.path());
    let mut node = Process::start(command.arg("--record"));
    node.wait_for_log("listens");
    node.signal(Signal::INT);
    node.wait_for_log("shutdown requested");
    node.signal(Signal::INT);
    assert_eq!(node.wait().code(), Some(1));
}

/// One of the nodes hangs because it was stopped.
#[test]
fn a_second_signal_ends_a_cluster_and_its_nodes() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = cluster(dir.path(), ports::consecutive(3).start);
    let pid = find_line(&mut cluster, "node 1 runs", |line| match row(line)? {
        (1, pid, "leader" | "follower") => Some(pid),
        _ => None,
    });
    signal(pid, Signal::STOP);
    cluster.signal(Signal::INT);
    find_line(&mut cluster, "the cluster stops", |line| {
        line.find("press Ctrl-C again")
    });
    cluster.signal(Signal::INT);
    assert_eq!(cluster.wait().code(), Some(1));
    // The store is free only when its process is gone.
    let path = dir.path().join("node-1.redb");
    wait::blocking("the store is free", || {
        store::open(&path, NodeId::new(1), true).ok()
    });
}

/// The user pauses the leader in the table until another leader appears.
#[tokio::test]
async fn a_cluster_says_that_its_leader_stood_still() {
    let (dir, ports) = (tempfile::tempdir().unwrap(), ports::consecutive(3));
    let mut cluster = cluster(dir.path(), ports.start);
    // The leader must not stand still before the cluster runs.
    for address in ports.map(|port| format!("127.0.0.1:{port}")) {
        let is_ready = async || has_cluster_id(&address).await.then_some(());
        wait::until_some("the node has its cluster ID", is_ready).await;
    }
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
    let (mut command, peers) = serve(&dir.path().join("node"));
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
    assert_eq!(client(&["status"]), Some(0));
    assert_eq!(client(&["transfer", "1"]), Some(0));
    assert_eq!(client(&["add-node", &peers]), Some(0));
    assert_eq!(client(&["remove-node", "9"]), Some(0));
    let directory = dir.path().join("cluster");
    let directory = directory.to_str().unwrap();
    let cluster = ["cluster", "--port", "0", "--dir", directory];
    assert_eq!(run(&cluster, closed(), Stdio::null()), Some(0));
    let bench = ["bench", "--dir", directory];
    assert_eq!(run(&bench, closed(), Stdio::null()), Some(0));
}

#[test]
fn sighup_does_not_end_a_node() {
    let dir = tempfile::tempdir().unwrap();
    let (mut command, _) = serve(dir.path());
    let mut node = Process::start(&mut command);
    node.wait_for_log("listens");
    node.signal(Signal::HUP);
    node.signal(Signal::TERM);
    assert!(node.wait().success());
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
    for node in ["\x1b[2J", "2=\x1b[2J", "1=127.0.0.1:1\x1b[2J"] {
        let shown = on_terminal(&["add-node", node, "--peers", &peers]);
        assert!(shown.starts_with("error: "), "{shown:?}");
        assert!(!shown.contains('\x1b'), "{shown:?}");
    }
}
