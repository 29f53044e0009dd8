//! The store in flash.

mod aging;
mod power;
mod witness;

use embassy_futures::block_on;
use embedded_storage_async::nor_flash::NorFlashErrorKind;
use power::{Bytes, Report, World};
use raftbare::codec::Limits;
use raftbare::replica::StoredError;
use raftbare::{LogPosition, NodeId};
use raftbare_embedded::service::Stop;
use raftbare_embedded::store::{Layout, OpenError, Store, StoreError};

use crate::support::nor::Nor;
use crate::support::random::Random;

const fn layout(sector_len: u32, log_sectors: u32, snapshot_sectors: u32) -> Layout {
    Layout {
        start: 0,
        sector_len,
        log_sectors,
        snapshot_sectors,
    }
}

/// Cuts the power at least this often. For longer runs: `cargo run --release --example power_cuts -- 1000000`.
fn cuts<const WORD: usize, const SECTOR: usize>(layout: Layout, seed: u64, enough: u64) -> Report {
    let mut world = World::<WORD, SECTOR>::new(layout, seed);
    while world.report.cuts < enough {
        world.run(100);
    }
    let report = world.report;
    println!("words of {WORD}, sectors of {SECTOR}: {report:?}");
    assert_eq!(report.rewritten, 0, "no word is written twice");
    assert!(report.generations > layout.sectors(), "the ring has turned");
    report
}

/// Four kinds of flash, 50,000 cuts in all, and as many second ones.
#[test]
fn no_power_cut_loses_stored_data() {
    let reports = [
        cuts::<4, 512>(layout(512, 3, 1), 1, 20_000),
        cuts::<1, 512>(layout(512, 3, 1), 2, 12_500),
        cuts::<8, 1024>(layout(1024, 2, 1), 3, 12_500),
        cuts::<32, 2048>(layout(2048, 2, 1), 4, 5_000),
    ];
    let sum = |field: fn(&Report) -> u64| reports.iter().map(field).sum::<u64>();
    assert!(sum(|it| it.second_cuts) >= 49_000);
    assert!(sum(|it| it.copies) > 100);
    assert!(sum(|it| it.truncations) > 10);
    assert!(sum(|it| it.own_snapshots) > 10);
    assert!(sum(|it| it.received_snapshots) > 5);
}

type Flash = Nor<4, 4096>;

const LAYOUT: Layout = layout(4096, 2, 1);

fn open(flash: &Flash, id: u64) -> Result<(), OpenError> {
    let mut store = Store::new(flash.clone(), LAYOUT);
    let opened = block_on(store.open::<Bytes>(NodeId::new(id), Limits::default()));
    opened.map(drop)
}

fn formatted(id: u64) -> Flash {
    let flash = Flash::erased(LAYOUT.sectors());
    let mut store = Store::new(flash.clone(), LAYOUT);
    block_on(store.format(NodeId::new(id))).expect("a flash can be formatted");
    flash
}

#[test]
fn a_store_gives_back_the_flash_that_it_has_written() {
    let mut store = Store::new(Flash::erased(LAYOUT.sectors()), LAYOUT);
    block_on(store.format(NodeId::new(1))).expect("a flash can be formatted");
    assert_eq!(open(&store.into_flash(), 1), Ok(()));
}

#[test]
fn a_store_is_opened_only_by_its_node_and_in_its_layout() {
    assert_eq!(
        open(&Flash::erased(LAYOUT.sectors()), 1),
        Err(OpenError::Blank)
    );
    let flash = formatted(1);
    assert_eq!(open(&flash, 1), Ok(()));
    assert_eq!(open(&flash, 2), Err(OpenError::OtherNode(NodeId::new(1))));
    let mut other = Store::new(flash.clone(), layout(4096, 1, 1));
    let opened = block_on(other.open::<Bytes>(NodeId::new(1), Limits::default()));
    assert_eq!(opened.map(drop), Err(OpenError::OtherLayout));
}

/// Without `--release`, an arithmetic overflow panics.
#[test]
fn a_store_at_the_end_of_a_large_flash_can_be_formatted() {
    let start = 4 * LAYOUT.len();
    let flash = Flash::erased(5 * LAYOUT.sectors());
    let mut store = Store::new(flash, Layout { start, ..LAYOUT });
    assert_eq!(block_on(store.format(NodeId::new(1))), Ok(()));
    let opened = block_on(store.open::<Bytes>(NodeId::new(1), Limits::default()));
    assert_eq!(opened.map(drop), Ok(()));
}

#[test]
fn foreign_contents_are_an_error_and_stay_as_they_are() {
    let mut random = Random::new(5);
    let bytes: Vec<u8> = (0..LAYOUT.len()).map(|_| random.next() as u8).collect();
    let flash = Flash::holding(bytes.clone());
    assert_eq!(open(&flash, 1), Err(OpenError::Foreign));
    assert_eq!(
        open(&Flash::holding(vec![0; bytes.len()]), 1),
        Err(OpenError::Foreign)
    );
    assert_eq!(flash.bytes(), bytes);
    let message = OpenError::Foreign.to_string();
    assert!(message.contains("`format yes`"), "{message}");
}

#[test]
fn a_first_format_that_was_cut_off_leaves_no_store() {
    let left = Flash::erased(LAYOUT.sectors());
    for step in formatted(1).take_steps() {
        assert!(matches!(
            open(&left, 1),
            Err(OpenError::Blank | OpenError::Foreign)
        ));
        left.0.borrow_mut().perform(&step);
    }
    assert_eq!(open(&left, 1), Ok(()));
}

#[test]
fn zeros_in_the_first_sector_are_blank_only_if_nothing_else_is_written() {
    // The ring has one sector before the layout, and one after it.
    let open = |flash: &Flash| {
        let layout = Layout {
            start: 4096,
            ..LAYOUT
        };
        let mut store = Store::new(flash.clone(), layout).spread_over(0..LAYOUT.len() + 8192);
        block_on(store.open::<Bytes>(NodeId::new(1), Limits::default())).map(drop)
    };
    for zeros in [1, 32, 1000, 4096] {
        let mut torn = vec![0xff; LAYOUT.len() as usize + 8192];
        torn[4096..][..zeros].fill(0);
        assert_eq!(open(&Flash::holding(torn.clone())), Err(OpenError::Blank));
        for (address, byte) in [
            (8191, 0xfe),
            (0, 0),
            (4095, 0),
            (8192, 0),
            (torn.len() - 1, 0),
        ] {
            let mut bytes = torn.clone();
            bytes[address] = byte;
            let opened = open(&Flash::holding(bytes));
            assert_eq!(opened, Err(OpenError::Foreign), "{zeros} {address}");
        }
    }
}

#[test]
fn no_error_advises_giving_up_a_flash_without_a_check() {
    let damaged = [
        OpenError::Damaged,
        OpenError::Snapshot,
        OpenError::Stored(StoredError::Payload(LogPosition::ZERO)),
        OpenError::Store(StoreError::Damaged),
        OpenError::Store(StoreError::Flash(NorFlashErrorKind::Other)),
    ];
    let foreign = [(OpenError::Foreign, "check that no other firmware needs it")];
    let damaged = damaged.map(|it| (it, "until the other nodes have committed the removal"));
    for (error, check) in damaged.into_iter().chain(foreign) {
        for text in [error.to_string(), Stop::from(error).to_string()] {
            assert!(text.contains(check), "{text}");
        }
    }
    let other = OpenError::OtherNode(NodeId::new(2)).to_string();
    assert!(
        other.contains("set the node ID of this board to 2; or, once"),
        "{other}"
    );
}
