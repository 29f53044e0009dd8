//! Boards that share one pair of wires: frames that begin at the same moment destroy each other.

mod uart;

use std::cell::Cell;
use std::rc::Rc;
use std::task::Poll;

use embassy_futures::join::join;
use embassy_futures::poll_once;
use embassy_time::{Duration, MockDriver, Timer};
use raftbare_embedded::link::Bus;
use raftbare_embedded::service::{Config, Error, Service};
use raftbare_embedded::{Context, StateMachine};
use serde::{Deserialize, Serialize};
use uart::{Chip, ESP32_C3, NRF52840, NUCLEO, PICO, Uart};

use crate::seeds::seeds_or;
use crate::service::{Bare, new_service};
use crate::support::boards::Boards;

/// Microseconds of a byte at 115,200 and at 1,000,000 baud.
const NORMAL: u64 = 87;
const FAST: u64 = 10;

#[derive(Default, Clone, Serialize, Deserialize)]
struct Counter(u32);

impl StateMachine for Counter {
    type Command = ();
    type Answer = u32;

    fn apply(&mut self, (): (), _context: &Context) -> u32 {
        self.0 += 1;
        self.0
    }
}

/// Boards on a bus. Each one counts up, by default without a pause.
struct World {
    boards: Boards,
    services: Vec<&'static Service<Counter>>,
    byte_us: u64,
    uarts: Vec<Uart>,
    /// Whether each board has switched its transceiver to sending.
    sending: Vec<Rc<Cell<bool>>>,
    counts: Rc<Cell<u32>>,
    /// The pause of each board between its writes.
    pause_ms: Rc<Cell<Option<u64>>>,
    /// Whether a board hears its own bytes. That depends on the wiring of its transceiver.
    has_echo: bool,
    /// Bytes that have left a chip after its transceiver was switched off.
    cut_bytes: u32,
}

impl World {
    fn new(chips: &[Chip], byte_us: u64, seed: u64) -> Self {
        let count = chips.len();
        let mut world = Self {
            boards: Boards::new(count, seed),
            services: (0..count).map(|_| new_service()).collect(),
            byte_us,
            uarts: chips.iter().copied().map(Uart::new).collect(),
            sending: (0..count).map(|_| Rc::default()).collect(),
            counts: Rc::default(),
            pause_ms: Rc::default(),
            has_echo: seed % 2 == 1,
            cut_bytes: 0,
        };
        for id in 1..=count {
            let uart = world.uarts[id - 1].clone();
            let (sending, counts) = (world.sending[id - 1].clone(), world.counts.clone());
            let (counter, pause_ms) = (world.services[id - 1], world.pause_ms.clone());
            let first_nodes: Vec<u8> = (1..).take(count).collect();
            world.boards.power_on(id, |parts| {
                Box::pin(async move {
                    // Each heartbeat is a frame for each board, and an answer.
                    let config = Config::new(parts.id, parts.seed).first_nodes(&first_nodes);
                    let config = config.timing(200, 1_000).max_staleness::<5_000>();
                    let count = async {
                        loop {
                            if let Some(ms) = pause_ms.get() {
                                Timer::after_millis(ms).await;
                            }
                            // Echoes and collisions are not faults of a bus.
                            let wiring = counter.status().wiring;
                            assert!(!wiring.links.iter().any(|it| it.is_faulty()), "{wiring:?}");
                            assert!(!wiring.has_duplicate_id);
                            match counter.write(()).await {
                                Ok(count) => counts.set(counts.get().max(count)),
                                Err(error) => assert!(matches!(error, Error::TimedOut), "{error}"),
                            }
                        }
                    };
                    let bus = Bus::new(parts.seed);
                    let ports = [bus.port((uart.clone(), uart), |it| sending.set(it))];
                    join(counter.run(config, ports, parts.store, Bare), count).await;
                })
            });
        }
        world
    }

    /// Lets the time pass. Returns how often the boards have counted.
    fn run(&mut self, ms: u64) -> u32 {
        let before = self.counts.get();
        for _ in 0..ms * 1_000 / self.byte_us {
            MockDriver::get().advance(Duration::from_micros(self.byte_us));
            self.carry();
            (1..=self.boards.len()).for_each(|id| self.boards.poll(id));
        }
        self.counts.get() - before
    }

