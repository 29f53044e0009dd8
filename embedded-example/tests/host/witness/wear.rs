//! How long the flash of a witness lasts. With `--nocapture`, these tests print the figures of
//! `docs/reference/performance.md`.

use embassy_futures::block_on;
use raftbare_service::witness::Record;

use super::bench::{Bench, SEAT, position, request, whole};
use crate::service::site::{CHIPS, Chip};
use crate::support::nor::Nor;

/// The most round trips in a second at 115,200 baud.
const FULL_LOAD: f64 = 200.0;
const EVENTS_A_DAY: f64 = 100.0;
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
        let years = [
            votes / EVENTS_A_DAY,
            grants / EVENTS_A_DAY / RECORDS_OF_OUTAGE,
            positions / 3600.0 / FULL_LOAD,
        ];
        let [both, outages, full] = years.map(|days| days / 365.25);
        println!(
            "{}: {positions:.3e} positions; years: {both:.0} with both servers, {outages:.0} with outages, \
             {full:.2} with a position for each write",
            chip.name,
        );
        assert!(both > 500.0 && outages > 50.0 && full > 0.5);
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
