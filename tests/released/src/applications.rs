//! Describes a flash image of an application on a board.

use std::future::pending;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use anyhow::{Result, bail};
use embassy_futures::select::{Either, select};
use embassy_time::{Duration, MockDriver};
use raftbare_embedded::link::{Kind, MAX_PAYLOAD, Network};
use raftbare_embedded::node::Board;
use raftbare_embedded::service::{Config, Service};
use raftbare_embedded::store::Store;

use crate::boards::{LAYOUT, nor::Nor};
use crate::service::Numbers;

/// A flash with 4-byte words, as on an nRF52840.
pub(crate) type Flash = Nor<4, 4096>;

/// The network of a board that has no peers.
pub(crate) struct Nobody;

impl Network for Nobody {
    fn send(&self, _to: u8, _kind: Kind, _payload: heapless::Vec<u8, MAX_PAYLOAD>) {}

    async fn receive(&self) -> (u8, heapless::Vec<u8, MAX_PAYLOAD>) {
        pending().await
    }
}

pub(crate) struct Bare;

impl Board for Bare {}

/// Runs a board's node on this flash image, in simulated time, until `work` completes. Returns the result of `work`
/// and the final image.
pub fn run<T>(
    image: Vec<u8>,
    work: impl AsyncFnOnce(&Service<Numbers>) -> Result<T>,
) -> Result<(T, Vec<u8>)> {
    let flash = Flash::holding(image);
    let service = Service::new();
    let store = Store::new(flash.clone(), LAYOUT);
    let node = service.run_on(Config::new(1, 7).first_nodes(&[1]), &Nobody, store, Bare);
    let result = simulate(node, work(&service))?;
    Ok((result, flash.bytes()))
}

/// Polls both futures every 10 ms of simulated time, until `work` has ended. All threads share that clock.
pub(crate) fn simulate<T>(nodes: impl Future, work: impl Future<Output = Result<T>>) -> Result<T> {
    let mut both = pin!(select(nodes, work));
    for _ in 0..60_000 {
        if let Poll::Ready(Either::Second(result)) =
            both.as_mut().poll(&mut Context::from_waker(Waker::noop()))
        {
            return result;
        }
        MockDriver::get().advance(Duration::from_millis(10));
    }
    bail!("the node does not answer")
}

/// Returns an empty flash.
#[must_use]
pub fn erased() -> Vec<u8> {
    Flash::erased(LAYOUT.sectors()).bytes()
}

/// Describes the state in this flash image, and checks that the node makes progress.
pub fn describe(mut image: Vec<u8>) -> Result<String> {
    let mut text = String::new();
    for what in ["stored", "after another write, and a restart"] {
        let (state, next) = run(image, async |service| {
            let state = service.read(|it| format!("{it:?}")).await?;
            service.write(1).await?;
            Ok(state)
        })?;
        text += &format!("{what}\n  {state}\n");
        image = next;
    }
    Ok(text)
}
