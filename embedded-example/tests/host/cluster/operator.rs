//! An operator types `format` at three new boards in any order and with any list, and then obeys their consoles.
//!
//! If the operator gets stuck, correct the advice, not the operator.

use super::harness::Cluster;
use super::{founded, get, put};
use crate::seeds::seeds_or;
use crate::support::random::Random;

const BOARDS: [usize; 3] = [1, 2, 3];

/// A cluster of one, a forgotten board, and boards that do not exist.
const WRONG_LISTS: [&str; 10] = [
    "1", "2", "3", "1 2", "2 3", "1 3", "1 2 4", "1 2 3 4", "3 4", "1 2 4 5",
];

/// The time to open the console of a board that was just switched on.
const HUMAN_MS: u64 = 1_100;

struct Operator {
    cluster: Cluster,
    random: Random,
    /// The keys of the acknowledged writes.
    written: Vec<String>,
    story: Vec<String>,
}

impl Operator {
    fn new(seed: u64) -> Self {
        Self {
            cluster: Cluster::new(BOARDS.len(), seed),
            random: Random::new(seed),
            written: Vec::new(),
            story: vec![format!("seed {seed}")],
        }
    }

    fn ask(&mut self, id: usize, line: &str) -> String {
        let answer = self.cluster.ask(id, line);
        self.story.push(format!("{id}> {line}: {answer}"));
        answer
    }

    fn put(&mut self, id: usize) -> String {
        let key = format!("k{}", self.story.len());
        let answer = self.ask(id, &format!("put {key} v"));
        if answer.starts_with("ok ") {
            self.written.push(key);
        }
        answer
    }

    fn switch(&mut self, id: usize) {
        self.story.push(format!("the power of {id} is switched"));
        match self.cluster.boards.is_on(id) {
            true => self.cluster.power_off(id),
            false => self.cluster.power_on(id),
        }
    }

    /// Types the right lists at any pace, also while boards are off.
    fn act_hastily(&mut self) {
        for _ in 0..self.random.below(12) {
            let id = 1 + self.random.below(3);
            match self.random.below(6) {
                _ if !self.cluster.boards.is_on(id) => self.switch(id),
                0 => self.switch(id),
                1 => drop(self.put(id)),
                2 | 3 => drop(self.ask(id, "format")),
                _ => drop(self.ask(id, "format 1 2 3")),
            }
            let longest = [2, 100, 1_000][self.random.below(3)];
            self.cluster.run(self.random.below(longest) as u64);
        }
        for id in BOARDS {
            if !self.cluster.boards.is_on(id) {
                self.switch(id);
            }
        }
    }

    /// Types any list, at boards that all have power.
    fn act_wrongly(&mut self) {
        for _ in 0..2 + self.random.below(7) {
            let id = 1 + self.random.below(3);
            let list = WRONG_LISTS[self.random.below(WRONG_LISTS.len())];
            match self.random.below(8) {
                0 => {
                    self.switch(id);
                    self.switch(id);
                    self.cluster.run(HUMAN_MS);
                }
                1 | 2 => drop(self.put(id)),
                3 => drop(self.ask(id, "format")),
                4 => drop(self.ask(id, "format 1 2 3")),
                _ => drop(self.ask(id, &format!("format {list}"))),
            }
            self.cluster.run(300);
        }
    }

    /// Types the commands of a message whose conditions hold. The operator wants one new cluster of all boards.
    fn obey(&mut self, id: usize, message: &str) {
        let mut commands: Vec<&str> = message.split('`').skip(1).step_by(2).collect();
        if let Some((_, rest)) = message.split_once("does not hear the voters ") {
            let voters = rest.split([' ', ':']).map_while(|it| it.parse().ok());
            if voters.into_iter().any(|id| BOARDS.contains(&id)) {
                return;
            }
        } else if message.contains("give up") {
            commands.retain(|it| *it == "status");
        } else if message.contains("for a new one") {
            commands.truncate(1);
        }
        for command in commands {
            let at = match command.starts_with("add ") {
                true => self.leaders().first().copied(),
                false => Some(id),
            };
            let Some(at) = at else {
                continue;
            };
            if command.starts_with("format yes") {
                let status = self.ask(at, "status");
                assert!(status.contains(" last 0/1 "), "{:#?}", self.story);
            }
            let answer = self.ask(at, command);
            self.cluster.run(300);
            // Advice that leads in a circle ends in a failure, not in a stack overflow.
            if answer.starts_with("error ") && self.story.len() < 200 {
                self.obey(at, &answer);
            }
        }
    }

    fn leaders(&mut self) -> Vec<usize> {
        let leads = |id: &usize| self.cluster.ask(*id, "status").contains(" leader ");
        BOARDS.into_iter().filter(leads).collect()
    }

    /// Tries to write at each board, until one accepts and the others refer to it. Then reads all writes there.
    fn finish(mut self) {
        for _ in 0..8 {
            let first = self.random.below(3);
            let mut leaders = Vec::new();
            for id in [0, 1, 2].map(|it| 1 + (first + it) % 3) {
                let answer = self.put(id);
                match answer.split_once("try at node ") {
                    Some((_, leader)) => leaders.push(leader.parse().unwrap()),
                    None if answer.starts_with("ok ") => leaders.push(id),
                    None => self.obey(id, &answer),
                }
            }
            if leaders.len() == 3 && self.leaders() == [leaders[0]] && leaders == [leaders[0]; 3] {
                for key in std::mem::take(&mut self.written) {
                    let answer = self.ask(leaders[0], &format!("get {key}"));
                    assert!(answer.contains(" = v "), "{:#?}", self.story);
                }
                return;
            }
            self.cluster.run(1_000);
        }
        panic!("the operator is stuck: {:#?}", self.story);
    }
}

