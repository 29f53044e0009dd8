//! How long the flash of a witness lasts. With `--nocapture`, these tests print the figures of
//! `docs/reference/performance.md`.

use embassy_futures::block_on;
use embassy_time::{Duration, MockDriver};
use raftbare::{LogIndex, Message};
use raftbare_service::witness::{Frame, Record};

use super::bench::{Bench, SEAT, position, request, whole};
use crate::service::site::{CHIPS, Chip};
use crate::support::nor::{Nor, Wear};

/// The most round trips in a second at 115,200 baud.
const FULL_LOAD: f64 = 200.0;
const EVENTS_A_DAY: f64 = 100.0;
const PROBES_A_DAY: f64 = 144.0;
/// One election, six positions, and the start and the end of a leader's time alone.
const RECORDS_OF_OUTAGE: f64 = 9.0;

/// Saves records until the ring has turned once. Returns how many of them the chip takes in its life, and the estimate of
/// the store.
fn life<const WORD: usize, const SECTOR: usize>(
    chip: &Chip,
    change: fn(&mut Record),
) -> (f64, f64) {
    // The erases for each record do not depend on the number of sectors.
    let flash = Nor::<WORD, SECTOR>::erased(16);
    let mut store = whole(flash.clone()).for_witness(chip.cycles);
    block_on(store.open()).unwrap();
    // The numbers have the length that they reach after years.
    let mut record = Record {
        term: 1 << 20,
        vote: Some(1),
        last: (1 << 20, 1 << 40),
        ..Record::new(SEAT)
    };
    block_on(store.save(record)).unwrap();
    let estimate = store.writes_left() as f64 / 16.0;
    while flash.0.borrow().erased < 16 {
        change(&mut record);
        block_on(store.save(record)).unwrap();
        block_on(store.tidy()).unwrap();
    }
    assert_eq!(flash.0.borrow().erases, [1; 16], "the wear is even");
    assert_eq!(store.erases(), 16);
    let measured = f64::from(chip.cycles) * store.records() as f64 / 16.0;
    let sectors = f64::from(chip.sectors);
    (measured * sectors, estimate * sectors)
}

#[test]
fn the_flash_of_each_board_lasts_for_years() {
    for chip in &CHIPS {
        let life = [life::<1, 4096>, life::<4, 4096>, life::<8, 2048>][chip.board - 1];
        let (votes, _) = life(chip, |it| it.term += 1);
        let (grants, _) = life(chip, |it| (it.term, it.alone) = (it.term + 1, Some(1)));
        let (positions, estimate) = life(chip, |it| it.last.1 += 64);
        assert!((0.98..=1.0).contains(&(estimate / positions)));
        let (probes, _) = life(chip, |_| ());
        let years = [
            votes / EVENTS_A_DAY,
            grants / EVENTS_A_DAY / RECORDS_OF_OUTAGE,
            positions / 3600.0 / FULL_LOAD,
            probes / PROBES_A_DAY,
        ];
        let [both, outages, full, idle] = years.map(|days| days / 365.25);
        println!(
            "{}: {positions:.3e} positions; years: {both:.0} with both servers, {outages:.0} with outages, \
             {full:.2} with a position for each write, {idle:.0} with probes only",
            chip.name,
        );
        assert!(both > 500.0 && outages > 50.0 && full > 0.5 && idle > 2_500.0);
    }
}

#[test]
fn an_election_takes_one_record_and_heartbeats_take_none() {
    let mut bench = Bench::seated();
    for term in 1..=3 {
        bench.call(0, &request(0, term, 0), 100).unwrap();
        for _ in 0..50 {
            bench.call(0, &position(0, term, 0), 100).unwrap();
            bench.ping(1).unwrap();
        }
        bench.run(400);
    }
    assert!(bench.ask("status").contains(" records 4 erases 0 "));
    assert_eq!(bench.flash.0.borrow().writes.len(), 2 * (1 + 4));
}

fn skip(seconds: u64) {
    MockDriver::get().advance(Duration::from_secs(seconds));
}

/// Pings after this time, and returns the number of writes to the flash that the ping has caused.
fn writes_after(bench: &mut Bench, seconds: u64) -> usize {
    bench.flash.0.borrow_mut().writes.clear();
    skip(seconds);
    bench.ping(0).unwrap();
    bench.flash.0.borrow().writes.len()
}

const PING: Frame = Frame::Ping {
    server: 1,
    store: SEAT.store,
};

fn store_ms(bench: &mut Bench) -> u64 {
    bench.send(0, &PING);
    bench.receive_sealed(0, 1000).unwrap().store_ms().unwrap()
}

#[test]
fn the_flash_is_probed_every_ten_minutes_except_under_a_grant() {
    let mut bench = Bench::seated();
    let record = bench.ping(0).unwrap().record;
    let writes = [599, 1, 599, 1].map(|it| writes_after(&mut bench, it));
    assert_eq!(writes, [0, 2, 0, 2]);
    bench.restart();
    assert_eq!(bench.ping(0).unwrap().record, record);
    assert_eq!(store_ms(&mut bench), 0);

    let mut grant = position(0, 1, 5);
    if let Message::AppendEntriesCall { commit_index, .. } = &mut grant {
        *commit_index = LogIndex::new(6);
    }
    bench.call(0, &grant, 100).unwrap();
    assert_eq!(writes_after(&mut bench, 600), 0);
}

#[test]
fn a_probe_finds_slow_and_broken_flash() {
    let mut bench = Bench::seated();
    skip(600);
    bench.send(0, &PING);
    bench.run(1);
    // This second passes within the write.
    skip(1);
    bench.receive(0, 1000).unwrap();
    assert!(store_ms(&mut bench) >= 1000);
    assert_eq!(writes_after(&mut bench, 60), 2);
    assert!(store_ms(&mut bench) < 300);

    bench.flash.0.borrow_mut().bytes.fill(0);
    bench
        .flash
        .0
        .borrow_mut()
        .worn
        .extend((0..11).map(|it| (it, Wear::Fails)));
    assert!(bench.ping(0).is_some());
    skip(600);
    assert_eq!(bench.ping(0), None);
    assert!(bench.ask("status").contains("witness stopped"));
}
