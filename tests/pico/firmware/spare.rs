//! A check of the allocator that a board crate installs. It must run before anything else uses the heap.

use alloc::vec;
use alloc::vec::Vec;
use core::hint::black_box;

use raftbare_embedded::Board;

const BLOCK: usize = 1024;

/// Panics unless a block that does not fit into the heap comes from the spare heap, and each block returns to its own heap.
pub fn check(board: &impl Board) {
    let free = || (board.spare_heap_free(), board.heap_free());
    let at_start = free();
    let mut blocks: Vec<Vec<u8>> = Vec::with_capacity(at_start.1 / BLOCK + 1);
    let mut before_last = free();
    while board.spare_heap_free() == at_start.0 {
        before_last = free();
        blocks.push(black_box(vec![blocks.len() as u8; BLOCK]));
    }
    assert!(before_last.1 < 2 * BLOCK, "the heap is used first");
    assert_eq!(free(), (at_start.0 - BLOCK, before_last.1));
    for (number, block) in blocks.iter().enumerate() {
        assert!(block.iter().all(|&byte| byte == number as u8));
    }
    blocks.pop();
    assert_eq!(free(), before_last);
    drop(blocks);
    assert_eq!(free(), at_start);
}
