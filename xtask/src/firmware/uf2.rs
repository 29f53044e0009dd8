//! UF2: the format in which the boot loader of a Pico accepts firmware that is copied to its drive.

use super::elf::Segment;
use std::collections::BTreeMap;

/// Bytes of flash in a block: one page.
const PAGE: u32 = 256;
/// How many pages the flash erases at once.
const SECTOR: u32 = 16;
const MAGIC: [u32; 2] = [0x0a32_4655, 0x9e5d_5157];
const END: u32 = 0x0ab1_6f30;
const HAS_FAMILY: u32 = 0x2000;
/// The RP2350 writes this family to its addresses. It confines [`Family::Rp2350`] to a partition, if the flash has any.
const ABSOLUTE: u32 = 0xe48b_ff57;

/// The chip families, as their boot loaders identify them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u32)]
pub(crate) enum Family {
    Rp2040 = 0xe48b_ff56,
    Rp2350 = 0xe48b_ff59,
}

/// Returns the UF2 file for these segments. It has no gaps: the RP2040's boot ROM erases a sector at every 16th *block*, so
/// if blocks and pages are out of step, it skips sectors or erases what it has just written.
pub(crate) fn file(segments: &[Segment<'_>], family: Family) -> Vec<u8> {
    blocks(segments, family as u32)
}

fn blocks(segments: &[Segment<'_>], family: u32) -> Vec<u8> {
    let mut pages = BTreeMap::<u32, [u8; PAGE as usize]>::new();
    for segment in segments {
        for (address, &byte) in (segment.address..).zip(segment.bytes) {
            let page = pages.entry(address / PAGE).or_insert([0; PAGE as usize]);
            page[(address % PAGE) as usize] = byte;
        }
    }
    let ends = pages.first_key_value().zip(pages.last_key_value());
    if let Some(((&first, _), (&last, _))) = ends {
        for page in first - first % SECTOR..last {
            pages.entry(page).or_insert([0; PAGE as usize]);
        }
    }
    let count = u32::try_from(pages.len()).unwrap_or(u32::MAX);
    let mut file = Vec::with_capacity(pages.len() * 512);
    for (number, (page, bytes)) in (0..).zip(&pages) {
        let head = [
            MAGIC[0],
            MAGIC[1],
            HAS_FAMILY,
            page * PAGE,
            PAGE,
            number,
            count,
            family,
        ];
        file.extend(head.into_iter().flat_map(u32::to_le_bytes));
        file.extend_from_slice(bytes);
        file.resize(file.len() + 476 - bytes.len(), 0);
        file.extend(END.to_le_bytes());
    }
    file
}

/// Returns a file that leaves this many bytes of the flash erased. It needs no program: the boot ROM erases each sector that
/// it writes, and stays in the boot loader afterwards.
pub(crate) fn blank(len: u32, family: Family) -> Vec<u8> {
    let flash = Segment {
        address: 0x1000_0000,
        bytes: &vec![0xff; len as usize],
        memory: len,
        is_writable: false,
    };
    match family {
        Family::Rp2040 => file(&[flash], family),
        Family::Rp2350 => blocks(&[flash], ABSOLUTE),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::firmware::elf::{segments, tests::file as elf};

    #[test]
    fn pages_become_blocks_in_order_and_without_gaps() {
        let elf = elf(&[
            (0x1000_0210, &[9; 300], 300, false),
            (0x1000_0000, &[7], 1, false),
        ]);
        let file = file(&segments(&elf).unwrap(), Family::Rp2040);
        assert_eq!(file.len(), 4 * 512);
        let word = |at: usize| u32::from_le_bytes(*file[at..].first_chunk().unwrap());
        for number in 0..4 {
            let block = number * 512;
            assert_eq!(
                [word(block), word(block + 4), word(block + 508)],
                [MAGIC[0], MAGIC[1], END]
            );
            assert_eq!(word(block + 12), 0x1000_0000 + 256 * number as u32);
            assert_eq!([word(block + 20), word(block + 24)], [number as u32, 4]);
            assert_eq!(word(block + 28), 0xe48b_ff56);
        }
        assert_eq!(file[32], 7);
        assert_eq!(file[1024 + 32 + 0x0f..1024 + 32 + 0x11], [0, 9]);
    }

    #[test]
    fn a_blank_image_ignores_partitions() {
        for (family, id) in [(Family::Rp2040, 0xe48b_ff56), (Family::Rp2350, 0xe48b_ff57)] {
            assert_eq!(blank(PAGE, family)[28..32], u32::to_le_bytes(id));
        }
    }

    #[test]
    fn the_first_block_begins_a_sector() {
        let elf = elf(&[(0x1000_1234, &[7], 1, false)]);
        let file = file(&segments(&elf).unwrap(), Family::Rp2040);
        assert_eq!(file.len(), 3 * 512);
        assert_eq!(file[12..16], 0x1000_1000_u32.to_le_bytes());
    }
}
