//! [`Calls`]: passes calls from the application's tasks to the node's task, and responses back.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::any::Any;
use core::cell::RefCell;
use core::future::poll_fn;
use core::task::{Context, Poll, Waker};

use embassy_sync::blocking_mutex::Mutex;
use embassy_sync::blocking_mutex::raw::CriticalSectionRawMutex;
use embassy_sync::channel::Channel;
use embassy_sync::semaphore::{FairSemaphore, Semaphore};
use embassy_time::{Instant, with_deadline};

use raftbare_service::engine::Change;

use super::Error;

/// Maximum number of calls in flight. As many further calls can wait for a permit.
pub(super) const MAX_CALLS: usize = 8;

/// A call that a task makes to the node.
pub(super) enum Call<M> {
    /// Apply this command.
    Write(Vec<u8>),
    /// Apply this update of the presence, which may exceed the size limit of the state.
    UpdatePresence(Vec<u8>),
    /// Add or remove a node.
    Change(Change),
    /// Read the [`MemberSlot`](super::member_slot::MemberSlot) with this node ID, and ask the boards for fresh sightings.
    ReadSlot(u8),
    /// Take part in the cluster again.
    Unseal,
    /// A linearizable read.
    Read(Box<Read<M>>),
    /// A stale read of the local state.
    StaleRead(Box<Read<M>>),
}

/// The type-erased result of a read.
pub(super) type ReadResult = Box<dyn Any + Send>;
pub(super) type Read<M> = dyn FnOnce(&M) -> ReadResult + Send;

/// The response to a call.
pub(super) enum Response {
    /// The encoded answer of the state machine; empty after a membership change.
    Written(Vec<u8>),
    Read(ReadResult),
}

/// Identifies a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct CallId(u32);

/// The calls of all tasks to one node.
pub(super) struct Calls<M> {
    /// Backpressure: a call holds one permit for as long as it has a slot in `pending`.
    permits: FairSemaphore<CriticalSectionRawMutex, MAX_CALLS>,
    /// Calls that the node has not taken yet.
    submitted: Channel<CriticalSectionRawMutex, (CallId, Call<M>), MAX_CALLS>,
    pending: PendingCalls,
}

impl<M> Calls<M> {
    pub(super) const fn new() -> Self {
        Self {
            permits: FairSemaphore::new(MAX_CALLS),
            submitted: Channel::new(),
            pending: PendingCalls(Mutex::new(RefCell::new(Slots {
                last: CallId(0),
                slots: heapless::Vec::new(),
            }))),
        }
    }

    /// Submits a call, and waits for its response until the deadline `end`.
    pub(super) async fn call(&self, call: Call<M>, end: Instant) -> Result<Response, Error> {
        // Until the call has a permit, a timeout means that the node is busy.
        let mut has_permit = false;
        let response = async {
            let Ok(_permit) = self.permits.acquire(1).await else {
                return Err(Error::Busy);
            };
            has_permit = true;
            let slot = self.pending.add();
            self.submitted.send((slot.id, call)).await;
            poll_fn(|context| slot.poll(context)).await
        };
        let response = with_deadline(end, response).await;
        match response {
            Ok(response) => response,
            Err(_) if has_permit => Err(Error::TimedOut),
            Err(_) => Err(Error::Busy),
        }
    }

    /// Waits for the next call.
    pub(super) fn next(&self) -> impl Future<Output = (CallId, Call<M>)> {
        self.submitted.receive()
    }

    /// Completes a call. Does nothing if the caller no longer waits.
    pub(super) fn complete(&self, id: CallId, response: Result<Response, Error>) {
        self.pending.0.lock(|slots| {
            let mut slots = slots.borrow_mut();
            if let Some(slot) = slots.slots.iter_mut().find(|slot| slot.id == id) {
                slot.response = Some(response);
                slot.waker.take().into_iter().for_each(Waker::wake);
            }
        });
    }

    /// Fails all calls that have no response yet.
    pub(super) fn fail_all(&self, error: Error) {
        self.pending.0.lock(|slots| {
            for slot in &mut slots.borrow_mut().slots {
                slot.response.get_or_insert(Err(error));
                slot.waker.take().into_iter().for_each(Waker::wake);
            }
        });
    }
}

/// The calls that wait for their responses.
struct PendingCalls(Mutex<CriticalSectionRawMutex, RefCell<Slots>>);

struct Slots {
    last: CallId,
    slots: heapless::Vec<Slot, MAX_CALLS>,
}

struct Slot {
    id: CallId,
    response: Option<Result<Response, Error>>,
    waker: Option<Waker>,
}

impl PendingCalls {
    /// Allocates a slot for a call. A slot is free, because the caller holds a permit.
    fn add(&self) -> SlotGuard<'_> {
        let id = self.0.lock(|slots| {
            let mut slots = slots.borrow_mut();
            let id = CallId(slots.last.0.wrapping_add(1));
            slots.last = id;
            let slot = Slot {
                id,
                response: None,
                waker: None,
            };
            let _ = slots.slots.push(slot);
            id
        });
        SlotGuard { pending: self, id }
    }
}

/// Frees the slot of a call when the call ends or is cancelled.
struct SlotGuard<'a> {
    pending: &'a PendingCalls,
    id: CallId,
}

impl SlotGuard<'_> {
    fn poll(&self, context: &Context<'_>) -> Poll<Result<Response, Error>> {
        self.pending.0.lock(|slots| {
            let mut slots = slots.borrow_mut();
            let Some(slot) = slots.slots.iter_mut().find(|slot| slot.id == self.id) else {
                return Poll::Ready(Err(Error::Busy));
            };
            match slot.response.take() {
                Some(response) => Poll::Ready(response),
                None => {
                    slot.waker = Some(context.waker().clone());
                    Poll::Pending
                }
            }
        })
    }
}

impl Drop for SlotGuard<'_> {
    fn drop(&mut self) {
        let slot = self.pending.0.lock(|slots| {
            let slots = &mut slots.borrow_mut().slots;
            let index = slots.iter().position(|slot| slot.id == self.id)?;
            Some(slots.swap_remove(index))
        });
        // Outside the lock, because the result of a read can have any destructor.
        drop(slot);
    }
}