    /// Carries a byte to all boards. If several transceivers drive the wires, even without a byte, all hear noise.
    fn carry(&mut self) {
        let (mut heard, mut drivers) = (None, 0);
        for (uart, sending) in self.uarts.iter().zip(&self.sending) {
            let byte = uart.send();
            if sending.get() {
                heard = heard.or(byte);
                drivers += 1;
            } else {
                self.cut_bytes += u32::from(byte.is_some());
            }
        }
        let random = &mut self.boards.random;
        // There are disturbances from outside, too.
        if drivers > 1 || random.one_in(5_500) {
            heard = heard.map(|_| random.next() as u8);
        }
        for (uart, sending) in self.uarts.iter().zip(&self.sending) {
            uart.receive(heard.filter(|_| self.has_echo || !sending.get()));
        }
    }
}

/// Checks the commands per minute, and that no frame loses its end. A long run takes five seeds, for a minute each.
fn assert_rate(chips: &[Chip], least: u32) {
    let (seeds, seconds) = std::env::var_os("RAFTBARE_LONG").map_or((1, 15), |_| (5, 60));
    for seed in seeds_or(0..seeds) {
        let mut world = World::new(chips, NORMAL, seed * 7_777);
        world.run(2_000);
        let rate = world.run(u64::from(seconds) * 1_000) * 60 / seconds;
        println!("seed {seed}: {rate} commands per minute");
        assert!(rate >= least);
        assert_eq!(world.cut_bytes, 0);
    }
}

#[test]
fn three_picos_share_one_pair_of_wires() {
    assert_rate(&[PICO; 3], 1_900);
}

#[test]
fn three_nrf52840_share_one_pair_of_wires() {
    assert_rate(&[NRF52840; 3], 1_900);
}

#[test]
fn three_nucleos_share_one_pair_of_wires() {
    assert_rate(&[NUCLEO; 3], 1_900);
}

#[test]
fn three_esp32_c3_share_one_pair_of_wires() {
    assert_rate(&[ESP32_C3; 3], 1_900);
}

#[test]
fn five_different_boards_share_one_pair_of_wires() {
    assert_rate(&[PICO, NRF52840, NUCLEO, ESP32_C3, PICO], 950);
}

#[test]
fn five_boards_keep_a_current_state_during_a_failover() {
    for seed in seeds_or(0..std::env::var_os("RAFTBARE_LONG").map_or(2, |_| 50)) {
        let mut world = World::new(&[PICO; 5], NORMAL, seed);
        world.pause_ms.set(Some(1_000));
        let mut watchers: Vec<_> = world.services.iter().map(|it| it.watch()).collect();
        world.run(6_000);
        let leader = usize::from(
            world.services[0]
                .status()
                .leader
                .expect("there is a leader"),
        );
        world.boards.power_off(leader);
        world.sending[leader - 1].set(false);
        watchers.remove(leader - 1);
        for _ in 0..1_200 {
            world.run(5);
            for watcher in &mut watchers {
                if let Poll::Ready(view) = poll_once(watcher.changed()) {
                    assert!(view.is_current(), "seed {seed}");
                }
            }
        }
    }
}

#[test]
fn fast_boards_release_the_wires_sooner() {
    let threshold = Bus::read_threshold(1_000_000).into();
    let chips = [PICO, NUCLEO, ESP32_C3].map(|chip| Chip { threshold, ..chip });
    let mut world = World::new(&chips, FAST, 1);
    world.run(2_000);
    // One collision can stall a writer for a second, so a short sample says little.
    let counted = world.run(20_000);
    println!("{} commands per minute", counted * 3);
    // Boards that waited as at 115,200 baud would reach about 1,200.
    assert!(counted * 3 >= 2_000);
    assert_eq!(world.cut_bytes, 0);
}

#[test]
fn a_port_lets_the_board_prepare_its_uarts() {
    thread_local!(static IS_PREPARED: Cell<bool> = const { Cell::new(false) });
    Bus::on_use(|| IS_PREPARED.set(true));
    assert!(!IS_PREPARED.get());
    Bus::new(1).port((Uart::new(PICO), Uart::new(PICO)), |_| {});
    assert!(IS_PREPARED.get());
}
