//! Events of a node. No rule of the algorithm depends on this module.

use alloc::boxed::Box;

use super::Node;
use crate::{ClusterConfig, Event, LogIndex, LogPosition, NodeId, StepDown, TransferOutcome};

/// The queued events.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Events {
    /// Oldest first, without duplicates.
    queue: heapless::Vec<Event, { Events::MAX }>,
    /// The committed configurations up to this index have been reported.
    emitted_configs: LogIndex,
    /// The target of a leadership transfer that was pending when this node stepped down. Reported once the next leader
    /// is known.
    handed_over_to: Option<NodeId>,
}

impl Events {
    /// Maximum number of queued events. When the queue is full, the oldest is dropped.
    const MAX: usize = 16;

    fn push(&mut self, event: Event) {
        if self.queue.contains(&event) {
            return;
        }
        if self.queue.is_full() {
            self.pop();
        }
        // There is room now.
        let _ = self.queue.push(event);
    }

    fn pop(&mut self) -> Option<Event> {
        let oldest = self.queue.first().copied();
        let mut is_oldest = true;
        self.queue.retain(|_| !core::mem::take(&mut is_oldest));
        oldest
    }
}

impl Node {
    /// The oldest queued event, or `None` if the queue is empty or [`NodeOptions::events`](crate::NodeOptions::events)
    /// is off.
    ///
    /// At most 16 events are queued. Duplicates are dropped; when the queue is full, so is the oldest event. No action
    /// follows. [`Event`] has an example.
    pub fn next_event(&mut self) -> Option<Event> {
        let commit_index = self.commit_index();
        let events = self.events.as_mut()?;
        if let Some(event) = events.pop() {
            return Some(event);
        }
        let configs = self.log.entries().configs_after(events.emitted_configs);
        let &(index, _) = configs
            .first()
            .filter(|(index, _)| *index <= commit_index)?;
        events.emitted_configs = index;
        let position = self.log.entries().position_at(index)?;
        Some(Event::ConfigCommitted(position))
    }

    /// §7: reports the committed configurations that a snapshot is about to replace. A configuration that comes with a
    /// snapshot of another log is reported with the snapshot's position, because its own is unknown.
    #[cold]
    pub(super) fn emit_configs_of_snapshot(
        &mut self,
        snapshot: LogPosition,
        is_in_log: bool,
        config: &ClusterConfig,
    ) {
        let Some(events) = &mut self.events else {
            return;
        };
        let end = match is_in_log {
            true => snapshot.index,
            false => self.commit_index,
        };
        let entries = self.log.entries();
        let later = entries.configs_after(events.emitted_configs).iter();
        let committed = later.take_while(|(index, _)| *index <= end);
        for position in committed.filter_map(|(index, _)| entries.position_at(*index)) {
            events.push(Event::ConfigCommitted(position));
        }
        // If the log contains the snapshot, the configuration there is that of the log.
        if self.log.config_at(end) != config {
            events.push(Event::ConfigCommitted(snapshot));
        }
    }

    /// Starts or stops the queue, as the options say.
    pub(super) fn follow_options_with_events(&mut self) {
        if !self.options.events {
            self.events = None;
        } else if self.events.is_none() {
            self.events = Some(Box::new(Events {
                queue: heapless::Vec::new(),
                emitted_configs: self.commit_index,
                handed_over_to: None,
            }));
        }
    }

    /// Queues an event, if events are on.
    #[cold]
    pub(super) fn emit(&mut self, event: Event) {
        if let Some(events) = &mut self.events {
            events.push(event);
        }
    }

    /// Queues the step-down event. Must be called before the role changes.
    #[cold]
    pub(super) fn emit_step_down(&mut self, reason: StepDown) {
        self.emit(Event::SteppedDown(self.current_term, reason));
        let target = self.transfer_target();
        let Some(events) = &mut self.events else {
            return;
        };
        match (target, reason) {
            // A removed node never learns who the next leader is.
            (Some(target), StepDown::Removed) => {
                events.push(Event::TransferEnded(
                    target,
                    TransferOutcome::LeadershipLost,
                ));
            }
            (Some(_), _) => events.handed_over_to = target,
            (None, _) => {}
        }
    }

    /// Reports the outcome of a leadership transfer, now that the next leader is known.
    pub(super) fn emit_next_leader(&mut self, leader: NodeId) {
        let Some(events) = &mut self.events else {
            return;
        };
        if let Some(target) = events.handed_over_to.take() {
            let outcome = match leader == target {
                true => TransferOutcome::Done,
                false => TransferOutcome::LeadershipLost,
            };
            events.push(Event::TransferEnded(target, outcome));
        }
    }
}
