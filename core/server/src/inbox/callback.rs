//! [`Callback`]: passes the result of a [`Call`](super::Call) to its caller.

use raftbare_service::engine::Error;
use tokio::sync::oneshot;

use crate::erased::AnyState;

/// The result of a successful request.
#[derive(Debug)]
pub(crate) struct Completion<'a> {
    pub(crate) state: AnyState<'a>,
    /// The index of the last entry that was applied to `state`.
    pub(crate) applied: u64,
    /// The encoded answer, if the request was a command.
    pub(crate) answer: Vec<u8>,
}

/// Passes a response to its connection. Waking a task from outside its runtime costs a system call, so these steps are
/// batched.
pub(crate) type LastStep = Box<dyn FnOnce() + Send>;

/// The completion callback of a request. It runs on the thread that has the state, and can defer a last step to the network's
/// runtime.
pub(crate) struct Callback(Box<dyn AnyCallback>);

impl Callback {
    /// `respond` gets the result and `sender`. The caller waits for as long as it holds the receiver of `sender`.
    pub(crate) fn new<T: Send + 'static>(
        sender: oneshot::Sender<T>,
        respond: impl FnOnce(Result<Completion<'_>, Error>, oneshot::Sender<T>) -> Option<LastStep>
        + Send
        + 'static,
    ) -> Self {
        Self(Box::new(TypedCallback { sender, respond }))
    }

    /// Returns whether the caller has stopped waiting.
    pub(crate) fn is_abandoned(&self) -> bool {
        self.0.is_abandoned()
    }

    pub(crate) fn run(self, result: Result<Completion<'_>, Error>) -> Option<LastStep> {
        self.0.run(result)
    }
}

/// Erases the types of a [`TypedCallback`].
trait AnyCallback: Send {
    fn is_abandoned(&self) -> bool;
    fn run(self: Box<Self>, result: Result<Completion<'_>, Error>) -> Option<LastStep>;
}

struct TypedCallback<T, F> {
    sender: oneshot::Sender<T>,
    respond: F,
}

impl<T: Send, F> AnyCallback for TypedCallback<T, F>
where
    F: FnOnce(Result<Completion<'_>, Error>, oneshot::Sender<T>) -> Option<LastStep> + Send,
{
    fn is_abandoned(&self) -> bool {
        self.sender.is_closed()
    }

    fn run(self: Box<Self>, result: Result<Completion<'_>, Error>) -> Option<LastStep> {
        (self.respond)(result, self.sender)
    }
}
