//! The global allocator, and [`Heap`], its memory.

use core::mem::MaybeUninit;

use embedded_alloc::LlffHeap;

use crate::heap::HEAP_LEN;

#[global_allocator]
static ALLOCATOR: LlffHeap = LlffHeap::empty();

/// The memory for the heap: [`HEAP_LEN`] bytes by default, or the size given to [`heap!`](crate::heap!).
pub struct Heap(*mut [MaybeUninit<u8>]);

impl Heap {
    /// # Safety
    ///
    /// `memory` must be a static that nothing but a `Heap` uses.
    #[doc(hidden)]
    pub const unsafe fn new(memory: *mut [MaybeUninit<u8>]) -> Self {
        Self(memory)
    }

    /// Gives the memory to the allocator. Panics if the allocator already has memory.
    pub(crate) fn install(self) {
        // SAFETY: only a `Heap` uses this memory, and a second call panics.
        unsafe { ALLOCATOR.init(self.0.expose_provenance(), self.0.len()) };
    }
}

impl Default for Heap {
    fn default() -> Self {
        // The linker drops this from a program that never calls this function.
        static mut MEMORY: [MaybeUninit<u8>; HEAP_LEN] =
            [const { MaybeUninit::uninit() }; HEAP_LEN];
        Self(&raw mut MEMORY)
    }
}

/// Reserves a [`Heap`] of this many bytes. The program fails to link if that leaves less than 32 KiB for the stack.
#[macro_export]
macro_rules! heap {
    ($len:expr) => {{
        // `stack.x` looks for this name.
        #[unsafe(export_name = "board_custom_heap")]
        static mut MEMORY: [::core::mem::MaybeUninit<u8>; $len] =
            [const { ::core::mem::MaybeUninit::uninit() }; $len];
        // SAFETY: no other code can name this static.
        unsafe { $crate::Heap::new(&raw mut MEMORY) }
    }};
}

/// Returns the number of free bytes in the heap.
pub fn heap_free() -> usize {
    ALLOCATOR.free()
}
