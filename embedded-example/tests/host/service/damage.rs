//! Bits that flip in the flash of a running board.

use raftbare_embedded::service::{Error, Stop};
use raftbare_embedded::store::OpenError;

use super::Cluster;

impl Cluster {
    /// Writes enough sevens for a snapshot.
    fn write_sevens(&mut self) {
        for _ in 0..85 {
            self.write(1, 7).unwrap();
        }
    }

    fn is_healthy(&self, id: usize) -> bool {
        self.services[id - 1].status().members.is_healthy()
    }
}

/// The bytes of a commit mark with an image ID, and without variants.
const MARK_LEN: usize = 45;

#[test]
fn a_board_is_healthy_exactly_if_it_would_start_again() {
    let mut cluster = Cluster::started(1, 1);
    cluster.write_sevens();
    for number in 0..2 {
        cluster.power_on(1);
        cluster.write(1, number).unwrap();
    }
    let numbers = cluster.read(1);
    cluster.boards.run(2_000);
    let mut addresses = cluster.boards.programmed(1);
    addresses.retain(|address| address % 4096 < 32 || address % 29 == 0);
    let mut verdicts = Vec::new();
    for address in addresses {
        cluster.boards.flip(1, address);
        cluster.boards.skip_day(1_500);
        verdicts.push((address, cluster.is_healthy(1), cluster.boards.image(1)));
        cluster.boards.flip(1, address);
    }
    assert!(verdicts.iter().any(|(_, is_healthy, _)| *is_healthy));
    let end = cluster.boards.programmed(1).pop().unwrap();
    for (address, is_healthy, image) in verdicts {
        cluster.swap(1, Some(image));
        // A boot takes damage in the last item for a torn write, but only until another item follows.
        let starts = cluster.read(1) == numbers && end - address >= MARK_LEN;
        assert_eq!(is_healthy, starts, "at {address}");
    }
}

#[test]
fn a_store_of_one_sector_with_a_damaged_header_is_refused_and_kept() {
    let mut cluster = Cluster::started(1, 6);
    let intact = cluster.boards.image(1);
    // The first sector has only a header. The third sector has the log.
    for (sector, zeros) in [(0, 1), (2, 1), (2, 32)] {
        let mut image = vec![0xff; intact.len()];
        image[..4096].copy_from_slice(&intact[sector * 4096..][..4096]);
        image[..zeros].fill(0);
        cluster.swap(1, Some(image.clone()));
        let refusal = Error::Stopped(Stop::Open(OpenError::Foreign));
        assert_eq!(cluster.read(1), Err(refusal));
        assert_eq!(cluster.boards.image(1), image);
    }
}

#[test]
fn writes_during_a_check_raise_no_alarm() {
    let mut cluster = Cluster::started(1, 2);
    for number in 0..2_000 {
        cluster.boards.skip_day(1);
        cluster.write(1, 7).unwrap();
        assert!(cluster.is_healthy(1), "after {number} writes");
    }
}

#[test]
fn all_members_name_a_damaged_board_which_votes_until_its_writes_have_passed_the_damage() {
    let mut cluster = Cluster::with_consoles(3, 3);
    cluster.write_sevens();
    cluster.boards.damage(2, &[7; 32]);
    cluster.boards.skip_day(4_000);
    for id in 1..=3 {
        cluster.assert_says(id, "status", "* node 2 has a damaged store");
        cluster.assert_says(id, "status", "members 1 2 3 degraded");
    }
    cluster.boards.power_off(3);
    (0..3).for_each(|_| cluster.write_sevens());
    cluster.attach(3);
    cluster.boards.run(65_000);
    assert!((1..=3).all(|id| cluster.is_healthy(id)));
    cluster.attach(2);
    assert_eq!(cluster.write(2, 7), Ok(2 + 4 * 85));
}

#[test]
fn a_replacement_succeeds_although_no_survivor_can_read_its_snapshot() {
    let mut cluster = Cluster::with_consoles(3, 4);
    cluster.write_sevens();
    cluster.boards.run(500);
    for id in [1, 3] {
        cluster.boards.damage(id, &[7; 32]);
    }
    cluster.swap(2, None);
    cluster.assert_says(3, "replace 2", "ok node 2 is replaced");
    assert_eq!(cluster.write(2, 7), Ok(87));
    cluster.boards.run(1_000);
    cluster.assert_says(2, "status", "has a damaged store");
}

/// Each boot begins a sector, so after some number of boots the ring is about to copy the damaged snapshot.
#[test]
fn a_board_keeps_writing_when_its_ring_reaches_the_damage() {
    let mut cluster = Cluster::started(1, 5);
    cluster.write_sevens();
    // With a snapshot of this size, the next compaction needs a further sector.
    for _ in 0..560 {
        cluster.write(1, u32::MAX).unwrap();
    }
    for _ in 0..11 {
        let image = cluster.boards.image(1);
        let chunks = image.chunks(32).enumerate();
        let sevens = Vec::from_iter(chunks.filter(|(_, bytes)| *bytes == [7; 32]));
        assert!(!sevens.is_empty(), "there is no snapshot to damage");
        for (index, _) in sevens {
            cluster.boards.flip(1, 32 * index);
        }
        cluster.write_sevens();
        cluster.swap(1, Some(image));
        cluster.read(1).unwrap();
    }
}
