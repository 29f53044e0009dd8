//! Three processes under `kill -9`: no acknowledged write is lost, and none is applied twice.
//!
//! This program starts itself as the nodes. Each node writes numbers, and prints the acknowledged ones.

mod common;

use std::collections::BTreeMap;
use std::error::Error;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::thread;
use std::time::Duration;

use raftbare_server::{Context, Service, StateMachine};
use serde::{Deserialize, Serialize};

/// All numbers that were written. The answer is the place of the new one.
#[derive(Default, Serialize, Deserialize)]
struct Numbers(Vec<u64>);

impl StateMachine for Numbers {
    type Command = u64;
    type Answer = usize;

    fn apply(&mut self, number: u64, _context: &Context) -> usize {
        self.0.push(number);
        assert_ne!(number, POISON, "a planted panic");
        self.0.len() - 1
    }
}

/// The number at which all nodes panic.
const POISON: u64 = 3;

fn main() {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    match &arguments[..] {
        [node, id, folder, first, nodes @ ..] if node == "node" => {
            let nodes = (1..).zip(nodes.iter().cloned()).collect();
            let first = first.parse().unwrap();
            // As with `panic = "abort"`, but without a core dump.
            std::panic::set_hook(Box::new(|panic| {
                eprintln!("{panic}");
                std::process::exit(134)
            }));
            run_node(id.parse().unwrap(), folder, first, &nodes).unwrap();
        }
        _ => {
            no_acknowledged_write_is_lost();
            println!("no_acknowledged_write_is_lost: ok");
            a_panic_ends_each_process_only_once();
            println!("a_panic_ends_each_process_only_once: ok");
        }
    }
}

/// Writes numbers until a line comes in. Then prints the state, and stays until the input ends.
#[tokio::main]
async fn run_node(
    id: u64,
    folder: &str,
    first: u64,
    nodes: &BTreeMap<u64, String>,
) -> Result<(), Box<dyn Error>> {
    let numbers = Service::<Numbers>::builder(id, folder).first_nodes(nodes.clone());
    let numbers = numbers.start().await?;
    let (sender, input) = channel();
    thread::spawn(move || {
        for line in std::io::stdin().lines() {
            drop(sender.send(line));
        }
    });
    for number in first.. {
        match input.try_recv() {
            Err(TryRecvError::Empty) => {}
            Err(TryRecvError::Disconnected) => break,
            Ok(_) => {
                let state = numbers.read(|it| it.0.clone()).await?;
                println!("state {state:?}");
                let _ = input.recv();
                break;
            }
        }
        let place = numbers.write(number).await?;
        println!("{number} {place}");
    }
    Ok(numbers.shutdown().await?)
}

struct Processes {
    folder: tempfile::TempDir,
    nodes: BTreeMap<u64, String>,
    running: BTreeMap<u64, (Child, ChildStdin)>,
    started: u64,
    sender: Sender<String>,
    lines: Receiver<String>,
    /// The acknowledged numbers, by their places.
    acknowledged: BTreeMap<usize, u64>,
}

impl Processes {
    /// Each process writes the numbers of the next million, beginning with this one.
    fn new(started: u64) -> Self {
        let (sender, lines) = channel();
        let mut this = Self {
            folder: tempfile::tempdir().unwrap(),
            nodes: common::nodes(3),
            running: BTreeMap::new(),
            started,
            sender,
            lines,
            acknowledged: BTreeMap::new(),
        };
        (1..=3).for_each(|id| this.start(id));
        this
    }

    fn start(&mut self, id: u64) {
        let folder = self.folder.path().join(id.to_string());
        let first = self.started * 1_000_000;
        self.started += 1;
        let mut child = node(id, &folder, first, &self.nodes);
        let output = BufReader::new(child.stdout.take().unwrap());
        let sender = self.sender.clone();
        thread::spawn(move || {
            for line in output.lines().map_while(Result::ok) {
                let _ = sender.send(line);
            }
        });
        let input = child.stdin.take().unwrap();
        self.running.insert(id, (child, input));
    }

