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
    /// Add or remove a node.
    Change(Change),
    /// A linearizable read.
    Read(Box<Read<M>>),
    /// A stale read of the local state.
    Peek(Box<Read<M>>),
}

/// The type-erased result of a read.
pub(super) type Part = Box<dyn Any + Send>;
pub(super) type Read<M> = dyn FnOnce(&M) -> Part + Send;

/// The response to a call.
pub(super) enum Answer {
    /// The encoded answer of the state machine; empty after a membership change.
    Written(Vec<u8>),
    Read(Part),
}

/// Identifies a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct CallId(u32);

/// The calls of all tasks to one node.
pub(super) struct Calls<M> {
    /// Backpressure: a call holds one permit for as long as it has a slot in `pending`.
    places: FairSemaphore<CriticalSectionRawMutex, MAX_CALLS>,
    /// Calls that the node has not taken yet.
    begun: Channel<CriticalSectionRawMutex, (CallId, Call<M>), MAX_CALLS>,
    waiting: Waiting,
}

impl<M> Calls<M> {
    pub(super) const fn new() -> Self {
        Self {
            places: FairSemaphore::new(MAX_CALLS),
            begun: Channel::new(),
            waiting: Waiting(Mutex::new(RefCell::new(Rows {
                last: CallId(0),
                rows: heapless::Vec::new(),
            }))),
        }
    }

    /// Submits a call, and waits for its response until the deadline `end`.
    pub(super) async fn call(&self, call: Call<M>, end: Instant) -> Result<Answer, Error> {
        let place = with_deadline(end, self.places.acquire(1)).await;
        let Ok(Ok(_place)) = place else {
            return Err(Error::Busy);
        };
        let answer = async {
            let row = self.waiting.add();
            self.begun.send((row.id, call)).await;
            poll_fn(|context| row.poll(context)).await
        };
        with_deadline(end, answer)
            .await
            .unwrap_or(Err(Error::TimedOut))
    }

    /// Waits for the next call.
    pub(super) async fn next(&self) -> (CallId, Call<M>) {
        self.begun.receive().await
    }

    /// Completes a call. Does nothing if the caller no longer waits.
    pub(super) fn end(&self, id: CallId, answer: Result<Answer, Error>) {
        self.waiting.0.lock(|rows| {
            let mut rows = rows.borrow_mut();
            if let Some(row) = rows.rows.iter_mut().find(|row| row.id == id) {
                row.answer = Some(answer);
                row.waker.take().into_iter().for_each(Waker::wake);
            }
        });
    }

    /// Fails all calls that have no response yet.
    pub(super) fn end_all(&self, error: Error) {
        self.waiting.0.lock(|rows| {
            for row in &mut rows.borrow_mut().rows {
                row.answer.get_or_insert(Err(error));
                row.waker.take().into_iter().for_each(Waker::wake);
            }
        });
    }
}

/// The calls that wait for their responses.
struct Waiting(Mutex<CriticalSectionRawMutex, RefCell<Rows>>);

struct Rows {
    last: CallId,
    rows: heapless::Vec<Row, MAX_CALLS>,
}

struct Row {
    id: CallId,
    answer: Option<Result<Answer, Error>>,
    waker: Option<Waker>,
}

impl Waiting {
    /// Allocates a slot for a call. A slot is free, because the caller holds a permit.
    fn add(&self) -> RowOf<'_> {
        let id = self.0.lock(|rows| {
            let mut rows = rows.borrow_mut();
            let id = CallId(rows.last.0.wrapping_add(1));
            rows.last = id;
            let row = Row {
                id,
                answer: None,
                waker: None,
            };
            let _ = rows.rows.push(row);
            id
        });
        RowOf { waiting: self, id }
    }
}

/// Frees the slot of a call when the call ends or is cancelled.
struct RowOf<'a> {
    waiting: &'a Waiting,
    id: CallId,
}

impl RowOf<'_> {
    fn poll(&self, context: &Context<'_>) -> Poll<Result<Answer, Error>> {
        self.waiting.0.lock(|rows| {
            let mut rows = rows.borrow_mut();
            let Some(row) = rows.rows.iter_mut().find(|row| row.id == self.id) else {
                return Poll::Ready(Err(Error::Busy));
            };
            match row.answer.take() {
                Some(answer) => Poll::Ready(answer),
                None => {
                    row.waker = Some(context.waker().clone());
                    Poll::Pending
                }
            }
        })
    }
}

impl Drop for RowOf<'_> {
    fn drop(&mut self) {
        let row = self.waiting.0.lock(|rows| {
            let rows = &mut rows.borrow_mut().rows;
            let place = rows.iter().position(|row| row.id == self.id)?;
            Some(rows.swap_remove(place))
        });
        // Outside the lock, because the result of a read can have any destructor.
        drop(row);
    }
}