fn seeds() -> std::ops::Range<u64> {
    seeds_or(0..std::env::var_os("RAFTBARE_LONG").map_or(60, |_| 1_500))
}

#[test]
fn any_order_of_formats_ends_in_one_cluster() {
    for seed in seeds() {
        let mut operator = Operator::new(seed);
        operator.act_hastily();
        operator.finish();
    }
}

#[test]
fn wrong_lists_end_in_one_cluster() {
    for seed in seeds() {
        let mut operator = Operator::new(seed);
        operator.cluster.run(HUMAN_MS);
        operator.act_wrongly();
        operator.finish();
    }
}

#[test]
fn a_list_without_the_own_id_is_refused_and_erases_nothing() {
    let mut cluster = Cluster::new(3, 1);
    let refusal = "error this board is node 1, which is not in the list";
    assert!(cluster.ask(1, "format 2 3").starts_with(refusal));
    assert_eq!(cluster.ask(1, "format 1"), "ok formatting");
    put(&mut cluster, "k", "1");
    assert!(cluster.ask(1, "format yes 2 3").starts_with(refusal));
    assert_eq!(get(&mut cluster, "k"), "k = 1");
}

#[test]
fn a_node_that_has_only_voted_does_not_bootstrap() {
    let mut cluster = Cluster::new(3, 2);
    assert_eq!(cluster.ask(2, "format"), "ok formatting");
    cluster.run(500);
    assert_eq!(cluster.ask(1, "format 1 2 4 5"), "ok formatting");
    cluster.run(1_000);
    cluster.power_off(1);
    cluster.power_off(2);
    cluster.power_on(2);
    cluster.wait_from(2, 0, "starts in term 1 at 0/0", 1_000);
    let answer = cluster.ask(2, "format 1 2 3");
    assert!(answer.contains("already has data"), "{answer}");
}

#[test]
fn clusters_that_were_created_apart_are_named_and_not_mixed() {
    let mut cluster = Cluster::new(2, 3);
    cluster.set_cut(1, 2, true);
    for id in [1, 2] {
        assert_eq!(cluster.ask(id, &format!("format {id}")), "ok formatting");
    }
    cluster.set_cut(1, 2, false);
    cluster.run(1_500);
    let answer = cluster.ask(1, "add 2");
    assert!(
        answer.starts_with("error node 2 belongs to another cluster"),
        "{answer}"
    );
    cluster.ask(2, "status");
    cluster.wait_from(2, 0, "* node 1 belongs to another cluster", 1);
}

#[test]
fn the_settings_firmware_shows_its_links_and_reports_a_cut() {
    let mut cluster = founded(3, 4);
    cluster.run(6_000);
    assert!(!format!("{:?}", cluster.lines()).contains("link"));
    cluster.ask(2, "peers");
    cluster.wait_from(2, 0, "* link 1: ok, hears node 3", 1);
    cluster.set_cut(2, 3, true);
    cluster.wait_from(2, 0, "* link 1: nothing arrives", 6_000);
}

#[test]
fn overlapping_clusters_that_were_created_apart_say_so_and_keep_their_writes() {
    for mend_ms in (0..1_000).step_by(67) {
        let mut cluster = Cluster::new(3, mend_ms);
        let isolate =
            |cluster: &mut Cluster, is_cut| [2, 3].map(|id| cluster.set_cut(1, id, is_cut));
        isolate(&mut cluster, true);
        for (id, line) in [(1, "format 1"), (2, "format 1 2 3"), (3, "format")] {
            assert_eq!(cluster.ask(id, line), "ok formatting");
        }
        // After a restart, the larger cluster has the higher term.
        cluster.run(2_000);
        cluster.power_off(2);
        cluster.power_on(2);
        cluster.run(3_000 + mend_ms);
        assert!(cluster.ask(1, "put k alone").starts_with("ok "));
        isolate(&mut cluster, false);
        cluster.wait_from(
            1,
            0,
            "belongs to another cluster, with the voters 1 2 3",
            4_000,
        );
        cluster.wait_from(2, 0, "* node 1 belongs to another cluster", 4_000);
        assert!(cluster.ask(1, "get k").contains("k = alone"), "{mend_ms}");
    }
}

#[test]
fn a_leader_names_a_voter_that_does_not_exist() {
    let mut cluster = Cluster::new(3, 5);
    for (id, line) in [(2, "format"), (1, "format 1 2 4")] {
        assert_eq!(cluster.ask(id, line), "ok formatting");
    }
    cluster.wait_from(1, 0, "* the leader does not hear the voters 4:", 5_000);
    assert!(cluster.ask(1, "remove 4").starts_with("ok "));
}

#[test]
fn a_board_with_a_duplicate_id_is_not_formatted() {
    let mut cluster = Cluster::new(3, 6);
    cluster.power_off(3);
    cluster.power_on_as(3, 1);
    cluster.run(3_000);
    for (id, line) in [(3, "format"), (1, "format 1 2 3")] {
        let answer = cluster.ask(id, line);
        assert!(
            answer.starts_with("error another board is also node 1"),
            "{answer}"
        );
    }
}
