//! [`View`]: this node's copy of the state, and [`Watcher`], which waits for the next view.

use alloc::vec::Vec;
use core::cell::RefCell;
use core::fmt;
use core::future::poll_fn;
use core::task::{Poll, Waker};

use embassy_sync::blocking_mutex::Mutex;
use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex;

/// The state as this node knows it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct View<M> {
    state: M,
    is_current: bool,
}

impl<M> View<M> {
    /// Returns the state if it is current: not older than [`STALE_MS`](super::STALE_MS), or than your
    /// [`max_staleness`](super::Config::max_staleness). Drive motors and other outputs only from this state.
    pub fn current(&self) -> Option<&M> {
        self.is_current.then_some(&self.state)
    }

    /// Returns whether the state is current.
    pub fn is_current(&self) -> bool {
        self.is_current
    }

    /// Returns the last state that this node knows: a stale read. It can be as old as the last contact with the
    /// cluster, or after a restart as [`read_stale`](super::Service::read_stale) says.
    #[doc(alias = "stale")]
    pub fn last_known(&self) -> &M {
        &self.state
    }
}

/// Publishes the newest view to the tasks that watch the state.
pub(super) struct Publisher<M>(Mutex<CriticalSectionRawMutex, RefCell<Published<M>>>);

struct Published<M> {
    /// `M::clone`, once a watcher exists. Without watchers, the state is never copied and need not be `Clone`.
    copy: Option<fn(&M) -> M>,
    view: Option<View<M>>,
    /// Counts the views, and wraps around.
    version: u32,
    /// The index of the last applied entry in `view`.
    index: u64,
    /// One waker for each [`Waiter`] at most, with its key. In a list of fixed size, the tasks would evict and wake each
    /// other forever.
    wakers: Vec<(u64, Waker)>,
    /// The key of the newest waiter.
    last_key: u64,
}

impl<M> Publisher<M> {
    pub(super) const fn new() -> Self {
        Self(Mutex::new(RefCell::new(Published {
            copy: None,
            view: None,
            version: 0,
            index: 0,
            wakers: Vec::new(),
            last_key: 0,
        })))
    }

    /// Returns whether a watcher was ever created.
    pub(super) fn is_watched(&self) -> bool {
        self.0.lock(|published| published.borrow().copy.is_some())
    }

    /// Publishes the state at this index, unless the view would not change.
    pub(super) fn publish(&self, state: &M, index: u64, is_current: bool) {
        let copy = self.0.lock(|published| {
            let published = published.borrow();
            let view = published.view.as_ref();
            let is_new =
                view.is_none_or(|view| view.is_current != is_current || published.index != index);
            published.copy.filter(|_| is_new)
        });
        let Some(copy) = copy else {
            return;
        };
        // Outside the lock, which disables interrupts.
        let state = copy(state);
        let old = self.0.lock(|published| {
            let mut published = published.borrow_mut();
            published.index = index;
            published.replace(View { state, is_current })
        });
        drop(old);
    }

    /// Marks the view as no longer current.
    pub(super) fn mark_stale(&self) {
        self.0.lock(|published| {
            let mut published = published.borrow_mut();
            if let Some(view) = published.view.take() {
                let is_current = false;
                published.replace(View { is_current, ..view });
            }
        });
    }
}

impl<M> Published<M> {
    /// Returns the previous view.
    fn replace(&mut self, view: View<M>) -> Option<View<M>> {
        self.version = self.version.wrapping_add(1);
        while let Some((_, waker)) = self.wakers.pop() {
            waker.wake();
        }
        self.view.replace(view)
    }

    fn forget(&mut self, waiter: u64) {
        self.wakers.retain(|(key, _)| *key != waiter);
    }
}

/// A call of [`Watcher::changed`]. It needs a key, because `Waker::will_wake` may not recognize a task.
struct Waiter<'a, M> {
    publisher: &'a Publisher<M>,
    key: u64,
}

impl<'a, M> Waiter<'a, M> {
    fn new(publisher: &'a Publisher<M>) -> Self {
        let key = publisher.0.lock(|published| {
            let mut published = published.borrow_mut();
            published.last_key += 1;
            published.last_key
        });
        Self { publisher, key }
    }
}

impl<M> Drop for Waiter<'_, M> {
    fn drop(&mut self) {
        self.publisher
            .0
            .lock(|published| published.borrow_mut().forget(self.key));
    }
}

/// Waits for new views of the state; see [`Service::watch`](super::Service::watch).
pub struct Watcher<'a, M> {
    publisher: &'a Publisher<M>,
    /// The version of the last view that this watcher has returned.
    seen: Option<u32>,
}

impl<'a, M: Clone> Watcher<'a, M> {
    pub(super) fn new(publisher: &'a Publisher<M>) -> Self {
        publisher
            .0
            .lock(|published| published.borrow_mut().copy = Some(M::clone));
        Self {
            publisher,
            seen: None,
        }
    }

    /// Lets [`changed`](Self::changed) return the newest view once more.
    pub(super) fn repeat(&mut self) {
        self.seen = None;
    }

    /// Waits for a view that this watcher has not returned yet. Views that are replaced in the meantime are skipped.
    pub async fn changed(&mut self) -> View<M> {
        let waiter = Waiter::new(self.publisher);
        poll_fn(|context| {
            self.publisher.0.lock(|published| {
                let mut published = published.borrow_mut();
                let view = published
                    .view
                    .as_ref()
                    .filter(|_| self.seen != Some(published.version));
                if let Some(view) = view.cloned() {
                    self.seen = Some(published.version);
                    return Poll::Ready(view);
                }
                published.forget(waiter.key);
                published.wakers.push((waiter.key, context.waker().clone()));
                Poll::Pending
            })
        })
        .await
    }
}

impl<M> fmt::Debug for Watcher<'_, M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Watcher").finish_non_exhaustive()
    }
}
