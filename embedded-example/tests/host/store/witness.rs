//! The store of a witness: power cuts, damaged copies, foreign data and worn sectors.

use embassy_futures::block_on;
use raftbare::NodeId;
use raftbare_embedded::store::Store;
use raftbare_embedded::witness::{WitnessError, WitnessStore};
use raftbare_service::witness::{Record, Seat};

use super::layout;
use crate::support::nor::{Nor, Step, Wear};
use crate::support::random::Random;

const SECTORS: u32 = 7;
const SECTOR: usize = 512;

type Flash<const WORD: usize = 4> = Nor<WORD, SECTOR>;

fn area<const WORD: usize>(flash: &Flash<WORD>) -> Store<Flash<WORD>> {
    Store::new(flash.clone(), layout(SECTOR as u32, 2, 1))
}

fn store<const WORD: usize>(flash: &Flash<WORD>) -> WitnessStore<Flash<WORD>> {
    area(flash).for_witness(1000)
}

fn open<const WORD: usize>(image: Vec<u8>) -> Result<Option<Record>, WitnessError> {
    block_on(store(&Flash::<WORD>::holding(image)).open())
}

/// A record that differs from all earlier ones: mostly a new position, sometimes an election, a long jump or a grant.
fn next(old: Option<Record>, random: &mut Random) -> Record {
    let (cluster, id, store) = (random.next(), 3, random.next());
    let mut record = old.unwrap_or(Record::new(Seat { cluster, id, store }));
    match random.below(12) {
        0 => (record.term, record.vote) = (record.term + 1, Some(1 + random.next() % 2)),
        1 => record.last = (record.term, record.last.1 + (1 << 24)),
        2 => record.alone = record.alone.xor(Some(1)),
        _ => record.last.1 += 1 + random.next() % 1000,
    }
    record
}

/// Saves a number of records in a new flash, and shows each with the flash after it.
fn history(count: usize, flash: &Flash, mut look: impl FnMut(Record, Vec<u8>)) {
    let (mut store, mut random) = (store(flash), Random::new(1));
    let mut record = block_on(store.open()).unwrap();
    for _ in 0..count {
        let record = *record.insert(next(record, &mut random));
        block_on(store.save(record)).unwrap();
        look(record, flash.bytes());
        block_on(store.tidy()).unwrap();
    }
}

/// The addresses of the sectors that are not erased, which must be two.
fn pair(image: &[u8]) -> [usize; 2] {
    let sectors = (0..image.len()).step_by(SECTOR);
    let used = sectors.filter(|&at| image[at..at + SECTOR] != [0xff; SECTOR]);
    used.collect::<Vec<_>>().try_into().expect("two sectors")
}

/// The images that a power cut can leave before and during each step.
fn cuts(before: Vec<u8>, steps: &[Step], random: &mut Random) -> Vec<Vec<u8>> {
    let mut memory = Flash::<1>::holding(before).0.take();
    let mut images = Vec::new();
    for step in steps {
        images.push(memory.bytes.clone());
        memory.half(step, &random.next().to_le_bytes());
        images.push(memory.bytes.clone());
        memory.perform(step);
    }
    images
}

/// Starts from an image, also with a second cut, and with the loss of either copy after the start.
fn recover<const WORD: usize>(image: Vec<u8>, allowed: [Option<Record>; 2], random: &mut Random) {
    let flash = Flash::<WORD>::holding(image.clone());
    let found = block_on(store(&flash).open()).unwrap();
    assert!(allowed.contains(&found), "{found:?}, not {allowed:?}");
    assert_eq!(flash.0.borrow().rewritten, 0);
    let (mut memory, steps) = (Flash::<WORD>::holding(image).0.take(), flash.take_steps());
    let cut = random.below(steps.len());
    steps[..cut].iter().for_each(|step| memory.perform(step));
    memory.half(&steps[cut], &random.next().to_le_bytes());
    assert_eq!(open::<WORD>(memory.bytes), Ok(found));
    let mut image = flash.bytes();
    let heads = (0..image.len()).step_by(SECTOR);
    let heads: Vec<_> = heads.filter(|&at| image[at] != 0xff).collect();
    image[heads[random.below(heads.len())]..][..SECTOR].fill(0);
    assert_eq!(open::<WORD>(image), Ok(found));
}

fn cut_everything<const WORD: usize>(operations: usize) -> usize {
    let (flash, mut random) = (Flash::<WORD>::erased(SECTORS), Random::new(WORD as u64));
    let (mut store, mut record, mut count) = (store(&flash), None, 0);
    for number in 0..operations {
        let (before, old) = (flash.bytes(), record);
        match (number % 100, random.below(4)) {
            (0, _) => assert_eq!(block_on(store.open()), Ok(record)),
            (99, _) => record = block_on(store.format(|| ())).map(|()| None).unwrap(),
            (_, 0) => block_on(store.tidy()).unwrap(),
            _ => block_on(store.save(*record.insert(next(old, &mut random)))).unwrap(),
        }
        for image in cuts(before, &flash.take_steps(), &mut random) {
            recover::<WORD>(image, [old, record], &mut random);
            count += 1;
        }
        assert_eq!(open::<WORD>(flash.bytes()), Ok(record));
    }
    assert_eq!(flash.0.borrow().rewritten, 0, "no word is written twice");
    assert!(store.erases() > u64::from(SECTORS), "the ring has turned");
    count
}

