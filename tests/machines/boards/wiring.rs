//! Boards with wrong wires and wrong node IDs: what their status and their consoles say.

use embassy_futures::join::join;
use raftbare_embedded::Board;
use raftbare_embedded::link::LinkState::{self, Damaged, Loopback, Lost, OneWay, Silent, Up};
use raftbare_embedded::link::frame::MAX_WIRE;
use raftbare_embedded::link::{MAX_ADDRESS, Receiver};
use raftbare_embedded::service::{Config, Service, Status, Waiting};

use crate::cluster::new_service;
use crate::support::boards::{Boards, RATE};
use crate::support::numbers::Numbers;
use crate::support::wire::Wire;

/// Long enough for every diagnosis, and for a repaired link to be trusted again.
const SETTLE_MS: u64 = 12_000;

/// A port: the position of its board in the ring, from 1, and its link.
type Port = (usize, usize);

/// What happens to the bytes that leave a port.
enum Path {
    Open,
    To(Port),
    /// One byte in this many is damaged.
    Noisy(Port, usize),
    /// Garbage without a single delimiter arrives, as it can at a wrong baud rate.
    Garbled(Port),
    /// Only the frames arrive that released firmware sends, too.
    Released(Port, Box<Receiver>),
}

/// A board about which the console has nothing to say.
struct Chip;

impl Board for Chip {
    fn heap_free(&self) -> usize {
        48 * 1024
    }
}

struct Station {
    service: &'static Service<Numbers>,
    rx: [Wire; 2],
    tx: [Wire; 2],
    paths: [Path; 2],
    typed: Wire,
    said: Wire,
}

struct Bench {
    boards: Boards,
    stations: Vec<Station>,
}

impl Bench {
    /// A ring of boards with these node IDs, which all start at the same moment. The first nodes are 1, 2 and 3.
    fn new(ids: &[u8]) -> Self {
        let count = ids.len();
        let station = |at: usize| Station {
            service: new_service(),
            rx: Default::default(),
            tx: Default::default(),
            paths: [
                Path::To(((at + count - 1) % count + 1, 1)),
                Path::To(((at + 1) % count + 1, 0)),
            ],
            typed: Wire::default(),
            said: Wire::default(),
        };
        let mut bench = Self {
            boards: Boards::new(count, 7),
            stations: (0..count).map(station).collect(),
        };
        (1..).zip(ids).for_each(|(at, &id)| bench.start(at, id));
        bench
    }

    fn start(&mut self, at: usize, id: u8) {
        let station = &mut self.stations[at - 1];
        station.service = new_service();
        station.rx.iter().for_each(Wire::clear);
        let ports = [0, 1].map(|link| (station.rx[link].clone(), station.tx[link].clone()));
        let service = station.service;
        let console = service.console(station.typed.clone(), station.said.clone());
        self.boards.power_on(at, |parts| {
            let config = Config::new(id, parts.seed).first_nodes(&[1, 2, 3]);
            let node = service.run(config, ports, parts.store, Chip);
            Box::pin(async { join(node, console).await.0 })
        });
    }

    fn wire(&mut self, (at, link): Port, path: Path) {
        self.stations[at - 1].paths[link] = path;
    }

    fn settle(&mut self) {
        self.run(SETTLE_MS);
    }

    fn run(&mut self, ms: u64) {
        for _ in 0..ms {
            self.boards.run(1);
            for at in 0..self.stations.len() {
                let said = &self.stations[at].said;
                said.feed(&said.take(64));
                (0..2).for_each(|link| self.carry(at, link));
            }
        }
    }

    fn carry(&mut self, at: usize, link: usize) {
        let (station, random) = (&mut self.stations[at], &mut self.boards.random);
        let mut bytes = station.tx[link].take(RATE);
        let (to, link) = match &mut station.paths[link] {
            Path::Open => return,
            Path::To(port) => *port,
            Path::Noisy(port, period) => {
                for byte in &mut bytes {
                    *byte ^= u8::from(random.one_in(*period));
                }
                *port
            }
            Path::Garbled(port) => {
                bytes.fill(0xf8);
                *port
            }
            Path::Released(port, receiver) => {
                for byte in std::mem::take(&mut bytes) {
                    if let Some(frame) = receiver.push(byte).filter(|it| it.to <= MAX_ADDRESS) {
                        let mut wire = [0; MAX_WIRE];
                        let len = frame.encode(&mut wire);
                        bytes.extend(&wire[..len]);
                    }
                }
                *port
            }
        };
        if !bytes.is_empty() {
            self.stations[to - 1].rx[link].feed(&bytes);
        }
    }

