//! [`Heap`], the memory of the allocator, and the spare heap.

use core::mem::MaybeUninit;

use esp_alloc::{HEAP, HeapRegion, MemoryCapability};

use crate::stack;

/// The default size of the heap in bytes.
const HEAP_LEN: usize = 48 * 1024;

/// The memory for the heap: 48 KiB by default, or the size given to [`heap!`](crate::heap!).
pub struct Heap(*mut [MaybeUninit<u8>]);

impl Heap {
    /// # Safety
    ///
    /// `memory` must be a static that nothing but a `Heap` uses.
    #[doc(hidden)]
    pub const unsafe fn new(memory: *mut [MaybeUninit<u8>]) -> Self {
        Self(memory)
    }

    /// # Safety
    ///
    /// Call this only once for the same memory.
    pub(crate) unsafe fn install(self) {
        let capabilities = MemoryCapability::Internal.into();
        // SAFETY: only this `Heap` uses the memory.
        unsafe { HEAP.add_region(HeapRegion::new(self.0.cast(), self.0.len(), capabilities)) };
    }
}

impl Default for Heap {
    fn default() -> Self {
        // The linker drops this from a program that never calls this function.
        crate::heap!(HEAP_LEN)
    }
}

/// Reserves a [`Heap`] of this many bytes. Leave at least 32 KiB for the stack: the linker insists only on 8 KiB.
#[macro_export]
macro_rules! heap {
    ($len:expr) => {{
        static mut MEMORY: [::core::mem::MaybeUninit<u8>; $len] =
            [const { ::core::mem::MaybeUninit::uninit() }; $len];
        // SAFETY: no other code can name this static.
        unsafe { $crate::Heap::new(&raw mut MEMORY) }
    }};
}

/// Makes the memory that the stack can spare the allocator's last region. Returns the index of that region.
///
/// The allocator has only three regions, and the application's come first. So this waits until a service starts.
///
/// # Safety
///
/// Call this only once.
pub(crate) unsafe fn add_spare() -> Option<usize> {
    let index = HEAP.stats().region_stats.iter().position(Option::is_none)?;
    let spare = Some(stack::spare()).filter(|spare| !spare.is_empty())?;
    let start = core::ptr::with_exposed_provenance_mut(spare.start);
    // SAFETY: the stack ends above this memory.
    unsafe { Heap::new(core::ptr::slice_from_raw_parts_mut(start, spare.len())).install() };
    Some(index)
}

/// Returns the number of free bytes in a region of the allocator.
pub(crate) fn free_in(region: Option<usize>) -> usize {
    let free = |index: usize| Some(HEAP.stats().region_stats.get(index)?.as_ref()?.free);
    region.and_then(free).unwrap_or(0)
}