    fn kill(&mut self, id: u64) {
        let (mut child, _) = self.running.remove(&id).unwrap();
        child.kill().unwrap();
        child.wait().unwrap();
    }

    /// Takes note of acknowledged writes, up to the first other line or this number of writes.
    fn take(&mut self, writes: usize) -> Option<String> {
        for _ in 0..writes {
            let line = self.lines.recv_timeout(Duration::from_secs(20));
            let line = line.expect("the cluster writes again within 20 seconds");
            let Some((number, place)) = line.split_once(' ').filter(|it| it.0 != "state") else {
                return Some(line);
            };
            let (number, place) = (number.parse().unwrap(), place.parse().unwrap());
            let other = self.acknowledged.insert(place, number);
            assert_eq!(other, None, "two writes have place {place}");
        }
        None
    }

    /// Lets a node stop to write, and returns its state.
    fn state(&mut self, id: u64) -> Vec<u64> {
        let (_, input) = self.running.get_mut(&id).unwrap();
        input.write_all(b"state\n").unwrap();
        let line = self.take(usize::MAX).expect("it is a state");
        let state = line.strip_prefix("state [").unwrap().trim_end_matches(']');
        state.split(", ").map(|it| it.parse().unwrap()).collect()
    }
}

fn node(id: u64, folder: &Path, first: u64, nodes: &BTreeMap<u64, String>) -> Child {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.arg("node").arg(id.to_string()).arg(folder);
    command.arg(first.to_string()).args(nodes.values());
    // When this process ends, the input ends, and the node with it.
    command.stdin(Stdio::piped()).stdout(Stdio::piped());
    command.spawn().unwrap()
}

fn a_panic_ends_each_process_only_once() {
    let (mut processes, mut ended) = (Processes::new(0), Vec::new());
    while ended.len() < 3 {
        for id in 1..=3 {
            if let Some(status) = processes
                .running
                .get_mut(&id)
                .unwrap()
                .0
                .try_wait()
                .unwrap()
            {
                assert!(
                    status.code() == Some(134) && !ended.contains(&id),
                    "node {id}: {status}"
                );
                ended.push(id);
                processes.start(id);
            }
        }
        thread::sleep(Duration::from_millis(10));
    }
    while processes.acknowledged.values().all(|it| *it < 3_000_000) {
        processes.take(1);
    }
    let state = processes.state(1);
    assert!(state.contains(&(POISON - 1)) && !state.contains(&POISON));
    (1..=3).for_each(|id| processes.kill(id));
}

fn no_acknowledged_write_is_lost() {
    let mut processes = Processes::new(1);
    for killed in [
        &[1][..],
        &[2],
        &[3],
        &[1, 2],
        &[2, 3],
        &[1, 2, 3],
        &[1],
        &[2],
        &[3],
    ] {
        assert_eq!(processes.take(300), None);
        killed.iter().for_each(|&id| processes.kill(id));
        killed.iter().for_each(|&id| processes.start(id));
    }
    assert_eq!(processes.take(300), None);
    let states = [1, 2, 3].map(|id| processes.state(id));
    let last = &states[2];
    for (&place, &number) in &processes.acknowledged {
        assert_eq!(last.get(place), Some(&number), "place {place}");
    }
    let mut numbers = last.clone();
    numbers.sort_unstable();
    numbers.dedup();
    assert_eq!(numbers.len(), last.len(), "a write was applied twice");
    assert!(states.iter().all(|state| last.starts_with(state)));
    for (_, (mut child, input)) in std::mem::take(&mut processes.running) {
        drop(input);
        assert!(child.wait().unwrap().success());
    }
    println!(
        "{} writes, {} acknowledged",
        last.len(),
        processes.acknowledged.len()
    );
}
