//! The size of the heap. The boot test in `qemu-small` includes this file.

/// How many bytes the heap has. A log of 96 entries and the settings take some 30 kB of it.
pub const HEAP_LEN: usize = 48 * 1024;
