//! Describes a flash image of a witness on a board.

use anyhow::{Context as _, Result};
use embassy_futures::block_on;
use raftbare_embedded::store::Store;
use raftbare_embedded::witness::WitnessStore;
use raftbare_service::witness::{Record, Seat};

use crate::boards::{LAYOUT, nor::Nor};

/// The format is the same for words of 1, 4 and 8 bytes.
type Flash = Nor<4, 4096>;

fn store(flash: &Flash) -> WitnessStore<Flash> {
    Store::new(flash.clone(), LAYOUT).for_witness(100_000)
}

/// Returns the flash of a witness that has saved 700 positions in 7 terms, and so has left its first sectors.
pub fn image() -> Result<Vec<u8>> {
    let flash = Flash::erased(LAYOUT.sectors());
    let mut store = store(&flash);
    block_on(store.open())?;
    let mut record = Record::new(Seat {
        cluster: 0x0123_4567_89ab_cdef,
        id: 3,
        store: 0xfedc_ba98_7654_3210,
    });
    for number in 0..700 {
        let term = 1 + number / 100;
        (record.term, record.vote) = (term, Some(2 - term % 2));
        record.last = (term, 1 + 300 * number);
        block_on(store.save(record))?;
        block_on(store.tidy())?;
    }
    Ok(flash.bytes())
}

/// Returns the flash after the witness in `image` has saved one more record, with this change.
pub fn changed(image: Vec<u8>, change: fn(&mut Record)) -> Result<Vec<u8>> {
    let flash = Flash::holding(image);
    let mut store = store(&flash);
    let mut record = block_on(store.open())?.context("there is no record")?;
    change(&mut record);
    block_on(store.save(record))?;
    Ok(flash.bytes())
}

/// Describes the record in this flash image, and saves another one.
pub fn describe(image: Vec<u8>) -> Result<String> {
    let (flash, mut text) = (Flash::holding(image), String::new());
    for what in ["stored", "after another record, and a restart"] {
        let mut store = store(&flash);
        let mut record = block_on(store.open())?.context("there is no record")?;
        let Record {
            seat,
            has_left,
            term,
            vote,
            last,
            ..
        } = record;
        let Seat {
            cluster,
            id,
            store: identity,
        } = seat;
        text += &format!(
            "{what}\n  witness {id} cluster {cluster:x} store {identity:x} left {has_left}\n  term {term} vote {vote:?} last \
             {last:?} records {}\n",
            store.records()
        );
        if let Some(leader) = record.alone {
            text += &format!("  granted to {leader}\n");
        }
        record.last.1 += 1;
        block_on(store.save(record))?;
    }
    Ok(text)
}
