//! Boards with the table of settings, and their consoles.

use embassy_time::Instant;
use raftbare::NodeId;
use raftbare_embedded::Board;
use raftbare_embedded::node::{Config, Timing, run};

use crate::support::boards::{Boards, Parts};
use crate::support::wire::Wire;

struct Bare;

impl Board for Bare {}

#[derive(Default)]
struct Console {
    typed: Wire,
    said: Wire,
    text: Vec<u8>,
    lines: Vec<String>,
}

/// Boards with two ports each, in a ring.
pub(crate) struct Cluster {
    pub(crate) boards: Boards,
    consoles: Vec<Console>,
}

impl Cluster {
    /// A number of boards with power and empty flashes.
    pub(crate) fn new(count: usize, seed: u64) -> Self {
        let mut cluster = Self {
            boards: Boards::new(count, seed),
            consoles: (0..count).map(|_| Console::default()).collect(),
        };
        (1..=count).for_each(|id| cluster.power_on(id));
        cluster
    }

    pub(crate) fn power_on(&mut self, id: usize) {
        self.power_on_as(id, id as u64);
    }

    /// Starts a board whose straps select any node ID.
    pub(crate) fn power_on_as(&mut self, id: usize, node_id: u64) {
        let console = &self.consoles[id - 1];
        let console = (console.typed.clone(), console.said.clone());
        self.boards.power_on(id, |parts| {
            let Parts {
                seed, ports, store, ..
            } = parts;
            let config = Config {
                id: NodeId::new(node_id),
                seed,
                timing: Timing::default(),
            };
            Box::pin(run(config, ports, console, store, Bare))
        });
    }

    pub(crate) fn power_off(&mut self, id: usize) {
        self.boards.power_off(id);
        let console = &mut self.consoles[id - 1];
        console.typed.clear();
        console.said.clear();
        console.text.clear();
    }

    pub(crate) fn set_cut(&mut self, one: usize, other: usize, is_cut: bool) {
        self.boards.set_cut(one, other, is_cut);
    }

    /// Lets a millisecond pass.
    fn tick(&mut self) {
        self.boards.advance();
        for (at, console) in self.consoles.iter_mut().enumerate() {
            console.said.carry(1000, 0, false, &mut self.boards.random);
            self.boards.poll(at + 1);
            console.read();
        }
    }

    pub(crate) fn run(&mut self, ms: u64) {
        (0..ms).for_each(|_| self.tick());
    }

    pub(crate) fn type_at(&mut self, id: usize, line: &str) {
        self.consoles[id - 1]
            .typed
            .feed(format!("{line}\n").as_bytes());
    }

    /// Waits until the node says a line with this in it, from its `from`-th line on.
    pub(crate) fn wait_from(&mut self, id: usize, from: usize, text: &str, ms: u64) -> String {
        let start = Instant::now();
        loop {
            let lines = &self.consoles[id - 1].lines;
            if let Some(line) = lines.iter().skip(from).find(|line| line.contains(text)) {
                return line.clone();
            }
            let waited = start.elapsed().as_millis();
            assert!(
                waited < ms,
                "node {id} did not say {text:?}: {:#?}",
                self.lines()
            );
            self.tick();
        }
    }

    /// Types a line, and waits for the answer to it.
    pub(crate) fn ask(&mut self, id: usize, line: &str) -> String {
        let from = self.consoles[id - 1].lines.len();
        self.type_at(id, line);
        let start = Instant::now();
        loop {
            let lines = self.consoles[id - 1].lines.iter().skip(from);
            let answer = lines.into_iter().find(|line| !line.starts_with('*'));
            if let Some(answer) = answer {
                return answer.clone();
            }
            assert!(
                start.elapsed().as_millis() < 10_000,
                "no answer: {:#?}",
                self.lines()
            );
            self.tick();
        }
    }

    /// The node that leads, as soon as there is one.
    pub(crate) fn leader(&mut self, ms: u64) -> usize {
        let start = Instant::now();
        loop {
            for id in 1..=self.boards.len() {
                if self.boards.is_on(id) && self.ask(id, "status").contains(" leader ") {
                    return id;
                }
            }
            self.run(50);
            assert!(
                start.elapsed().as_millis() < ms,
                "no leader: {:#?}",
                self.lines()
            );
        }
    }

    pub(crate) fn lines(&self) -> Vec<&[String]> {
        self.consoles
            .iter()
            .map(|console| console.lines.as_slice())
            .collect()
    }

    pub(crate) fn line_count(&self, id: usize) -> usize {
        self.consoles[id - 1].lines.len()
    }
}

impl Console {
    /// Takes the lines that the board has said.
    fn read(&mut self) {
        self.text.extend(self.said.drain());
        while let Some(end) = self.text.iter().position(|&byte| byte == b'\n') {
            let line: Vec<u8> = self.text.drain(..=end).collect();
            let line = String::from_utf8(line).expect("a console says text");
            // Repeated input is not output.
            if !line.starts_with("* > ") {
                self.lines.push(line.trim_end().to_owned());
            }
        }
    }
}
