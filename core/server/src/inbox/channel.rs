//! An unbounded channel whose receiver can either block its thread, or wait in a future.

use std::fmt;
use std::sync::Arc;
use std::sync::mpsc::{self, SendError};
use std::time::Duration;

use tokio::sync::Notify;

pub(crate) fn channel<T>() -> (Sender<T>, Receiver<T>) {
    let ((sender, receiver), has_items) = (mpsc::channel(), Arc::new(Notify::new()));
    let sender = Sender {
        items: sender,
        has_items: has_items.clone(),
    };
    let items = receiver;
    (sender, Receiver { items, has_items })
}

pub(crate) struct Sender<T> {
    items: mpsc::Sender<T>,
    has_items: Arc<Notify>,
}

impl<T> Sender<T> {
    /// Queues an item. Fails if the receiver was dropped.
    pub(crate) fn send(&self, item: T) -> Result<(), SendError<T>> {
        self.items.send(item)?;
        self.has_items.notify_one();
        Ok(())
    }
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        let (items, has_items) = (self.items.clone(), self.has_items.clone());
        Self { items, has_items }
    }
}

impl<T> fmt::Debug for Sender<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sender").finish_non_exhaustive()
    }
}

pub(crate) struct Receiver<T> {
    items: mpsc::Receiver<T>,
    has_items: Arc<Notify>,
}

impl<T> Receiver<T> {
    pub(crate) fn try_recv(&self) -> Option<T> {
        self.items.try_recv().ok()
    }

    /// Blocks until an item arrives, for at most this time.
    pub(crate) fn recv_timeout(&self, time: Duration) -> Option<T> {
        self.items.recv_timeout(time).ok()
    }

    /// Waits for an item. Cancelling the future loses no item.
    pub(crate) async fn recv(&self) -> T {
        loop {
            match self.try_recv() {
                Some(item) => return item,
                None => self.has_items.notified().await,
            }
        }
    }
}
