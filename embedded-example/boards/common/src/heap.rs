//! The default size of the heap. The boot test in `qemu-small` includes this file.

/// The default size of the heap in bytes. A log of 96 entries and the settings take about 30 kB of it.
pub const HEAP_LEN: usize = 48 * 1024;
