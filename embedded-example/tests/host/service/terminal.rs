//! What a person does with the boards of a [`Cluster`]: swaps them, and types at their consoles.

use embassy_futures::join::join;
use raftbare_embedded::service::Config;

use super::{Bare, Cluster, new_service};

impl Cluster {
    /// Three boards with consoles, which have written the number 20. The ring has room for `count` boards.
    pub(super) fn with_consoles(count: usize, seed: u64) -> Self {
        let mut cluster = Self::new(count, seed);
        cluster.first_nodes = vec![1, 2, 3];
        (1..=3).for_each(|id| cluster.attach(id));
        assert_eq!(cluster.write(1, 20), Ok(1));
        cluster.boards.run(1_000);
        cluster
    }

    /// Returns the flashes of another cluster with the same firmware, which has restarted and written this often.
    pub(super) fn used_spares(boots: usize, writes: usize) -> [Vec<u8>; 3] {
        let mut bench = Self::with_consoles(3, 0xbe_0000);
        for _ in 0..boots {
            (1..=3).for_each(|id| bench.attach(id));
            bench.write(2, 999).unwrap();
        }
        for _ in 0..writes {
            bench.write(2, 999).unwrap();
        }
        [1, 2, 3].map(|id| bench.boards.image(id))
    }

    /// Restarts a board with a console.
    pub(super) fn attach(&mut self, id: usize) {
        let service = new_service();
        self.services[id - 1] = service;
        self.terminals[id - 1] = Default::default();
        let [input, output] = self.terminals[id - 1].clone();
        self.boards.power_off(id);
        self.boards.power_on(id, |parts| {
            let config = Config::new(parts.id, parts.seed).first_nodes(&self.first_nodes);
            let node = service.run(config, parts.ports, parts.store, Bare);
            Box::pin(async { join(node, service.console(input, output)).await.0 })
        });
    }

    /// Swaps a board for one with this flash, or for a blank one. Returns the flash of the old board.
    pub(super) fn swap(&mut self, id: usize, flash: Option<Vec<u8>>) -> Vec<u8> {
        let old = self.boards.image(id);
        match flash {
            Some(flash) => self.boards.write_image(id, flash),
            None => self.boards.replace_flash(id),
        }
        self.attach(id);
        old
    }

    /// Returns the output of a console until `ms` milliseconds from now.
    pub(super) fn listen(&mut self, id: usize, ms: u64) -> String {
        let mut output = Vec::new();
        for _ in 0..ms {
            self.boards.run(1);
            output.extend(self.terminals[id - 1][1].take(64));
        }
        String::from_utf8(output).unwrap()
    }

    /// Types a line, and returns the output of the next `ms` milliseconds.
    pub(super) fn enter(&mut self, id: usize, line: &str, ms: u64) -> String {
        self.terminals[id - 1][0].feed(format!("{line}\n").as_bytes());
        self.listen(id, ms)
    }

    /// Types a line, and returns the output from its echo to its response.
    pub(super) fn ask(&mut self, id: usize, line: &str) -> String {
        while !self.listen(id, 2).is_empty() {}
        let mut output = self.enter(id, line, 1);
        for _ in 0..100_000 {
            if let Some((_, rest)) = output.split_once(&format!("* > {line}"))
                && (rest.contains("\nok ") || rest.contains("\nerror "))
                && rest.ends_with('\n')
            {
                return rest.to_owned();
            }
            output += &self.listen(id, 1);
        }
        panic!("node {id} does not respond to `{line}`: {output}");
    }

    #[track_caller]
    pub(super) fn assert_says(&mut self, id: usize, line: &str, expected: &str) {
        let output = self.ask(id, line);
        assert!(output.contains(expected), "{id}> {line}: {output}");
    }
}