    fn status(&self, at: usize) -> Status {
        self.stations[at - 1].service.status()
    }

    fn links(&self, at: usize) -> Vec<LinkState> {
        self.status(at).wiring.links.to_vec()
    }

    /// Returns the output of a console since the last call.
    fn said(&self, at: usize) -> String {
        String::from_utf8(self.stations[at - 1].said.drain()).unwrap()
    }

    fn ask_status(&mut self, at: usize) -> String {
        self.stations[at - 1].typed.feed(b"status\n");
        self.run(50);
        self.said(at)
    }

    /// Checks that a console has said one line since the last call, with this beginning.
    #[track_caller]
    fn assert_reports(&self, at: usize, start: &str) {
        let said = self.said(at);
        assert!(
            said.starts_with(start) && said.lines().count() == 1,
            "{said}"
        );
    }

    #[track_caller]
    fn assert_quiet_cluster(&self) {
        for at in 1..=3 {
            assert_eq!(self.said(at), "");
            assert!(self.status(at).leader.is_some() && self.status(at).waiting.is_none());
        }
    }
}

fn nodes(ids: &[u8]) -> Option<Waiting> {
    Some(Waiting::Nodes(ids.iter().copied().collect()))
}

#[test]
fn a_healthy_ring_is_quiet_even_if_a_board_restarts() {
    let mut bench = Bench::new(&[1, 2, 3]);
    for _ in 0..3 {
        bench.settle();
        bench.assert_quiet_cluster();
        assert_eq!(bench.links(2), [Up(Some(1)), Up(Some(3))]);
        bench.start(3, 3);
    }
    let said = bench.ask_status(2);
    let lines = "* this is node 2\r\n* link 0: ok, hears node 1\r\n* link 1: ok, hears node 3\r\n";
    assert!(said.contains(lines), "{said}");
}

#[test]
fn the_open_ends_of_a_chain_show_in_the_status_only() {
    let mut bench = Bench::new(&[1, 2, 3]);
    bench.wire((3, 1), Path::Open);
    bench.wire((1, 0), Path::Open);
    bench.settle();
    bench.assert_quiet_cluster();
    assert_eq!(bench.links(1), [Silent, Up(Some(2))]);
    assert!(bench.ask_status(3).contains("* link 1: nothing arrives"));
}

#[test]
fn a_neighbour_without_hellos_is_heard() {
    let mut bench = Bench::new(&[1, 2, 3]);
    for at in 1..=3 {
        bench.wire((at, 1), Path::Released((at % 3 + 1, 0), Box::default()));
    }
    bench.settle();
    bench.settle();
    bench.assert_quiet_cluster();
    assert_eq!(bench.links(2), [Up(Some(1)), Up(Some(3))]);
}

#[test]
fn boards_with_one_id_are_named_at_any_distance() {
    for ids in [&[1, 1, 1][..], &[1, 2, 2], &[1, 4, 5, 1, 6, 7, 8]] {
        let mut bench = Bench::new(ids);
        bench.run(5_000);
        for (at, id) in (1..).zip(ids) {
            let is_shared = ids.iter().filter(|it| *it == id).count() > 1;
            assert_eq!(bench.status(at).wiring.has_duplicate_id, is_shared);
            let line = format!("* another board is also node {id}");
            assert_eq!(bench.said(at).contains(&line), is_shared);
            assert!(bench.links(at).iter().all(|it| matches!(it, Up(Some(_)))));
        }
    }
    let mut bench = Bench::new(&[1, 2, 2]);
    bench.run(5_000);
    bench.start(3, 3);
    bench.settle();
    assert!(bench.said(2).contains("* no other board is node 2"));
    assert!(bench.status(2).leader.is_some());
}

