//! A later firmware has its store at other addresses.

use std::ops::Range;

use raftbare_embedded::service::{Config, Error, Stop};
use raftbare_embedded::store::OpenError;

use super::{Bare, Cluster, new_service};

const SECTOR: u32 = 4_096;

struct Sectors {
    start: u32,
    log: u32,
    state: u32,
    spread: Range<u32>,
}

/// The usual eleven sectors.
fn from(start: u32) -> Sectors {
    Sectors {
        start,
        log: 4,
        state: 1,
        spread: start..start + 11,
    }
}

fn boot(image: &[u8], sectors: &Sectors) -> Cluster {
    let mut cluster = Cluster::new(1, 1);
    let layout = &mut cluster.boards.layout;
    layout.start = sectors.start * SECTOR;
    (layout.log_sectors, layout.snapshot_sectors) = (sectors.log, sectors.state);
    cluster.boards.write_image(1, image.to_vec());
    let service = new_service();
    cluster.services[0] = service;
    cluster.boards.power_on(1, |parts| {
        let Range { start, end } = sectors.spread;
        let store = parts.store.spread_over(start * SECTOR..end * SECTOR);
        let config = Config::new(1, parts.seed).first_nodes(&[1]);
        Box::pin(async move { service.run(config, parts.ports, store, Bare).await })
    });
    cluster
}

/// Writes some numbers, and returns the flash once it has the commit mark.
fn write(mut cluster: Cluster, count: u32) -> Vec<u8> {
    (0..count).for_each(|number| _ = cluster.write(1, number).unwrap());
    cluster.boards.run(1_100);
    cluster.boards.image(1)
}

fn blank() -> Vec<u8> {
    vec![0xff; 32 * SECTOR as usize]
}

#[test]
fn a_moved_store_never_opens_with_an_older_state() {
    let mut image = blank();
    let mut refused = 0;
    for boots in 1..=30 {
        image = write(boot(&image, &from(4)), 30);
        for start in [0, 2, 3, 5, 6, 8] {
            let mut moved = boot(&image, &from(start));
            match moved.read(1) {
                // No written sector is in the new area.
                Ok(numbers) => assert!(numbers.is_empty(), "from {start}, after {boots} boots"),
                Err(Error::Stopped(stop)) => {
                    refused += u32::from(stop == Stop::Open(OpenError::OtherLayout));
                    assert!(moved.boards.image(1) == image);
                }
                Err(error) => panic!("{error}"),
            }
        }
    }
    assert!(refused > 150, "{refused} of 180");
}

#[test]
fn a_store_is_enlarged_at_each_position_of_its_ring() {
    let larger = [
        (4, 2, 4..17),
        (6, 1, 4..19),
        (4, 1, 4..32),
        (4, 1, 0..15),
        (5, 3, 1..30),
    ];
    let mut image = blank();
    for boots in 1..=14 {
        image = write(boot(&image, &from(4)), 20);
        for (log, state, spread) in larger.clone() {
            let sectors = Sectors {
                log,
                state,
                spread,
                ..from(4)
            };
            let mut image = image.clone();
            for more in 0..3 {
                let mut cluster = boot(&image, &sectors);
                let count = cluster.read(1).map(|numbers| numbers.len());
                assert_eq!(count, Ok(20 * boots + more), "{:?}", sectors.spread);
                image = write(cluster, 1);
            }
        }
    }
}
