//! Finds binaries that were linked for another chip, or without the linker scripts. A board ignores those in silence.

use super::{
    boards::Board,
    elf::{self, Segment},
    image_format::ImageFormat,
    uf2::Family,
};
use anyhow::{Context, Result, ensure};

/// The length of the boot code at the start of an RP2040's flash.
const BOOT2_LEN: u32 = 256;
/// Begins the image definition, which an RP2350 looks for in the first 4 KiB of an image.
const IMAGE_DEF: [u8; 4] = 0xffff_ded3_u32.to_le_bytes();

/// Fails if the binary cannot run on this board. A binary that leaves room for a boot loader passes.
pub(super) fn check(board: &Board, elf: &[u8]) -> Result<()> {
    let parsed = elf::entry(elf).zip(elf::segments(elf));
    let (entry, mut segments) = parsed.context("it is not a 32-bit ELF file")?;
    let (code_start, code_end) = board.code;
    ensure!(entry != 0, "it has no entry point");
    ensure!(
        (code_start..code_end).contains(&entry),
        "its entry point {entry:#x} is outside this chip's code memory"
    );
    let Some(ImageFormat::Uf2(family)) = board.format else {
        return Ok(());
    };
    segments.retain(|it| !it.bytes.is_empty());
    let start = segments.iter().map(|it| it.address).min().unwrap_or(0);
    let has_image_def = segments.iter().any(|it| has_image_def(it, start));
    match family {
        Family::Rp2040 => {
            ensure!(!has_image_def, "it is for the RP2350");
            ensure!(start != code_start + BOOT2_LEN, "it has no boot code");
        }
        Family::Rp2350 => ensure!(
            has_image_def || start > code_start + BOOT2_LEN,
            "it has no image definition for the RP2350"
        ),
    }
    Ok(())
}

fn has_image_def(segment: &Segment<'_>, image_start: u32) -> bool {
    let len = 4096_u32.saturating_sub(segment.address - image_start);
    let mut words = segment.bytes.chunks(4).take(len as usize / 4);
    words.any(|it| it == IMAGE_DEF)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::firmware::boards::find;

    #[test]
    fn a_binary_passes_only_for_its_own_chip() {
        let boards = ["pico", "pico2", "nrf52840-dk", "nucleo-g474re", "esp32-c3"];
        for (address, entry, bytes, expected) in [
            (0x1000_0000, 0x1000_01c1_u32, [0; 4], &["pico"][..]),
            (0x1000_0000, 0x1000_013d, IMAGE_DEF, &["pico2"]),
            (0, 0x101, [0; 4], &["nrf52840-dk"]),
            (0x0800_0000, 0x0800_01d9, [0; 4], &["nucleo-g474re"]),
            (0x4201_0020, 0x4201_0020, [0; 4], &["esp32-c3"]),
            // Behind a boot loader.
            (0x1000_7000, 0x1000_70c1, [0; 4], &["pico", "pico2"]),
            // Without `link-rp.x`, and without any linker script.
            (0x1000_0100, 0x1000_01c1, [0; 4], &[]),
            (0x1_0000, 0, [0; 4], &[]),
        ] {
            let mut elf = elf::tests::file(&[(address, &bytes, 4, false)]);
            elf[24..28].copy_from_slice(&entry.to_le_bytes());
            let passes = |name: &&str| check(find(name).unwrap(), &elf).is_ok();
            let passed: Vec<_> = boards.into_iter().filter(passes).collect();
            assert_eq!(passed, expected, "{address:#x}");
        }
    }
}
