//! A store over the years: many laps, worn sectors, bit errors, and the conversion of the first format.

use std::io::Read as _;

use embassy_futures::block_on;
use embedded_storage_async::nor_flash::NorFlashErrorKind;
use raftbare::NodeId;
use raftbare::replica::{Replica, Stored};
use raftbare_embedded::node::OPTIONS;
use raftbare_embedded::store::{Layout, OpenError, Store, StoreError};

use super::layout;
use crate::seeds::seeds_or;
use crate::support::nor::{Nor, Wear};
use crate::support::random::Random;

const ID: NodeId = NodeId::new(1);
const SMALL: Layout = Layout {
    start: 4 * 1024,
    ..layout(1024, 4, 1)
};

type Flash = Nor<4, 1024>;

fn store_in(flash: &Flash) -> Store<Flash> {
    let len = flash.0.borrow().bytes.len() as u32;
    Store::new(flash.clone(), SMALL).spread_over(0..len)
}

/// A node that is a cluster of its own.
struct Lone {
    flash: Flash,
    store: Store<Flash>,
    replica: Replica<Vec<u8>>,
}

impl Lone {
    fn new(sectors: u32) -> Self {
        let flash = Flash::erased(sectors);
        block_on(store_in(&flash).format(ID)).unwrap();
        let mut lone = Self::open(flash).unwrap();
        lone.replica.create_cluster(&[ID]);
        lone
    }

    fn open(flash: Flash) -> Result<Self, OpenError> {
        let mut store = store_in(&flash);
        let stored = block_on(store.open(ID, OPTIONS.limits))?;
        let start = stored.fitting_start();
        let replica = Replica::restart(ID, OPTIONS, stored, start).unwrap();
        Ok(Self {
            flash,
            store,
            replica,
        })
    }

    fn last(&self) -> u64 {
        self.replica.node().log().last_position().index.get()
    }

    fn save(&mut self) -> Result<(), StoreError> {
        while let Some(batch) = self.replica.next_batch() {
            block_on(self.store.save(&batch))?;
            self.replica.persisted(batch).for_each(drop);
            block_on(self.store.tidy())?;
        }
        self.replica.outputs().for_each(drop);
        self.flash.take_steps();
        Ok(())
    }

    /// Writes commands, then restarts, and checks that nothing is lost.
    fn live(&mut self, commands: usize) -> Result<(), StoreError> {
        self.replica.handle_timeout();
        self.save()?;
        for _ in 0..commands {
            self.replica.propose(vec![5; 20]).unwrap();
            self.save()?;
            if self.replica.wants_snapshot() {
                let mut new = self.replica.begin_snapshot().unwrap();
                new.write(&[9; 700]);
                block_on(self.store.write_snapshot(&[9; 700]))?;
                self.replica.finish_snapshot(new);
                self.save()?;
            }
        }
        let next = Self::open(self.flash.clone()).unwrap();
        assert_eq!(next.replica.node().log(), self.replica.node().log());
        *self = next;
        Ok(())
    }
}

#[test]
fn all_sectors_wear_evenly_with_few_restarts_or_many() {
    for (lives, commands) in [(10, 2_000), (800, 1)] {
        let mut lone = Lone::new(16);
        (0..lives).for_each(|_| lone.live(commands).unwrap());
        let (laps, erases) = (lone.store.laps(), lone.flash.0.borrow().erases.clone());
        assert!(
            laps >= 50 && erases.iter().all(|it| (laps..laps * 13 / 10).contains(it)),
            "{laps}: {erases:?}"
        );
    }
}

