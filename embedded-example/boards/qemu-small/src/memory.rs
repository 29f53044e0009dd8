//! The memory of the small chip, and that of the other nodes.

use core::alloc::{GlobalAlloc, Layout};
use core::arch::asm;
use core::fmt;
use core::mem::MaybeUninit;
use core::ptr;
use core::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

// Provides the critical section that the heap needs.
use cortex_m as _;
use embedded_alloc::LlffHeap;
use semihosting::println;

/// In the PSRAM of the machine, behind the flashes: the stack of the other nodes ends where their heap begins.
const OTHER_HEAP: usize = crate::flash::START + (2 << 20);
const OTHER_HEAP_LEN: usize = 12 << 20;
const SPARE_HEAP: usize = OTHER_HEAP + OTHER_HEAP_LEN;
const SPARE_HEAP_LEN: usize = 16 * 1024;

#[global_allocator]
static HEAP: Heaps = Heaps {
    own: LlffHeap::empty(),
    spare: LlffHeap::empty(),
    has_spare: AtomicBool::new(false),
    others: LlffHeap::empty(),
    is_elsewhere: AtomicBool::new(false),
    peak: AtomicUsize::new(0),
};

struct Heaps {
    /// The heap of the small chip.
    own: LlffHeap,
    /// As on the boards, this takes what does not fit into `own`.
    spare: LlffHeap,
    has_spare: AtomicBool,
    others: LlffHeap,
    /// Whether one of the other nodes is running.
    is_elsewhere: AtomicBool,
    /// The peak use of `own`, in bytes.
    peak: AtomicUsize,
}

// SAFETY: it delegates to one of the heaps, and frees each block to the heap from which it came.
unsafe impl GlobalAlloc for Heaps {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        if self.is_elsewhere.load(Ordering::Relaxed) {
            // SAFETY: the caller upholds the same contract.
            return unsafe { self.others.alloc(layout) };
        }
        // SAFETY: the caller upholds the same contract.
        let mut pointer = unsafe { self.own.alloc(layout) };
        if pointer.is_null() && self.has_spare.load(Ordering::Relaxed) {
            // SAFETY: the caller upholds the same contract.
            pointer = unsafe { self.spare.alloc(layout) };
        }
        self.peak.fetch_max(self.own.used(), Ordering::Relaxed);
        pointer
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        let heap = match pointer.addr() {
            SPARE_HEAP.. => &self.spare,
            OTHER_HEAP.. => &self.others,
            _ => &self.own,
        };
        // SAFETY: the caller upholds the same contract.
        unsafe { heap.dealloc(pointer, layout) };
    }
}

/// Initializes both heaps.
pub(crate) fn start<const LEN: usize>(heap: &'static mut [MaybeUninit<u8>; LEN]) {
    // SAFETY: nothing else uses this memory, and a second call panics.
    unsafe {
        HEAP.own.init(heap.as_mut_ptr().expose_provenance(), LEN);
        HEAP.others.init(OTHER_HEAP, OTHER_HEAP_LEN);
        HEAP.spare.init(SPARE_HEAP, SPARE_HEAP_LEN);
    }
}

/// Sets whether the small chip has a spare heap. At first, it has none.
pub fn set_spare_heap(has_spare: bool) {
    HEAP.has_spare.store(has_spare, Ordering::Relaxed);
}

/// Free bytes of the small chip's heap.
pub fn heap_free() -> usize {
    HEAP.own.free()
}

/// Free bytes of the small chip's spare heap.
pub fn spare_heap_free() -> usize {
    usize::from(HEAP.has_spare.load(Ordering::Relaxed)) * HEAP.spare.free()
}

/// Returns the peak use of the small chip's heap since the last call, in bytes.
pub fn take_heap_peak() -> usize {
    HEAP.peak.swap(HEAP.own.used(), Ordering::Relaxed)
}

/// Calls `act` for the other nodes, with their heap and on their stack.
pub fn elsewhere<T, F: FnOnce() -> T>(act: F) -> T {
    extern "C" fn call<T, F: FnOnce() -> T>(job: &mut (Option<F>, Option<T>)) {
        job.1 = job.0.take().map(|act| act());
    }
    let mut job = (Some(act), None);
    HEAP.is_elsewhere.store(true, Ordering::Relaxed);
    // SAFETY: nothing else uses the other stack, and R5 keeps the current stack pointer.
    unsafe {
        asm!(
            "mov r5, sp",
            "mov sp, {end}",
            "blx {call}",
            "mov sp, r5",
            end = in(reg) OTHER_HEAP,
            call = in(reg) call::<T, F> as extern "C" fn(&mut (Option<F>, Option<T>)),
            in("r0") &raw mut job,
            out("r5") _,
            clobber_abi("C"),
        );
    }
    HEAP.is_elsewhere.store(false, Ordering::Relaxed);
    job.1.expect("it was called")
}

/// The memory limits for the firmware of the small chip, in bytes.
#[derive(Debug)]
pub struct Limits {
    /// Static memory, without the heap.
    pub statics: usize,
    /// The peak use of the heap.
    pub heap: usize,
    /// The deepest stack.
    pub stack: usize,
}

// A derived `Debug` would take 1 kB of the flash that the firmware under test needs.
impl fmt::Display for Limits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            statics,
            heap,
            stack,
        } = self;
        write!(f, "statics {statics}, heap {heap}, stack {stack}")
    }
}

impl Limits {
    /// Prints how much memory the firmware has used so far, and how much the chip has left.
    ///
    /// # Panics
    ///
    /// If the firmware has exceeded these limits.
    pub fn check(&self) {
        unsafe extern "C" {
            static _ram_start: u32;
            static _stack_end: u32;
            static _stack_start: u32;
        }
        let [ram, end, start] = [
            &raw const _ram_start,
            &raw const _stack_end,
            &raw const _stack_start,
        ];
        let words = (start.addr() - end.addr()) / size_of::<u32>();
        let is_painted = |&at: &usize| {
            // SAFETY: the address is within the stack, which is readable memory.
            let word = unsafe { ptr::read_volatile(end.add(at)) };
            word == cortex_m_rt::STACK_PAINT_VALUE
        };
        let free = (0..words).take_while(is_painted).count() * size_of::<u32>();
        let heap_len = HEAP.own.free() + HEAP.own.used();
        let taken = Self {
            statics: end.addr() - ram.addr() - heap_len,
            heap: HEAP.peak.load(Ordering::Relaxed),
            stack: start.addr() - end.addr() - free,
        };
        println!(
            "{taken} of {} bytes, with a heap of {heap_len}; {free} are free",
            start.addr() - ram.addr()
        );
        let parts = [
            (taken.statics, self.statics),
            (taken.heap, self.heap),
            (taken.stack, self.stack),
        ];
        assert!(
            parts.iter().all(|(used, limit)| used <= limit),
            "more than {self}. A fix may raise these limits, as long as the firmware fits its chip"
        );
    }
}
