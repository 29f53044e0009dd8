//! Three processes under `kill -9`: no acknowledged write is lost, and none is applied twice.
//!
//! This executable starts itself as the nodes. Each node writes numbers, and prints the acknowledged ones.

#[cfg(target_os = "linux")]
#[path = "../edges/board.rs"]
#[expect(dead_code, reason = "no test here locks a port")]
mod board;
#[cfg(target_os = "linux")]
mod cables;
#[cfg(unix)]
mod cli;
#[cfg(unix)]
mod file_limit;
#[cfg(unix)]
mod init;
mod peers;
#[cfg(unix)]
mod routine;
#[cfg(unix)]
mod scripts;
#[cfg(target_os = "linux")]
mod trusted_network;

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::path::PathBuf;

use raftbare_kit::process::{child_settings, stdin_lines, this_test};
use raftbare_kit::{Processes, wait};
use raftbare_server::{Context, Service, StateMachine};
use serde::{Deserialize, Serialize};

/// All numbers that were written. The answer is the place of the new one.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Numbers(Vec<u64>);

impl StateMachine for Numbers {
    type Command = u64;
    type Answer = usize;
    const SERVICE_NAME: &str = "numbers";

    fn apply(&mut self, number: u64, _context: &Context) -> usize {
        self.0.push(number);
        assert_ne!(number, POISON, "a planted panic{FORGERY}");
        self.0.len() - 1
    }
}

/// The number at which all nodes panic.
const POISON: u64 = 3;
/// A text with which a client could clear the terminal and forge a log line.
const FORGERY: &str = "\x1b[2J\u{2028}\r\nforged";

#[derive(Serialize, Deserialize)]
struct Settings {
    id: u64,
    directory: PathBuf,
    addresses: BTreeMap<u64, String>,
    first_number: u64,
}

/// Writes numbers until a line comes in. Then prints the state, and stays until the input ends.
#[tokio::main]
async fn run_node(settings: Settings) -> Result<(), Box<dyn Error>> {
    // As with `panic = "abort"`, but without a core dump.
    std::panic::set_hook(Box::new(|panic| {
        eprintln!("{panic}");
        std::process::exit(134)
    }));
    let builder = Service::<Numbers>::builder(settings.id, settings.directory);
    let builder = builder
        .first_nodes(settings.addresses)
        .timeout(wait::TIMEOUT);
    let (node, mut input) = (builder.start().await?, stdin_lines());
    for number in (settings.first_number..).take_while(|_| input.is_empty() && !input.is_closed()) {
        println!("{number} {}", node.write(number).await?);
    }
    if input.recv().await.is_some() {
        println!("state {:?}", node.read(|it| it.0.clone()).await?);
        input.recv().await;
    }
    Ok(node.shutdown().await?)
}

/// Three nodes, and what they have printed.
struct Writers {
    nodes: Processes,
    /// Each process writes the numbers of another million.
    next_million: u64,
    /// The acknowledged numbers, by their places.
    acknowledged: BTreeMap<usize, u64>,
    states: BTreeMap<u64, Vec<u64>>,
}

impl Writers {
    fn start(first_million: u64) -> Self {
        let mut this = Self {
            nodes: Processes::new(3),
            next_million: first_million,
            acknowledged: BTreeMap::new(),
            states: BTreeMap::new(),
        };
        (1..=3).for_each(|id| this.start_node(id));
        this
    }

    fn start_node(&mut self, id: u64) {
        let settings = Settings {
            id,
            directory: self.nodes.data_dir(id),
            addresses: self.nodes.addresses.clone(),
            first_number: self.next_million * 1_000_000,
        };
        self.next_million += 1;
        self.nodes.start(
            id,
            &mut this_test("processes::no_acknowledged_write_is_lost", &settings),
        );
    }

    fn restart(&mut self, id: u64) {
        self.read_output(id);
        self.start_node(id);
    }

    fn read_output(&mut self, id: u64) {
        while let Some(line) = self.nodes[id].next_line() {
            match line.split_once(' ').unwrap() {
                ("state", state) => {
                    self.states.insert(id, serde_json::from_str(state).unwrap());
                }
                (number, place) => {
                    let other = self
                        .acknowledged
                        .insert(place.parse().unwrap(), number.parse().unwrap());
                    assert_eq!(other, None, "two writes have place {place}");
                }
            }
        }
    }

    /// Reads the output of the nodes until a condition holds. No node may exit meanwhile.
    fn until(&mut self, what: &str, holds: impl Fn(&Self) -> bool) {
        wait::blocking(what, || {
            assert_eq!(self.nodes.exited(), None);
            (1..=3).for_each(|id| self.read_output(id));
            holds(self).then_some(())
        });
    }

    fn await_writes(&mut self, count: usize) {
        let goal = self.acknowledged.len() + count;
        self.until("the cluster writes", |it| it.acknowledged.len() >= goal);
    }

    /// Lets a node stop writing, and returns its state.
    fn state(&mut self, id: u64) -> Vec<u64> {
        self.nodes[id].send_line("state");
        self.until("the node prints its state", |it| {
            it.states.contains_key(&id)
        });
        self.states[&id].clone()
    }
}

#[test]
fn no_acknowledged_write_is_lost() {
    if let Some(settings) = child_settings() {
        let result = run_node(settings).inspect_err(|error| eprintln!("{error}"));
        std::process::exit(result.is_err().into());
    }
    let mut writers = Writers::start(1);
    let singles: [&[u64]; 3] = [&[1], &[2], &[3]];
    for killed in [singles, [&[1, 2], &[2, 3], &[1, 2, 3]], singles].concat() {
        writers.await_writes(300);
        killed.iter().for_each(|&id| writers.nodes[id].kill());
        killed.iter().for_each(|&id| writers.restart(id));
    }
    writers.await_writes(300);
    let states = [1, 2, 3].map(|id| writers.state(id));
    let last = &states[2];
    for (&place, &number) in &writers.acknowledged {
        assert_eq!(last.get(place), Some(&number), "place {place}");
    }
    let distinct = BTreeSet::from_iter(last).len();
    assert_eq!(distinct, last.len(), "a write was applied twice");
    assert!(states.iter().all(|state| last.starts_with(state)));
    (1..=3).for_each(|id| writers.nodes[id].shut_down());
}

#[test]
fn a_panic_ends_each_process_only_once() {
    let (mut writers, mut ended) = (Writers::start(0), BTreeSet::new());
    while ended.len() < 3 {
        let (id, status) = wait::blocking("a node panics", || writers.nodes.exited());
        assert!(
            status.code() == Some(134) && ended.insert(id),
            "node {id}: {status}"
        );
        writers.restart(id);
    }
    writers.until("a restarted node writes", |it| {
        it.acknowledged.values().any(|it| *it >= 3_000_000)
    });
    let state = writers.state(1);
    assert!(state.contains(&(POISON - 1)) && !state.contains(&POISON));
}
