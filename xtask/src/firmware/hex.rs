//! Intel HEX: the text format that flash programmers accept, such as the programmer on the nRF52840-DK.

use super::elf::Segment;
use std::fmt::Write;

const DATA: u8 = 0;
const END: u8 = 1;
/// The record type that sets the upper 16 bits of the following addresses.
const UPPER_HALF: u8 = 4;

/// Bytes of data in a line.
const LINE: usize = 16;

/// The file for these segments.
pub(crate) fn file(segments: &[Segment<'_>]) -> String {
    let mut text = String::new();
    let mut upper = 0;
    for segment in segments {
        let (mut address, mut bytes) = (segment.address, segment.bytes);
        while !bytes.is_empty() {
            if address >> 16 != upper {
                upper = address >> 16;
                line(&mut text, 0, UPPER_HALF, &(upper as u16).to_be_bytes());
            }
            // A record must not cross a 64 KiB boundary.
            let room = 0x1_0000 - (address & 0xffff) as usize;
            let (data, rest) = bytes.split_at(LINE.min(room).min(bytes.len()));
            line(&mut text, address as u16, DATA, data);
            address = address.wrapping_add(data.len() as u32);
            bytes = rest;
        }
    }
    line(&mut text, 0, END, &[]);
    text
}

/// Formats a record: length, address, type, data, and a checksum byte that makes the sum of all bytes zero.
fn line(text: &mut String, address: u16, kind: u8, data: &[u8]) {
    let [high, low] = address.to_be_bytes();
    let mut bytes = vec![data.len() as u8, high, low, kind];
    bytes.extend_from_slice(data);
    let sum = bytes.iter().copied().fold(0, u8::wrapping_add);
    bytes.push(sum.wrapping_neg());
    text.push(':');
    for byte in bytes {
        let _ = write!(text, "{byte:02X}");
    }
    text.push('\n');
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::firmware::elf::{segments, tests::file as elf};

    #[test]
    fn lines_have_addresses_and_checksums() {
        let elf = elf(&[(0x100, &[1; 17], 17, false), (0x1_fffe, &[2; 3], 3, true)]);
        let lines = "\
:1001000001010101010101010101010101010101DF
:0101100001ED
:020000040001F9
:02FFFE000202FD
:020000040002F8
:0100000002FD
:00000001FF
";
        assert_eq!(file(&segments(&elf).unwrap()), lines);
    }
}
