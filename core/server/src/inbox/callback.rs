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
pub(crate) struct Callback {
    typed: Box<dyn AnyCallback>,
    /// Whether a read is worth running even after its caller has left.
    pub(crate) outlives_caller: bool,
}

impl Callback {
    /// `respond` gets the result and `sender`. The caller waits for as long as it holds the receiver of `sender`.
    pub(crate) fn new<T: Send + 'static>(
        sender: oneshot::Sender<T>,
        respond: impl FnOnce(Result<Completion<'_>, Error>, oneshot::Sender<T>) -> Option<LastStep>
        + Send
        + 'static,
    ) -> Self {
        Self {
            typed: Box::new(TypedCallback { sender, respond }),
            outlives_caller: false,
        }
    }

    pub(crate) fn has_caller_left(&self) -> bool {
        self.typed.has_caller_left()
    }

    /// Returns whether nobody needs the result any more.
    pub(crate) fn is_abandoned(&self) -> bool {
        !self.outlives_caller && self.has_caller_left()
    }

    pub(crate) fn run(self, result: Result<Completion<'_>, Error>) -> Option<LastStep> {
        self.typed.run(result)
    }
}

/// Erases the types of a [`TypedCallback`].
trait AnyCallback: Send {
    fn has_caller_left(&self) -> bool;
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
    fn has_caller_left(&self) -> bool {
        self.sender.is_closed()
    }

    fn run(self: Box<Self>, result: Result<Completion<'_>, Error>) -> Option<LastStep> {
        (self.respond)(result, self.sender)
    }
}
