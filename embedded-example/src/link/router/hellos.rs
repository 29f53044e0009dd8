//! The router's part in the diagnosis of the wiring: it sends and forwards hellos, and shows each frame to the monitor of
//! its port.

use super::{HOPS, Router};
use crate::link::MAX_ADDRESS;
use crate::link::frame::Frame;
use crate::link::hello::{Hello, LastHello, NOT_KNOWN_YET};
use crate::link::monitor::{History, PATIENCE};
use crate::link::wiring::{MAX_LINKS, Wiring};

impl<const PORTS: usize> Router<PORTS> {
    /// A bus is always the only port of its board.
    const MAY_BE_BUS: bool = PORTS == 1;

    /// Queues a hello at each port.
    // Not inlined, so that the frame is on the stack only during this call.
    #[inline(never)]
    pub(in crate::link) fn send_hellos(&mut self) {
        self.hellos.number = self.hellos.number.wrapping_add(1);
        for port in 0..PORTS {
            let hello = Hello {
                nonce: self.hellos.nonce,
                label: self.hellos.label,
                hears: self.monitors[port].heard(),
            };
            let frame = hello.frame(self.own, self.hellos.number, HOPS);
            self.enqueue(&frame, Some(port), None);
        }
    }

    /// Updates the [`wiring`](Self::wiring). Call this once for each hello interval.
    pub(in crate::link) fn tick(&mut self) {
        for (monitor, receiver) in self.monitors.iter_mut().zip(&self.receivers) {
            monitor.tick(receiver.damaged(), Self::MAY_BE_BUS);
        }
        for peer in &mut self.peers {
            peer.hello.ticks_left = peer.hello.ticks_left.saturating_sub(1);
        }
        self.duplicate.advance();
    }

    pub(in crate::link) fn wiring(&self) -> Wiring {
        let states = self.monitors.iter().map(|monitor| monitor.state);
        Wiring {
            links: states.take(MAX_LINKS).collect(),
            // A single hello can be this board's own, from before a reset.
            has_duplicate_id: self.duplicate.is_repeated(),
        }
    }

    pub(in crate::link) fn set_label(&mut self, label: u16) {
        if core::mem::replace(&mut self.hellos.label, label) != label {
            self.send_hellos();
        }
    }

    pub(in crate::link) fn label_of(&self, address: u8) -> Option<u16> {
        let hello = self.peers.get(usize::from(address))?.hello;
        (hello.ticks_left > 0).then_some(hello.label)
    }

    /// Records a valid frame, and forwards it if it is a new hello.
    pub(super) fn observe(&mut self, port: usize, frame: &mut Frame) {
        let hello = Hello::of(frame);
        let is_direct = frame.hops_left == HOPS;
        let has_own_address = frame.from == self.own;
        let is_duplicate =
            has_own_address && hello.is_some_and(|hello| hello.nonce != self.hellos.nonce);
        let monitor = &mut self.monitors[port];
        if is_direct && has_own_address && !is_duplicate {
            // Only a hello shows which board has sent it.
            if hello.is_some() {
                monitor.echo.record();
            }
            return;
        }
        monitor.on_valid_frame();
        if is_direct {
            monitor.neighbour = Some(frame.from);
        }
        let Some(hello) = hello else {
            return;
        };
        if is_direct {
            match hello.hears {
                Some(NOT_KNOWN_YET) => {}
                Some(id) if id == self.own || Self::MAY_BE_BUS => monitor.unheard = History::NEVER,
                _ => monitor.unheard.record(),
            }
        }
        if is_duplicate {
            self.duplicate.record();
        }
        if !has_own_address && frame.from <= MAX_ADDRESS {
            self.forward_hello(port, frame, hello.label);
        }
    }

    /// Floods a hello, so that two boards with one address find each other at any distance.
    fn forward_hello(&mut self, port: usize, frame: &mut Frame, label: u16) {
        let last = &mut self.peers[usize::from(frame.from)].hello;
        let is_new = last.number != frame.number;
        *last = LastHello {
            number: frame.number,
            label,
            ticks_left: PATIENCE,
        };
        if is_new && frame.hops_left > 0 {
            frame.hops_left -= 1;
            self.enqueue(frame, None, Some(port));
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use embassy_time::Instant;

    use super::*;
    use crate::link::LinkState;
    use crate::link::frame::MAX_WIRE;

    /// Three hellos of node 2: after its boot, while it hears nobody, and when it hears node 1.
    const RELEASED: &[u8] = include_bytes!("../../../../tests/released/0.1.6/link/hellos.bin");
    const NONCE: u16 = 0x1234;
    const LABEL: u16 = 0x5678;

    fn sent(router: &mut Router<2>) -> Vec<u8> {
        let mut bytes = Vec::new();
        let mut wire = [0; MAX_WIRE];
        while let Some(frame) = router.next(0) {
            let len = frame.encode(&mut wire);
            bytes.extend(&wire[..len]);
        }
        bytes
    }

    fn receive(router: &mut Router<2>, bytes: &[u8]) {
        for &byte in bytes {
            assert!(router.receive(0, byte, Instant::MIN).is_none());
        }
        router.tick();
    }

    #[test]
    fn the_released_hellos_are_sent() {
        let mut neighbour = Router::new(1, 0);
        let mut router = Router::new(2, NONCE);
        router.set_label(LABEL);
        let mut bytes = sent(&mut router);
        neighbour.send_hellos();
        for input in [Vec::new(), sent(&mut neighbour)] {
            receive(&mut router, &input);
            router.send_hellos();
            bytes.extend(sent(&mut router));
        }
        assert_eq!(bytes, RELEASED);
    }

    #[test]
    fn the_released_hellos_are_understood() {
        let listen = |id, nonce| {
            let mut router = Router::new(id, nonce);
            (0..=PATIENCE).for_each(|_| receive(&mut router, RELEASED));
            router
        };
        assert_eq!(listen(1, 0).label_of(2), Some(LABEL));
        assert_eq!(listen(1, 0).wiring().links[0], LinkState::Up(Some(2)));
        assert_eq!(listen(3, 0).wiring().links[0], LinkState::OneWay(2));
        assert_eq!(listen(2, NONCE).wiring().links[0], LinkState::Loopback);
        assert!(listen(2, 0).wiring().has_duplicate_id);
    }
}
