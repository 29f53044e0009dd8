//! [`Line`]: one direction of a link, on which packets wait for each other.

use std::collections::VecDeque;

pub(super) struct Line {
    bytes_per_second: u64,
    free_us: u64,
    /// Each packet with the time of its arrival.
    packets: VecDeque<(u64, Vec<u8>)>,
}

impl Line {
    /// 115,200 baud, with ten bits for a byte.
    pub(super) const SERIAL: u64 = 11_520;

    pub(super) fn new(bytes_per_second: u64) -> Self {
        Self {
            bytes_per_second,
            free_us: 0,
            packets: VecDeque::new(),
        }
    }

    pub(super) fn send(&mut self, bytes: Vec<u8>, now_ms: u64) {
        let takes_us = bytes.len() as u64 * 1_000_000 / self.bytes_per_second;
        self.free_us = self.free_us.max(now_ms * 1_000) + takes_us;
        self.packets.push_back((self.free_us, bytes));
    }

    pub(super) fn receive(&mut self, now_ms: u64) -> Option<Vec<u8>> {
        let has_arrived = self.packets.front()?.0 < now_ms * 1_000;
        has_arrived.then(|| self.packets.pop_front().expect("it is there").1)
    }
}
