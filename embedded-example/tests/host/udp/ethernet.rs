//! An Ethernet in memory, which loses, delays, repeats and damages frames.

use std::cell::RefCell;
use std::rc::Rc;

use embassy_net_driver_channel::driver::{HardwareAddress, LinkState};
use embassy_net_driver_channel::{Device, Runner, State, new};
use embassy_time::Instant;

use crate::support::random::Random;

const MTU: usize = 1514;

/// The driver of a board.
pub(crate) type Port = Device<'static, MTU>;

struct Plug {
    id: u8,
    runner: Runner<'static, MTU>,
    is_cut: bool,
}

/// A frame under way.
struct Flying {
    at_ms: u64,
    to: u8,
    bytes: Vec<u8>,
}

/// Each frame reaches all other boards.
#[derive(Clone, Default)]
pub(crate) struct Ethernet(Rc<RefCell<Wires>>);

#[derive(Default)]
struct Wires {
    plugs: Vec<Plug>,
    flying: Vec<Flying>,
    /// One in this many frames is lost, as many are late, repeated, or damaged; 0 for none.
    one_in: usize,
    damaged: usize,
    /// Number of datagrams to all boards, by the node that they are for.
    broadcasts: [usize; 16],
}

impl Ethernet {
    /// Plugs in a board that has just started.
    pub(crate) fn plug_in(&self, id: u8) -> Port {
        let address = HardwareAddress::Ethernet([2, 0, 0, 0, 0, id]);
        let (runner, port) = new(Box::leak(Box::new(State::<MTU, 8, 8>::new())), address);
        runner.state_runner().set_link_state(LinkState::Up);
        let plugs = &mut self.0.borrow_mut().plugs;
        plugs.retain(|plug| plug.id != id);
        let is_cut = false;
        plugs.push(Plug { id, runner, is_cut });
        port
    }

    pub(crate) fn set_cut(&self, id: u8, is_cut: bool) {
        let plugs = &mut self.0.borrow_mut().plugs;
        let plug = plugs.iter_mut().find(|plug| plug.id == id);
        plug.expect("the board is plugged in").is_cut = is_cut;
    }

    pub(crate) fn set_faults(&self, one_in: usize) {
        self.0.borrow_mut().one_in = one_in;
    }

    /// Number of frames that have arrived with a wrong bit.
    pub(crate) fn damaged(&self) -> usize {
        self.0.borrow().damaged
    }

    /// Number of datagrams for a node that went to all boards.
    pub(crate) fn broadcasts(&self, id: usize) -> usize {
        self.0.borrow().broadcasts[id]
    }

    /// Carries the frames that are due.
    pub(crate) fn carry(&self, random: &mut Random) {
        let wires = &mut *self.0.borrow_mut();
        wires.collect(random);
        let now_ms = Instant::now().as_millis();
        for frame in wires.flying.extract_if(.., |frame| frame.at_ms <= now_ms) {
            let plugs = wires.plugs.iter_mut();
            let mut plugs = plugs.filter(|plug| plug.id == frame.to && !plug.is_cut);
            if let Some(plug) = plugs.next()
                && let Some(buffer) = plug.runner.try_rx_buf()
            {
                buffer[..frame.bytes.len()].copy_from_slice(&frame.bytes);
                plug.runner.rx_done(frame.bytes.len());
            }
        }
    }

    /// Whether a fault happens to a frame.
    fn is_hit(one_in: usize, random: &mut Random) -> bool {
        one_in > 0 && random.one_in(one_in)
    }
}

impl Wires {
    fn collect(&mut self, random: &mut Random) {
        let now_ms = Instant::now().as_millis();
        let ids: Vec<u8> = self.plugs.iter().map(|plug| plug.id).collect();
        for plug in &mut self.plugs {
            while let Some(bytes) = plug.runner.try_tx_buf() {
                let bytes = bytes.to_vec();
                plug.runner.tx_done();
                if is_datagram(&bytes) && bytes[..6] == [0xff; 6] {
                    self.broadcasts[usize::from(bytes[DATA])] += 1;
                }
                for &to in ids.iter().filter(|&&to| to != plug.id && !plug.is_cut) {
                    let mut is_hit = || Ethernet::is_hit(self.one_in, random);
                    let (is_lost, is_late, is_repeated) = (is_hit(), is_hit(), is_hit());
                    let mut bytes = bytes.clone();
                    if is_hit() && damage(&mut bytes, random) {
                        self.damaged += 1;
                    }
                    let late_ms = if is_late { random.below(300) as u64 } else { 0 };
                    for copy in 0..u64::from(!is_lost) + u64::from(is_repeated) {
                        self.flying.push(Flying {
                            at_ms: now_ms + late_ms + 20 * copy,
                            to,
                            bytes: bytes.clone(),
                        });
                    }
                }
            }
        }
    }
}

/// Where the data of a UDP datagram begins: after the headers of Ethernet, IP and UDP.
const DATA: usize = 14 + 20 + 8;

fn is_datagram(frame: &[u8]) -> bool {
    frame.len() > DATA && frame[12..14] == [8, 0] && frame[14 + 9] == 17
}

/// Changes a bit in the data of a UDP datagram, and removes the checksum of UDP, which is optional. Returns whether it
/// was one: other frames are protected by Ethernet.
fn damage(frame: &mut [u8], random: &mut Random) -> bool {
    if !is_datagram(frame) {
        return false;
    }
    frame[DATA - 2..DATA].fill(0);
    let at = DATA + random.below(frame.len() - DATA);
    frame[at] ^= 1 << random.below(8);
    true
}
