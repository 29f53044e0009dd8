//! Gives up a control transfer that the host has abandoned, as macOS does when a terminal closes.
//!
//! embassy-rp 0.10 waits for that transfer forever, and then ignores even a bus reset. Delete this module once the boards
//! use a release with the fix, <https://github.com/embassy-rs/embassy/pull/6694>.

use embassy_time::{Duration, TimeoutError, with_timeout};
use embassy_usb::driver::{
    ControlPipe, Driver, EndpointAddress, EndpointAllocError, EndpointError, EndpointType,
};

/// A host completes a stage within a few milliseconds, and waits seconds for the response to its next request.
const TIMEOUT: Duration = Duration::from_millis(100);

/// A driver, or its control pipe, with a timeout for each stage of a control transfer.
///
/// After a timeout, it rejects the request, which disarms endpoint 0. The RP2040 keeps an armed packet even over a bus
/// reset, and the host would take that packet for the response to its next request.
pub(crate) struct StageTimeout<T>(pub(crate) T);

impl<'a, D: Driver<'a>> Driver<'a> for StageTimeout<D> {
    type EndpointOut = D::EndpointOut;
    type EndpointIn = D::EndpointIn;
    type ControlPipe = StageTimeout<D::ControlPipe>;
    type Bus = D::Bus;

    fn alloc_endpoint_out(
        &mut self,
        kind: EndpointType,
        address: Option<EndpointAddress>,
        size: u16,
        interval_ms: u8,
    ) -> Result<D::EndpointOut, EndpointAllocError> {
        self.0.alloc_endpoint_out(kind, address, size, interval_ms)
    }

    fn alloc_endpoint_in(
        &mut self,
        kind: EndpointType,
        address: Option<EndpointAddress>,
        size: u16,
        interval_ms: u8,
    ) -> Result<D::EndpointIn, EndpointAllocError> {
        self.0.alloc_endpoint_in(kind, address, size, interval_ms)
    }

    fn start(self, size: u16) -> (D::Bus, Self::ControlPipe) {
        let (bus, pipe) = self.0.start(size);
        (bus, StageTimeout(pipe))
    }
}

impl<P: ControlPipe> ControlPipe for StageTimeout<P> {
    fn max_packet_size(&self) -> usize {
        self.0.max_packet_size()
    }

    fn setup(&mut self) -> impl Future<Output = [u8; 8]> {
        self.0.setup()
    }

    async fn data_out(
        &mut self,
        bytes: &mut [u8],
        first: bool,
        last: bool,
    ) -> Result<usize, EndpointError> {
        let stage = with_timeout(TIMEOUT, self.0.data_out(bytes, first, last));
        match stage.await {
            Ok(result) => result,
            Err(TimeoutError) => {
                self.0.reject().await;
                Err(EndpointError::Disabled)
            }
        }
    }

    async fn data_in(&mut self, data: &[u8], first: bool, last: bool) -> Result<(), EndpointError> {
        let stage = with_timeout(TIMEOUT, self.0.data_in(data, first, last));
        match stage.await {
            Ok(result) => result,
            Err(TimeoutError) => {
                self.0.reject().await;
                Err(EndpointError::Disabled)
            }
        }
    }

    async fn accept(&mut self) {
        if with_timeout(TIMEOUT, self.0.accept()).await.is_err() {
            self.0.reject().await;
        }
    }

    fn reject(&mut self) -> impl Future<Output = ()> {
        self.0.reject()
    }

    async fn accept_set_address(&mut self, address: u8) {
        let stage = with_timeout(TIMEOUT, self.0.accept_set_address(address));
        if stage.await.is_err() {
            self.0.reject().await;
        }
    }
}
