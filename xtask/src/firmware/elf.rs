//! The loadable segments of a 32-bit ELF file.

use object::{
    LittleEndian,
    elf::{FileHeader32, PF_W, PT_LOAD, ProgramHeader32},
    read::elf::{FileHeader, ProgramHeader, SectionHeader},
};

/// A loadable segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Segment<'a> {
    /// The segment's address in flash.
    pub(crate) address: u32,
    pub(crate) bytes: &'a [u8],
    /// The segment's size in memory, without the stack.
    pub(crate) memory: u32,
    pub(crate) is_writable: bool,
}

/// Returns the address of the first instruction, or `None` if this is not a 32-bit ELF file.
pub(crate) fn entry(elf: &[u8]) -> Option<u32> {
    let file = FileHeader32::<LittleEndian>::parse(elf).ok()?;
    Some(file.e_entry(LittleEndian))
}

/// Returns the loadable segments, or `None` if this is not a 32-bit ELF file.
pub(crate) fn segments(elf: &[u8]) -> Option<Vec<Segment<'_>>> {
    let file = FileHeader32::<LittleEndian>::parse(elf).ok()?;
    // esp-hal gives all remaining RAM to this section.
    let sections = file.sections(LittleEndian, elf).ok()?;
    let stack = sections.section_by_name(LittleEndian, b".stack");
    let segment = |header: &ProgramHeader32<LittleEndian>| {
        let (start, len) = (header.p_vaddr(LittleEndian), header.p_memsz(LittleEndian));
        let before_stack = stack.and_then(|(_, it)| it.sh_addr(LittleEndian).checked_sub(start));
        Some(Segment {
            address: header.p_paddr(LittleEndian),
            bytes: header.data(LittleEndian, elf).ok()?,
            memory: len.min(before_stack.unwrap_or(len)),
            is_writable: header.p_flags(LittleEndian).contains(PF_W),
        })
    };
    let headers = file.program_headers(file.endian().ok()?, elf).ok()?.iter();
    let loaded = headers.filter(|header| header.p_type(LittleEndian) == PT_LOAD);
    loaded.map(segment).collect()
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// A file with these segments: address, bytes, length in memory, whether it is writable.
    pub(crate) fn file(segments: &[(u32, &[u8], u32, bool)]) -> Vec<u8> {
        let mut elf = vec![0; 52 + 32 * segments.len()];
        elf[..7].copy_from_slice(b"\x7fELF\x01\x01\x01");
        elf[28] = 52;
        elf[42] = 32;
        elf[44] = segments.len() as u8;
        for (number, &(address, bytes, memory, is_writable)) in segments.iter().enumerate() {
            let offset = elf.len() as u32;
            elf.extend_from_slice(bytes);
            let flags = 4 | u32::from(is_writable) << 1;
            let len = bytes.len() as u32;
            let header = [1, offset, 0, address, len, memory, flags, 4];
            for (place, value) in header.into_iter().enumerate() {
                let at = 52 + number * 32 + place * 4;
                elf[at..at + 4].copy_from_slice(&value.to_le_bytes());
            }
        }
        elf
    }

    #[test]
    fn loaded_segments_are_found() {
        let elf = file(&[(0x100, &[1, 2, 3], 3, false), (0x200, &[4], 9, true)]);
        let found = segments(&elf).unwrap();
        let second = Segment {
            address: 0x200,
            bytes: &[4],
            memory: 9,
            is_writable: true,
        };
        assert_eq!((found.len(), found[1]), (2, second));
        assert_eq!(segments(&elf[..elf.len() - 1]), None);
        assert_eq!(segments(b"no ELF file"), None);
    }
}
