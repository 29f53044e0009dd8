//! [`outlined`]: keeps a large future in a function of its own. Imports no other module of this crate.

use core::future::poll_fn;
use core::pin::Pin;
use core::task::{Context, Poll};

/// Like `#[inline(never)]`, which has no effect on the body of an `async fn`. Otherwise the compiler merges all futures of a
/// task into one function, whose far jumps and far variables take longer instructions.
pub(crate) fn outlined<F: Future>(mut future: Pin<&mut F>) -> impl Future<Output = F::Output> {
    #[inline(never)]
    fn poll<F: Future>(future: Pin<&mut F>, context: &mut Context<'_>) -> Poll<F::Output> {
        future.poll(context)
    }
    poll_fn(move |context| poll(future.as_mut(), context))
}