#[test]
fn no_record_is_lost_at_any_cut() {
    let counts = [
        cut_everything::<1>(130),
        cut_everything::<4>(250),
        cut_everything::<8>(250),
        cut_everything::<32>(250),
    ];
    println!("cuts: {counts:?}");
    assert!(counts.iter().sum::<usize>() > 10_000);
}

#[test]
fn one_damaged_copy_loses_nothing() {
    let mut random = Random::new(2);
    history(100, &Flash::erased(SECTORS), |record, image| {
        for sector in pair(&image) {
            let bits = (random.below(32)..SECTOR).step_by(32);
            let bits = bits.map(|at| (at..at + 1, image[sector + at] ^ 4));
            for (range, byte) in bits.chain([(0..SECTOR, 0), (0..SECTOR, 0xff)]) {
                let mut image = image.clone();
                image[sector..][range].fill(byte);
                assert_eq!(open::<4>(image), Ok(Some(record)));
            }
        }
    });
}

#[test]
fn two_damaged_copies_never_bring_an_older_record_back() {
    let mut random = Random::new(3);
    history(100, &Flash::erased(SECTORS), |record, image| {
        let damaged = |offsets: [usize; 2]| {
            let mut image = image.clone();
            for (sector, offset) in pair(&image).into_iter().zip(offsets) {
                image[sector + offset] ^= 0x10;
            }
            let flash = Flash::<4>::holding(image);
            let found = block_on(store(&flash).open());
            assert!(found.is_ok() || flash.take_steps().is_empty());
            found
        };
        let first = pair(&image)[0];
        let newest = (0..SECTOR).rfind(|at| image[first + at] != 0xff).unwrap();
        for offset in [newest, newest - 5, 0, 12] {
            assert_eq!(damaged([offset; 2]), Err(WitnessError::Lost));
        }
        for _ in 0..20 {
            let found = damaged([random.below(SECTOR), random.below(SECTOR)]);
            assert!(found.is_err() || found == Ok(Some(record)));
        }
        let mut erased = image.clone();
        for sector in pair(&image) {
            erased[sector..][..SECTOR].fill(0xff);
        }
        assert_eq!(open::<4>(erased), Ok(None), "it has lost its seat, too");
    });
}

#[test]
fn foreign_data_stays_until_a_format() {
    let [node, last_byte, both] = [(); 3].map(|()| Flash::<4>::erased(SECTORS));
    block_on(area(&node).format(NodeId::new(1))).unwrap();
    *last_byte.0.borrow_mut().bytes.last_mut().unwrap() = 0;
    history(70, &both, |_, _| ());
    block_on(area(&both).format(NodeId::new(1))).unwrap();
    for flash in [node, last_byte, both] {
        let (mut store, before) = (store(&flash), flash.bytes());
        assert_eq!(block_on(store.open()), Err(WitnessError::Foreign));
        assert!(block_on(store.save(next(None, &mut Random::new(4)))).is_err());
        assert_eq!(flash.bytes(), before);
        block_on(store.format(|| ())).unwrap();
        assert_eq!(block_on(store.open()), Ok(None));
        pair(&flash.bytes());
    }
}

#[test]
fn a_first_erase_that_left_zeros_is_repeated() {
    let mut torn = vec![0xff; SECTORS as usize * SECTOR];
    torn[..SECTOR / 2].fill(0);
    assert_eq!(open::<4>(torn.clone()), Ok(None));
    for address in [SECTOR - 1, SECTOR] {
        let mut bytes = torn.clone();
        bytes[address] = 0xfe;
        assert_eq!(open::<4>(bytes), Err(WitnessError::Foreign));
    }
}

#[test]
fn a_weak_sector_is_left_out_and_one_that_keeps_a_record_stops_the_store() {
    let flash = Flash::<4>::erased(SECTORS);
    flash.0.borrow_mut().worn.insert(3, Wear::WeakByte(300));
    history(500, &flash, |record, image| {
        assert_eq!(open::<4>(image), Ok(Some(record)));
    });
    for wear in [Wear::Fails, Wear::KeepsData] {
        let flash = Flash::<4>::erased(SECTORS);
        flash.0.borrow_mut().worn.insert(1, wear);
        let (mut store, mut random) = (store(&flash), Random::new(5));
        let mut record = block_on(store.open()).unwrap();
        let mut save = || block_on(store.save(*record.insert(next(record, &mut random))));
        assert!((0..100).any(|_| save().is_err()) && save().is_err());
        let opened = block_on(store.open());
        assert!(matches!(opened, Err(WitnessError::Store(_))));
    }
}
