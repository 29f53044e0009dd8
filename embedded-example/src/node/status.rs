//! The status of a node at its console.

use core::fmt::{self, Write as _};

use embassy_time::Instant;
use raftbare::Role;
use raftbare::replica::Replica;

use super::event_loop::EventLoop;
use super::events::Ids;
use crate::app::{MAX_SETTINGS, Payload};
use crate::board::Board;
use crate::console::MAX_ANSWER;
use crate::identity::address;
use crate::link::LinkState;
use crate::lost_data::{self, is_excluded, may_have_last_copy};
use crate::store::DAMAGED;

impl<const PORTS: usize, B: Board> EventLoop<'_, PORTS, B> {
    pub(super) fn print_status(&self) {
        self.print_wiring(LinkState::is_faulty);
        if let Some(advice) = self.advice() {
            self.handler.console.say(format_args!("* {advice}"));
        }
        self.say_damage();
        let now = Instant::now().as_millis();
        let frames = self.handler.link.counters();
        let heap = self.board.heap_free();
        let stack = self.board.stack_free();
        let id = self.config.id;
        let start = self.board.start_reason();
        let rest = format_args!(
            "frames in {} out {} passed {} damaged {} dropped {} heap {heap} stack {stack} start {start} up {now} ms",
            frames.received, frames.sent, frames.forwarded, frames.damaged, frames.dropped
        );
        match &self.driver {
            Err(error) => self.answer_without_store(format_args!("node {id} {rest}"), error),
            Ok(driver) => {
                let replica = driver.replica();
                let node = driver.replica().node();
                if is_excluded(replica) {
                    self.handler
                        .console
                        .say(format_args!("* this node {}", lost_data::EXCLUDED));
                }
                if may_have_last_copy(replica) {
                    let console = self.handler.console;
                    console.say(format_args!("* {}", lost_data::LAST_COPY));
                }
                if driver.state().len() * 5 >= MAX_SETTINGS * 4 {
                    let console = self.handler.console;
                    console.say(format_args!(
                        "* warning: the table is nearly full: `del` keys that you do not need"
                    ));
                }
                let log = node.log();
                self.handler.ok(format_args!(
                    "node {id} {} term {} commit {} applied {} last {} snapshot {} settings {}/{MAX_SETTINGS} {rest}",
                    role(replica),
                    node.current_term(),
                    node.commit_index(),
                    replica.delivered_index(),
                    log.last_position(),
                    log.snapshot_position(),
                    driver.state().len(),
                ));
            }
        }
    }

    /// Responds with the figures and the error. If one line cannot hold both, the whole error comes first, as an event, and the
    /// response keeps only the cause, which tools read.
    #[inline(never)]
    fn answer_without_store(&self, figures: fmt::Arguments<'_>, error: &impl fmt::Display) {
        let mut line = heapless::String::<MAX_ANSWER>::new();
        if write!(line, "ok {figures}: {error}").is_ok() {
            return self.handler.ok(format_args!("{figures}: {error}"));
        }
        self.handler.console.say(format_args!("* {error}"));
        line.clear();
        let _ = write!(line, "{error}");
        let (cause, _remedy) = line.split_once(':').unwrap_or((&line, ""));
        self.handler.ok(format_args!("{figures}: {cause}"));
    }

    pub(super) fn say_damage(&self) {
        if self.handler.gate.is_damaged {
            let id = self.config.id;
            self.handler.console.say(format_args!(
                "* node {id} {DAMAGED} `remove {id}` at the leader. After `ok`, add a board with an unused node ID"
            ));
        }
    }

    fn print_wiring(&self, is_shown: fn(LinkState) -> bool) {
        let id = self.config.address();
        let wiring = self.handler.link.wiring();
        self.handler.console.say_wiring(id, &wiring, is_shown);
    }

    pub(super) fn print_peers(&self) {
        self.print_wiring(|_| true);
        if self.driver.is_ok() {
            self.handler
                .console
                .say_cluster_id(self.handler.gate.identity().final_cluster());
        }
        match &self.driver {
            Err(error) => self.handler.error(format_args!("{error}")),
            Ok(driver) => {
                let config = driver.replica().node().config();
                self.handler.ok(format_args!(
                    "config {config} voters {} routes{}",
                    Ids(config),
                    Routes(self)
                ));
            }
        }
    }
}

/// Displays the port on which each peer was last heard.
struct Routes<'a, 'b, const PORTS: usize, B>(&'a EventLoop<'b, PORTS, B>);

impl<const PORTS: usize, B> fmt::Display for Routes<'_, '_, PORTS, B> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Ok(driver) = &self.0.driver else {
            return Ok(());
        };
        let ids = driver.replica().node().config().unique_nodes();
        for id in ids.filter(|&id| id != self.0.config.id) {
            match self.0.handler.link.way_to(address(id)) {
                Some(port) => write!(f, " {id}:{port}")?,
                None => write!(f, " {id}:none")?,
            }
        }
        Ok(())
    }
}

fn role(replica: &Replica<Payload>) -> &'static str {
    match replica.node().role() {
        _ if replica.is_stopped() => "stopped",
        Role::Follower => "follower",
        Role::Candidate => "candidate",
        Role::Leader => "leader",
    }
}
