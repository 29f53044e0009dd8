//! Flash images of the firmware, and a recording of the traffic between its boards.

use std::fs;
use std::path::Path;

use anyhow::Result;
use raftbare_released::{boards::describe, files};

use crate::programs::Programs;
use crate::wires::Wires;

mod cluster;
#[allow(dead_code, reason = "not all of it is asked here")]
#[path = "../../../../embedded-example/tests/host/support/nor.rs"]
mod nor;
use cluster::Boards;
use nor::{Nor, Step};

pub(crate) fn write(programs: &Programs, directory: &Path) -> Result<()> {
    let to = directory.join("boards");
    // The flash word sizes of a Pico and of an nRF52840-DK.
    images::<1>(&to, "pico")?;
    let wires = images::<4>(&to, "nrf")?;
    wires.decode(programs, &directory.join("recordings/wires.jsonl"))
}

fn images<const WORD: usize>(to: &Path, name: &str) -> Result<Wires> {
    let keep = |what: &str, image: Vec<u8>, id| {
        let path = to.join(format!("{name}-{what}.bin.gz"));
        files::pack(&path, &image)?;
        let text = describe::<WORD>(image, id)?;
        anyhow::Ok(fs::write(to.join(format!("{name}-{what}.txt")), text)?)
    };
    let mut alone = Boards::<WORD>::found(1)?;
    alone.put(0..5)?;
    keep("plain", alone.image(1), 1)?;
    let (before, steps) = alone.watch(|boards| boards.put(5..6))?;
    let torn_write = torn::<WORD>(before, &steps, steps.len() / 2);
    keep("torn-write", torn_write, 1)?;
    // The store erases the next sector when the present one is half full.
    alone.restart()?;
    let mut before = Vec::new();
    let mut steps = Vec::new();
    for number in 6..200 {
        alone.put(number..number + 1)?;
        (before, steps) = alone.watch(Boards::tidy)?;
        if !steps.is_empty() {
            break;
        }
    }
    let torn_erase = torn::<WORD>(before, &steps, steps.len() - 1);
    keep("torn-erase", torn_erase, 1)?;

    let mut three = Boards::<WORD>::found(3)?;
    three.put(0..5)?;
    let wires = std::mem::take(&mut three.wires);
    three.power(3, false);
    three.put(5..100)?;
    keep("snapshot", three.image(1), 1)?;
    three.power(3, true);
    three.beat(40)?;
    keep("received-snapshot", three.image(3), 3)?;
    // The next leader overwrites the entries that only board 1 has.
    three.power(2, false);
    three.power(3, false);
    three.put(100..103)?;
    three.power(1, false);
    three.power(2, true);
    three.power(3, true);
    three.elect()?;
    three.put(103..105)?;
    three.power(1, true);
    three.beat(3)?;
    keep("overwritten", three.image(1), 1)?;
    Ok(wires)
}

/// The content of the flash when the power fails in the middle of a step.
fn torn<const WORD: usize>(before: Vec<u8>, steps: &[Step], number: usize) -> Vec<u8> {
    let flash = Nor::<WORD, 4096>::holding(before);
    let mut memory = flash.0.borrow_mut();
    steps[..number].iter().for_each(|step| memory.perform(step));
    memory.half(&steps[number], &[0x0f, 0xff, 0, 0x55]);
    drop(memory);
    flash.bytes()
}
