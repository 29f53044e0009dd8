//! [`Control`]: the console's requests for the hardware. Unlike calls, they also work while a node has no open store.

use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex;
use embassy_sync::mutex::Mutex;
use embassy_sync::signal::Signal;

use crate::store::StoreError;

pub(super) struct Control {
    /// Stops the node, and erases its store.
    pub(super) erase: Rpc<Result<(), StoreError>>,
    /// Measures the free stack, which takes too long to do it in each turn.
    pub(super) stack_free: Rpc<usize>,
}

impl Control {
    pub(super) const fn new() -> Self {
        Self {
            erase: Rpc::new(),
            stack_free: Rpc::new(),
        }
    }
}

/// A request without arguments, and its response.
pub(super) struct Rpc<T> {
    /// A board can have several consoles, and a signal wakes only one waiter.
    turn: Mutex<CriticalSectionRawMutex, ()>,
    request: Signal<CriticalSectionRawMutex, ()>,
    response: Signal<CriticalSectionRawMutex, T>,
}

impl<T> Rpc<T> {
    const fn new() -> Self {
        Self {
            turn: Mutex::new(()),
            request: Signal::new(),
            response: Signal::new(),
        }
    }

    pub(super) async fn call(&self) -> T {
        let _turn = self.turn.lock().await;
        self.response.reset();
        self.request.signal(());
        self.response.wait().await
    }

    pub(super) fn requested(&self) -> impl Future<Output = ()> {
        self.request.wait()
    }

    pub(super) fn respond(&self, response: T) {
        self.response.signal(response);
    }
}