#[test]
fn a_wrong_strap_shows_at_both_sides() {
    let mut bench = Bench::new(&[1, 2, 4]);
    bench.settle();
    assert_eq!(bench.status(1).waiting, nodes(&[3]));
    assert_eq!(bench.links(1), [Up(Some(4)), Up(Some(2))]);
    bench.assert_reports(1, "* node 1 waits for node 3:");
    bench.assert_reports(3, "* node 4 is not one of the first nodes 1 2 3:");
    let said = bench.ask_status(2);
    assert!(
        said.contains("\nok waiting for its cluster: node 2 waits for node 3:"),
        "{said}"
    );
}

#[test]
fn a_board_without_wires_says_so() {
    let mut bench = Bench::new(&[1, 2, 3]);
    for port in [(2, 1), (3, 0), (3, 1), (1, 0)] {
        bench.wire(port, Path::Open);
    }
    bench.settle();
    assert_eq!(bench.status(3).waiting, nodes(&[1, 2]));
    assert_eq!(bench.said(3).matches("nothing arrives").count(), 2);
    assert!(bench.said(1).contains("* link 0: nothing arrives"));
}

#[test]
fn a_fault_that_the_cluster_works_around_is_reported_once_and_so_is_its_repair() {
    let faults = [
        (Path::Open, Lost),
        (Path::Garbled((3, 0)), Damaged),
        (Path::Noisy((3, 0), 30), Damaged),
    ];
    let mut bench = Bench::new(&[1, 2, 3]);
    bench.settle();
    for (path, state) in faults {
        bench.wire((2, 1), path);
        bench.settle();
        bench.settle();
        assert_eq!(bench.links(3), [state, Up(Some(1))]);
        bench.assert_reports(3, &format!("* link 0: {state}"));
        if state == Lost {
            assert_eq!(bench.links(2), [Up(Some(1)), OneWay(3)]);
            bench.assert_reports(2, "* link 1: node 3 does not hear this board");
        }
        bench.wire((2, 1), Path::To((3, 0)));
        bench.settle();
        bench.assert_reports(3, "* link 0: ok");
        assert_eq!(bench.links(2), [Up(Some(1)), Up(Some(3))]);
        bench.said(2);
        bench.assert_quiet_cluster();
    }
    // A rare error is not a fault.
    bench.wire((2, 1), Path::Noisy((3, 0), 1_000));
    bench.settle();
    bench.assert_quiet_cluster();
}

#[test]
fn a_loopback_is_not_taken_for_a_neighbour_or_for_a_second_board() {
    let mut bench = Bench::new(&[1, 2, 3]);
    bench.wire((2, 1), Path::To((2, 1)));
    bench.wire((3, 0), Path::Open);
    bench.settle();
    assert_eq!(bench.links(2), [Up(Some(1)), Loopback]);
    bench.assert_reports(2, "* link 1: only its own frames arrive");
    bench.wire((2, 1), Path::Open);
    bench.settle();
    bench.assert_reports(2, "* link 1: nothing arrives");
}

#[test]
fn swapped_rx_wires_are_noticed() {
    let mut bench = Bench::new(&[1, 2, 3]);
    bench.wire((1, 1), Path::To((2, 1)));
    bench.wire((3, 0), Path::To((2, 0)));
    bench.settle();
    assert_eq!(bench.links(1), [Up(Some(3)), OneWay(2)]);
    assert_eq!(bench.links(3), [OneWay(2), Up(Some(1))]);
}

#[test]
fn a_member_names_the_neighbours_that_are_off() {
    let mut bench = Bench::new(&[1, 2, 3]);
    bench.settle();
    bench.boards.power_off(1);
    bench.settle();
    let said = bench.said(2);
    assert!(
        said.contains("* link 0: nothing arrives any more") && said.contains("* node 1 is absent"),
        "{said}"
    );
    bench.boards.power_off(3);
    bench.settle();
    assert_eq!(bench.links(2), [Lost, Lost]);
    assert_eq!(bench.status(2).waiting, nodes(&[1, 3]));
    assert!(bench.said(2).contains("* node 2 waits for nodes 1 3:"));
}

#[test]
fn a_board_that_keeps_restarting_is_not_blamed_on_its_wires() {
    let mut bench = Bench::new(&[1, 2, 3]);
    bench.settle();
    for _ in 0..40 {
        bench.start(3, 3);
        bench.run(300);
    }
    assert_eq!(bench.links(2), [Up(Some(1)), Up(Some(3))]);
}
