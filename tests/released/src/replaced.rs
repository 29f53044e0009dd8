//! Describes the flash images of three boards with a cluster ID, of which board 3 is a replacement.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::task::Poll;

use anyhow::Result;
use embassy_futures::join::join_array;
use raftbare_embedded::link::{Kind, MAX_PAYLOAD, Network};
use raftbare_embedded::service::{Config, Service};
use raftbare_embedded::store::Store;

use crate::applications::{Bare, Flash, simulate};
use crate::boards::LAYOUT;
use crate::service::Numbers;

type Payload = heapless::Vec<u8, MAX_PAYLOAD>;

/// The first byte of an announcement.
pub const ANNOUNCEMENT: u8 = 0x48;

/// A network that loses nothing between the boards that are plugged in.
#[derive(Debug, Default)]
pub struct Bus {
    inboxes: RefCell<[VecDeque<(u8, Payload)>; 16]>,
    unplugged: Option<u8>,
    /// All messages sent so far.
    pub sent: RefCell<Vec<Payload>>,
}

impl Bus {
    /// Returns a network in which this board is unplugged.
    #[must_use]
    pub fn without(id: u8) -> Self {
        Self {
            unplugged: Some(id),
            ..Self::default()
        }
    }

    pub(crate) fn deliver(&self, from: u8, to: u8, payload: Payload) {
        if self.unplugged.is_none_or(|id| id != from && id != to) {
            self.inboxes.borrow_mut()[usize::from(to)].push_back((from, payload));
        }
    }
}

struct Port<'a> {
    id: u8,
    bus: &'a Bus,
}

impl Network for Port<'_> {
    fn send(&self, to: u8, _kind: Kind, payload: Payload) {
        self.bus.sent.borrow_mut().push(payload.clone());
        self.bus.deliver(self.id, to, payload);
    }

    async fn receive(&self) -> (u8, Payload) {
        let next = || self.bus.inboxes.borrow_mut()[usize::from(self.id)].pop_front();
        poll_fn(|_| next().map_or(Poll::Pending, Poll::Ready)).await
    }
}

/// Runs three boards on these images until `work` has ended, and then cuts their power.
pub fn run<T>(
    images: &mut [Vec<u8>; 3],
    bus: &Bus,
    work: impl AsyncFnOnce(&[Service<Numbers>; 3]) -> Result<T>,
) -> Result<T> {
    let flashes = images.clone().map(Flash::holding);
    let result = run_on(&flashes, bus, work);
    *images = flashes.map(|flash| flash.bytes());
    result
}

/// Like [`run`], on flashes that `work` can damage.
pub(crate) fn run_on<T>(
    flashes: &[Flash; 3],
    bus: &Bus,
    work: impl AsyncFnOnce(&[Service<Numbers>; 3]) -> Result<T>,
) -> Result<T> {
    let services = [const { Service::new() }; 3];
    let run_board = async |id: u8| {
        let index = usize::from(id) - 1;
        let config = Config::new(id, id.into()).first_nodes(&[1, 2, 3]);
        let store = Store::new(flashes[index].clone(), LAYOUT);
        services[index]
            .run_on(config, &Port { id, bus }, store, Bare)
            .await;
    };
    let boards = join_array([run_board(1), run_board(2), run_board(3)]);
    let result = simulate(boards, work(&services));
    bus.inboxes.take();
    result
}

/// Describes the state of each board. Then board 2 loses its store, so that a write needs the vote of the replacement.
pub fn describe(mut images: [Vec<u8>; 3]) -> Result<String> {
    let mut text = String::new();
    run(&mut images, &Bus::default(), async |services| {
        for service in services {
            text += &service.read(|state| format!("{state:?}\n")).await?;
        }
        Ok(())
    })?;
    images[1].fill(0xff);
    let sum = run(&mut images, &Bus::default(), async |services| {
        Ok(services[2].write(1).await?)
    })?;
    Ok(text + &format!("after a write without board 2: {sum}\n"))
}
