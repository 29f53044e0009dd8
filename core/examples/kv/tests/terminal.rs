//! Processes and their terminals: ctrl-c, pressed twice, and output that nobody reads.
#![cfg(unix)]

use std::fs::File;
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use raftbare::NodeId;
use raftbare_kv::processes::free_ports;
use raftbare_kv::store::{self, Form};
use rustix::process::{Pid, Signal, kill_process};

const KV: &str = env!("CARGO_BIN_EXE_raftbare-kv");

/// A process that is killed when the test ends.
struct Process(Child);

impl Process {
    fn start(command: &mut Command) -> Self {
        Self(command.spawn().unwrap())
    }

    fn signal(&self, signal: Signal) {
        send(self.0.id(), signal);
    }

    /// Waits for the end; `None` if it does not come, or if the process was killed.
    fn exit_code(&mut self) -> Option<i32> {
        let end = (0..600).find_map(|_| {
            std::thread::sleep(Duration::from_millis(50));
            self.0.try_wait().unwrap()
        });
        end?.code()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn send(process: u32, signal: Signal) {
    let process = Pid::from_raw(process.try_into().unwrap()).unwrap();
    kill_process(process, signal).unwrap();
}

/// A node that founds its cluster alone. Returns the value of `--peers`, too.
fn serve(dir: &Path) -> (Command, String) {
    let peers = format!("1=127.0.0.1:{}", free_ports(1).unwrap()[0]);
    let mut command = Command::new(KV);
    command.args(["serve", "--id", "1", "--found", "1", "--peers", &peers]);
    command.arg("--dir").arg(dir);
    (command, peers)
}

/// Reads lines until one of them contains this text.
fn wait_for(text: &str, lines: &mut impl Iterator<Item = std::io::Result<String>>) {
    let found = lines.map_while(Result::ok).any(|line| line.contains(text));
    assert!(found, "{text}");
}

/// The node hangs because it records to a pipe that is full.
#[test]
fn a_second_signal_ends_a_node_that_hangs() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("node-1.jsonl");
    assert!(
        Command::new("mkfifo")
            .arg(&path)
            .status()
            .unwrap()
            .success()
    );
    let nonblocking = i32::try_from(rustix::fs::OFlags::NONBLOCK.bits()).unwrap();
    let mut pipe = File::options();
    let pipe = pipe.read(true).write(true).custom_flags(nonblocking);
    let mut pipe = pipe.open(&path).unwrap();
    while pipe.write(&[b'\n'; 4_096]).is_ok() {}

    let (mut command, _) = serve(dir.path());
    let mut node = Process::start(command.arg("--record").stderr(Stdio::piped()));
    let mut log = BufReader::new(node.0.stderr.take().unwrap()).lines();
    wait_for("listens", &mut log);
    node.signal(Signal::INT);
    wait_for("a signal stops this node", &mut log);
    node.signal(Signal::INT);
    assert_eq!(node.exit_code(), Some(1));
}

/// One of the nodes hangs because it was stopped.
#[test]
fn a_second_signal_ends_a_cluster_and_its_nodes() {
    let dir = tempfile::tempdir().unwrap();
    let mut command = Command::new(KV);
    command.args(["cluster", "--port", "0", "--dir"]);
    command.arg(dir.path()).stdout(Stdio::piped());
    let mut cluster = Process::start(&mut command);
    let mut output = BufReader::new(cluster.0.stdout.take().unwrap()).lines();
    // The row of node 1: its number, its process, its role.
    let process = output.by_ref().map_while(Result::ok).find_map(|line| {
        let row: Vec<_> = line.split_whitespace().collect();
        let is_leader_or_follower = ["leader", "follower"].contains(row.get(2)?);
        (row[0] == "1" && is_leader_or_follower).then(|| row[1].parse().unwrap())
    });
    send(process.unwrap(), Signal::STOP);
    cluster.signal(Signal::INT);
    wait_for("press Ctrl-C again", &mut output);
    cluster.signal(Signal::INT);
    assert_eq!(cluster.exit_code(), Some(1));
    // The store is free only when its process is gone.
    let path = dir.path().join("node-1.redb");
    let is_free = (0..600).any(|_| {
        std::thread::sleep(Duration::from_millis(100));
        store::open(&path, NodeId::new(1), Form::Log, true).is_ok()
    });
    assert!(is_free);
}

/// The user pauses the leader in the table until another one appears, and repeats that until a line explains it.
#[test]
fn a_cluster_says_that_its_leader_stood_still() {
    let dir = tempfile::tempdir().unwrap();
    let mut command = Command::new(KV);
    command.args(["cluster", "--port", "0", "--seconds", "120", "--dir"]);
    let mut cluster = Process::start(command.arg(dir.path()).stdout(Stdio::piped()));
    let output = BufReader::new(cluster.0.stdout.take().unwrap()).lines();
    let (mut paused, mut calm_tables) = (None, 1);
    let found = output.map_while(Result::ok).find(|line| {
        if let [_, process, "leader", ..] = line.split_whitespace().collect::<Vec<_>>()[..] {
            let process: u32 = process.parse().unwrap();
            if let Some(former) = paused.take_if(|it| *it != process) {
                send(former, Signal::CONT);
                calm_tables = 5;
            } else if calm_tables > 0 {
                calm_tables -= 1;
            } else {
                send(*paused.insert(process), Signal::STOP);
            }
        }
        line.contains(" took over in term ") && line.contains(" stood still for ")
    });
    paused.into_iter().for_each(|it| send(it, Signal::CONT));
    assert!(found.is_some());
}

/// The stores of a benchmark do not stay on the disk that was measured.
#[test]
fn an_interrupted_benchmark_cleans_up() {
    let dir = tempfile::tempdir().unwrap();
    let count = || std::fs::read_dir(dir.path()).unwrap().count();
    let mut command = Command::new(KV);
    command.args(["bench", "--seconds", "1000", "--dir"]);
    command.arg(dir.path()).stdout(Stdio::null());
    let mut bench = Process::start(&mut command);
    let has_begun = (0..600).any(|_| {
        std::thread::sleep(Duration::from_millis(50));
        count() > 0
    });
    assert!(has_begun);
    bench.signal(Signal::INT);
    assert_eq!(bench.exit_code(), Some(1));
    assert_eq!(count(), 0);
}

/// As in `raftbare-kv status | true`.
#[test]
fn output_that_nobody_reads_is_no_error() {
    let closed = || Stdio::from(std::io::pipe().unwrap().1);
    let dir = tempfile::tempdir().unwrap();
    let (mut command, peers) = serve(&dir.path().join("node"));
    // Its log goes nowhere.
    let _node = Process::start(command.stderr(closed()));
    let run = |arguments: &[&str], stdout, stderr| {
        let mut command = Command::new(KV);
        let command = command.args(arguments).stdout(stdout).stderr(stderr);
        Process::start(command).exit_code()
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
    let folder = dir.path().join("cluster");
    let folder = folder.to_str().unwrap();
    let cluster = ["cluster", "--port", "0", "--dir", folder];
    assert_eq!(run(&cluster, closed(), Stdio::null()), Some(0));
    let bench = ["bench", "--dir", folder];
    assert_eq!(run(&bench, closed(), Stdio::null()), Some(0));
}
