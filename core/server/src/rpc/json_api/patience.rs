//! How long the node waits for an HTTP client. Each function returns when the time is up.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::rpc::connection::IDLE;
use crate::rpc::drain::Drain;

/// The silence after which a connection that is to be closed has nothing more in flight.
pub(super) const PAUSE: Duration = Duration::from_secs(1);
/// How long a slow client can delay a shutdown.
const DRAIN_TRANSFER: Duration = Duration::from_secs(5);

/// The time for sending a body, or for reading a response and sending the next header.
pub(super) async fn for_transfer(drain: &Drain) {
    let while_draining = async {
        let end = drain.guard().begun().await + DRAIN_TRANSFER;
        // A response that has waited for the cluster must still get out.
        sleep_until(end.max(Instant::now() + PAUSE)).await;
    };
    let _ = timeout(IDLE, while_draining).await;
}

/// Applies [`for_transfer`] to each period without a request. hyper limits only the header, and not the response.
pub(super) async fn between_requests(mut is_in_request: watch::Receiver<bool>, drain: &Drain) {
    loop {
        let is_waiting = !*is_in_request.borrow_and_update();
        tokio::select! {
            biased;
            Ok(()) = is_in_request.changed() => {}
            () = for_transfer(drain), if is_waiting => return,
            else => return,
        }
    }
}

/// The time for which a draining node keeps an idle connection. A request that crosses the close has an unknown outcome, so a
/// connection that is in use should end with a response.
pub(super) async fn for_last_request(drain: &Drain) {
    drain.guard().begun().await;
    sleep(PAUSE).await;
}
