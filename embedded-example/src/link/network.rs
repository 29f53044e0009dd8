//! [`Network`]: the transport interface of a service.

use core::future::Future;

use super::frame::{Frame, Kind, MAX_PAYLOAD};
use super::port::Link;

/// Carries messages between nodes. Messages may be lost, delayed or duplicated.
///
/// [`Link`] does so over UARTs. Implement this for other media, such as a shared pair or UDP.
#[doc(alias = "transport")]
pub trait Network {
    /// Sends a message to a node. If too many messages are queued, drop the oldest. This must not block.
    fn send(&self, to: u8, kind: Kind, payload: heapless::Vec<u8, MAX_PAYLOAD>);

    /// Waits for the next message, and returns the node ID of its sender and its payload. The future must be
    /// cancel-safe: dropping it loses no message.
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

/// Returns the payload that `encode` writes, or an empty payload if it does not fit.
pub(crate) fn payload<E>(
    encode: impl FnOnce(&mut &mut [u8]) -> Result<usize, E>,
) -> heapless::Vec<u8, MAX_PAYLOAD> {
    let mut buffer = [0; MAX_PAYLOAD];
    let len = encode(&mut buffer.as_mut_slice()).unwrap_or(0);
    heapless::Vec::from_slice(buffer.get(..len).unwrap_or_default()).unwrap_or_default()
}
