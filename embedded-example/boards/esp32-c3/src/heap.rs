//! [`Heap`], the memory of the allocator.

use core::mem::MaybeUninit;

use esp_alloc::{HEAP, HeapRegion, MemoryCapability};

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
