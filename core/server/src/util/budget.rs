//! [`charge_result`]: tokio's cooperative scheduling, at a cost that does not grow with the size of a burst.

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

use tokio::task::coop::{consume_budget, has_budget_remaining};

/// How often a result yields in tokio's way. That is enough for 4,096 results, at 128 for each poll of their task.
const DEFERRED_YIELDS: u32 = 32;

/// Charges a call's result to the budget of its task, so that a stream of finished calls lets other tasks and timers run.
///
/// Wait for that result with [`unconstrained`](tokio::task::unconstrained). Without a budget, tokio defers the wake-up until the
/// runtime has checked its timers and sockets. `join_all` and `FuturesUnordered` do not notice that, and so poll all their calls
/// again for each 128 results, which is quadratic. A result that has yielded often wakes itself instead, which ends their poll.
/// Other tasks then still get their turns, but tokio checks timers and sockets only at its `event_interval`.
pub(crate) async fn charge_result() {
    let mut charge = pin!(consume_budget());
    let mut yields = 0;
    poll_fn(|context| {
        if yields >= DEFERRED_YIELDS && !has_budget_remaining() {
            context.waker().wake_by_ref();
            return Poll::Pending;
        }
        yields += 1;
        charge.as_mut().poll(context)
    })
    .await;
}
