//! Prints the [`Wiring`] of a board, for the settings firmware and for a service.

use core::mem::discriminant;

use super::Console;
use crate::link::{LinkState, Wiring};

/// Prints the changes of the wiring as events.
#[derive(Default)]
pub(crate) struct WiringReporter {
    reported: Wiring,
}

impl WiringReporter {
    /// Prints what has changed since the last call, except that a link comes up after the boot.
    ///
    /// A link that was always silent may be unused, so it is only reported while the node `misses_nodes`.
    pub(crate) fn report(&mut self, console: &Console, id: u8, now: &Wiring, misses_nodes: bool) {
        let reported = &mut self.reported;
        let _ = reported.links.resize(now.links.len(), LinkState::Starting);
        for (port, (before, &state)) in reported.links.iter_mut().zip(&now.links).enumerate() {
            match (*before, state) {
                (_, LinkState::Silent) if !misses_nodes => continue,
                (LinkState::Starting, LinkState::Up(_)) => {}
                // On a bus, the neighbour changes all the time.
                _ if discriminant(before) == discriminant(&state) => {}
                _ => console.say_link(port, state),
            }
            *before = state;
        }
        if reported.has_duplicate_id != now.has_duplicate_id {
            reported.has_duplicate_id = now.has_duplicate_id;
            match now.has_duplicate_id {
                true => console.say_duplicate(id),
                false => console.say(format_args!("* no other board is node {id} now")),
            }
        }
    }
}

impl Console {
    /// Prints the links that `is_shown` selects, and a duplicate node ID.
    pub(crate) fn say_wiring(&self, id: u8, wiring: &Wiring, is_shown: fn(LinkState) -> bool) {
        for (port, &state) in wiring.links.iter().enumerate() {
            if is_shown(state) {
                self.say_link(port, state);
            }
        }
        if wiring.has_duplicate_id {
            self.say_duplicate(id);
        }
    }

    fn say_link(&self, port: usize, state: LinkState) {
        self.say(format_args!("* link {port}: {state}"));
    }

    fn say_duplicate(&self, id: u8) {
        self.say(format_args!(
            "* another board is also node {id}: give each board its own node ID, and restart it"
        ));
    }
}
