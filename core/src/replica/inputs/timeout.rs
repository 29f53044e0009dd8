//! The timer, which also counts how long others and the store have been silent.

use crate::replica::snapshots::incoming::Incoming;
use crate::replica::store::persist::Store;
use crate::replica::{Payload, Replica};

impl<P: Payload> Replica<P> {
    /// Call this when the timer fires that [`Output::SetTimer`](crate::replica::Output::SetTimer) has started; see
    /// [`Node::handle_election_timeout`](crate::Node::handle_election_timeout).
    pub fn handle_timeout(&mut self) {
        let has_sent = self.is_asynchronous() || self.stalled_timeouts() == 0;
        if self.store != Store::Idle {
            self.stall.note_timeout(self.batches);
        }
        self.node.handle_election_timeout();
        self.follow_log(|_| None);
        match self.node.role().is_leader() {
            true => {
                let max = self.output.options.transfer_timeouts;
                let has_answered = |id| self.contacts.has_answered(&self.node, id, 0);
                self.output.sending.note_timeout(max, has_answered);
                self.output.flows.note_timeout();
                self.note_timeout_of_change();
                self.notify_excluded();
            }
            // Its sender may be gone, and then it must not keep own snapshots from being taken.
            false => self.incoming.iter_mut().for_each(Incoming::note_timeout),
        }
        let sending = &self.output.sending;
        self.contacts
            .note_timeout(&self.node, has_sent, |id| sending.progress(id));
        self.node
            .note_silences(|id| self.contacts.silent_timeouts(id));
        self.continue_change();
    }
}