#[test]
fn worn_sectors_are_left_out_until_too_few_work() {
    for seed in seeds_or(0..10) {
        let (mut lone, mut random) = (Lone::new(40), Random::new(seed));
        let error = loop {
            let wear = [
                Wear::Fails,
                Wear::KeepsData,
                Wear::WeakByte(random.below(1024)),
            ][random.below(3)];
            lone.flash
                .0
                .borrow_mut()
                .worn
                .insert(random.below(40), wear);
            if let Err(error) = lone.live(random.below(400)) {
                break error;
            }
        };
        assert_eq!(error, StoreError::Flash(NorFlashErrorKind::Other));
        assert!(lone.flash.0.borrow().worn.len() > 15, "seed {seed}");
        assert!(Lone::open(lone.flash.clone()).unwrap().last() + 1 >= lone.last());
    }
}

#[test]
fn a_wrong_bit_is_found_unless_it_is_in_the_last_item() {
    let mut lone = Lone::new(16);
    lone.live(110).unwrap();
    let (image, mut losses, mut found) = (lone.flash.bytes(), 0, 0);
    for at in (0..image.len()).filter(|&at| image[at] != 0xff) {
        let mut bytes = image.clone();
        bytes[at] ^= 1 << (at % 8);
        match Lone::open(Flash::holding(bytes)) {
            Ok(other) => losses += lone.last() - other.last(),
            Err(_) => found += 1,
        }
    }
    assert!(found > 1_500 && losses <= 32, "{found} {losses}");
}

#[test]
fn a_ring_can_grow_at_any_time_and_not_shrink() {
    let mut lone = Lone::new(15);
    for _ in 0..20 {
        lone.live(150).unwrap();
        let longer =
            Lone::open(Flash::holding([lone.flash.bytes(), vec![0; 1024]].concat())).unwrap();
        assert_eq!(longer.last(), lone.last());
        lone = longer;
    }
    let shorter = Lone::open(Flash::holding(lone.flash.bytes()[..20 * 1024].to_vec()));
    assert_eq!(shorter.err(), Some(OpenError::OtherLayout));
}

#[test]
fn an_interrupted_erase_leaves_all_data_or_none() {
    let mut lone = Lone::new(16);
    lone.live(500).unwrap();
    let left = Flash::holding(lone.flash.bytes());
    block_on(lone.store.erase()).unwrap();
    for step in lone.flash.take_steps() {
        left.0.borrow_mut().half(&step, &[0x35]);
        let last = Lone::open(left.clone()).map(|it| it.last());
        assert!(
            last == Ok(lone.last()) || last == Err(OpenError::Blank),
            "{last:?}"
        );
        left.0.borrow_mut().perform(&step);
    }
    assert!(left.bytes().iter().filter(|it| **it != 0xff).count() <= 32);
    assert_eq!(Lone::open(left).err(), Some(OpenError::Blank));
}

/// `raftbare-released` compares the content with what the release has read.
#[test]
fn the_power_can_fail_at_any_step_of_a_conversion() {
    let directory = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../tests/released/0.1.0/boards"
    );
    for (name, sectors_before) in [("overwritten", 0), ("snapshot", 3), ("torn-erase", 0)] {
        let mut image = vec![0x5a; sectors_before * 4096];
        let layout = Layout {
            start: image.len() as u32,
            ..layout(4096, 4, 1)
        };
        let file = std::fs::File::open(format!("{directory}/nrf-{name}.bin.gz")).unwrap();
        flate2::read::GzDecoder::new(file)
            .read_to_end(&mut image)
            .unwrap();
        let open = |flash: &Nor<4, 4096>| {
            let mut store = Store::new(flash.clone(), layout).spread_over(0..image.len() as u32);
            let stored: Stored<Vec<u8>> = block_on(store.open(ID, OPTIONS.limits)).unwrap();
            format!("{stored:?}")
        };
        let (flash, left) = (
            Nor::holding(image.clone()),
            Nor::<4, 4096>::holding(image.clone()),
        );
        let expected = open(&flash);
        assert_ne!(flash.bytes(), image);
        for step in flash.take_steps() {
            left.0.borrow_mut().half(&step, &[0x35, 0xff, 0]);
            let again = Nor::holding(left.bytes());
            assert!(open(&again) == expected && open(&again) == expected);
            left.0.borrow_mut().perform(&step);
        }
    }
}
