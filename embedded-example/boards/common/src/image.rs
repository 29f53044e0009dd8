//! The image ID of a Cortex-M.

/// Returns a checksum of the program's code, constants and initial values.
pub(crate) fn checksum() -> u32 {
    unsafe extern "C" {
        static __stext: u32;
        static __sidata: u32;
        static __sdata: u32;
        static __edata: u32;
    }
    let start = &raw const __stext;
    let data_len = (&raw const __edata).addr() - (&raw const __sdata).addr();
    let len = (&raw const __sidata).addr() + data_len - start.addr();
    (0..len / size_of::<u32>()).fold(0, |id: u32, at| {
        // SAFETY: cortex-m-rt puts these three sections into the flash in this order, and aligns them.
        let word = unsafe { start.wrapping_add(at).read_volatile() };
        (id.rotate_left(5) ^ word).wrapping_mul(0x9e37_79b1)
    })
}
