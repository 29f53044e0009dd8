//! Skips a poison command.

use std::sync::Arc;

use super::NodeHandle;
use crate::inbox::{InboxSender, Input, VisitContext};
use crate::{Error, Problem};

/// A request that the engine has accepted. Dropping it withdraws the request, which therefore ends with a cancelled call too.
#[must_use]
pub(super) struct SkipRequest {
    inbox: InboxSender,
    index: u64,
}

impl Drop for SkipRequest {
    fn drop(&mut self) {
        let index = self.index;
        let withdraw = move |it: VisitContext<'_>| it.engine.withdraw_skip(index);
        // A node that has stopped has no requests.
        let _ = self.inbox.send(Input::Visit(Box::new(withdraw)));
    }
}

impl NodeHandle {
    /// See [`Service::skip_command`](crate::Service::skip_command).
    pub(crate) async fn skip_command(&self, index: u64) -> Result<(), Error> {
        if self.can_interrupt(index) {
            return self.interrupt_and_skip(index).await;
        }
        let _request = self.request_skip(index).await?;
        // After a rebuild, a node can be halted at a command that it has applied before.
        let halts = [
            Problem::CommandPanicked { index },
            Problem::CommandUnreadable { index },
        ];
        self.wait_for(|status| {
            status.applied >= index && !halts.iter().any(|halt| status.problems.contains(halt))
        })
        .await
    }

    pub(super) async fn request_skip(&self, index: u64) -> Result<SkipRequest, Error> {
        // A node that is blocked can get to the request long after this call has ended.
        let call = Arc::new(());
        let (caller, inbox) = (Arc::downgrade(&call), self.inbox.clone());
        let skip = move |context: VisitContext<'_>| {
            check_skip(&context, index)?;
            let is_requested = caller.strong_count() > 0 && context.engine.request_skip(index);
            is_requested
                .then(|| SkipRequest { inbox, index })
                .ok_or_else(|| not_skippable(index))
        };
        self.on_node(skip).await
    }

    /// Describes the command that [`skip_command`](Self::skip_command) would drop.
    pub(crate) async fn describe_skip(&self, index: u64) -> Result<String, Error> {
        let text = self.machine.describe_command;
        match self.running.current().filter(|it| it.0 == index) {
            Some((_, bytes)) => Ok(text(&bytes)),
            None => {
                self.on_node(move |it| check_skip(&it, index).map(text))
                    .await
            }
        }
    }
}

/// Returns the encoded command at this index, if this node is halted there and may skip the command.
fn check_skip<'a>(node: &'a VisitContext<'_>, index: u64) -> Result<&'a [u8], String> {
    let engine = &*node.engine;
    let waits = engine.stall().is_some_and(|it| it.index == index);
    if waits && engine.has_failed_step() {
        return Err(format!(
            "entry {index} runs a step of SCHEMA that has failed, and a step cannot be skipped: deploy a corrected \
             step on all nodes. An empty step works as a correction, but the old binary does not"
        ));
    }
    if waits && engine.skip_drops_later_writes() {
        return Err(format!(
            "command {index} is the first one of its client, so skipping it would also drop the later writes of \
             that client: install a binary that applies or ignores this command"
        ));
    }
    match engine.stalled_command().filter(|_| waits) {
        Some((_, command)) => Ok(command),
        None => Err(not_skippable(index)),
    }
}

fn not_skippable(index: u64) -> String {
    format!(
        "this node does not wait before a command with the index {index}: take the index from its status. If `wake` \
         panics, correct the binary"
    )
}
