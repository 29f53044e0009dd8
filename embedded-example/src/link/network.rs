//! [`Network`]: the way from one node to the others.

use core::future::Future;

use super::frame::{Frame, Kind, MAX_PAYLOAD};
use super::port::Link;

/// Carries messages between nodes. They can get lost, be late, or come twice.
///
/// [`Link`] does so over UARTs. Implement this for other wires, such as a shared pair or UDP.
pub trait Network {
    /// Sends a message to a node. If too many are waiting, drop the oldest. This must not block.
    fn send(&self, to: u8, kind: Kind, payload: heapless::Vec<u8, MAX_PAYLOAD>);

    /// Waits for the next message; returns the number of its sender, and its payload. No message may get lost when the
    /// future is dropped.
    fn receive(&self) -> impl Future<Output = (u8, heapless::Vec<u8, MAX_PAYLOAD>)>;
}

impl<const PORTS: usize> Network for Link<PORTS> {
    fn send(&self, to: u8, kind: Kind, payload: heapless::Vec<u8, MAX_PAYLOAD>) {
        Self::send(self, to, kind, payload);
    }

    async fn receive(&self) -> (u8, heapless::Vec<u8, MAX_PAYLOAD>) {
        let Frame { from, payload, .. } = Self::receive(self).await;
        (from, payload)
    }
}

/// Returns the payload that `encode` writes, or an empty one if there is not enough room.
pub(crate) fn payload<E>(
    encode: impl FnOnce(&mut &mut [u8]) -> Result<usize, E>,
) -> heapless::Vec<u8, MAX_PAYLOAD> {
    let mut buffer = [0; MAX_PAYLOAD];
    let len = encode(&mut buffer.as_mut_slice()).unwrap_or(0);
    heapless::Vec::from_slice(buffer.get(..len).unwrap_or_default()).unwrap_or_default()
}
