//! The global allocator, and [`Heap`], its memory.

use core::alloc::{GlobalAlloc, Layout};
use core::hint::black_box;
use core::mem::MaybeUninit;
use core::ops::Range;

use embedded_alloc::LlffHeap;

use crate::heap::HEAP_LEN;

#[global_allocator]
static ALLOCATOR: Allocator = Allocator {
    main: LlffHeap::empty(),
    spare: LlffHeap::empty(),
};

struct Allocator {
    main: LlffHeap,
    /// Takes what does not fit into `main`.
    spare: LlffHeap,
}

// SAFETY: it delegates to one of the heaps, and frees each block to the heap from which it came.
unsafe impl GlobalAlloc for Allocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller upholds the same contract.
        match unsafe { self.main.alloc(layout) } {
            // SAFETY: as above.
            block if block.is_null() => unsafe { self.spare.alloc(layout) },
            block => block,
        }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        let heap = match spare_memory().contains(&block.addr()) {
            true => &self.spare,
            false => &self.main,
        };
        // SAFETY: the caller upholds the same contract.
        unsafe { heap.dealloc(block, layout) };
    }
}

/// Returns the addresses that `stack.x` has left free for the spare heap. There are none if `memory.x` places the stack itself.
fn spare_memory() -> Range<usize> {
    unsafe extern "C" {
        static _stack_start: u8;
        static _spare_heap_start: u8;
        static _spare_heap_end: u8;
    }
    let symbols = [
        &raw const _stack_start,
        &raw const _spare_heap_start,
        &raw const _spare_heap_end,
    ];
    // The compiler may assume that different statics have different addresses, which these symbols need not have.
    let [stack_start, start, end] = black_box(symbols).map(<*const u8>::addr);
    start..if stack_start == start { end } else { start }
}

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
        unsafe {
            ALLOCATOR
                .main
                .init(self.0.expose_provenance(), self.0.len());
        }
        let spare = spare_memory();
        if !spare.is_empty() {
            // SAFETY: neither the stack nor a static is there.
            unsafe { ALLOCATOR.spare.init(spare.start, spare.len()) };
        }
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

/// Returns the number of free bytes in the heap, without the spare heap.
pub fn heap_free() -> usize {
    ALLOCATOR.main.free()
}

/// Returns the number of free bytes in the spare heap, which takes what does not fit into the heap.
pub fn spare_heap_free() -> usize {
    ALLOCATOR.spare.free()
}
