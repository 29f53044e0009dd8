//! The console commands that change something, and the responses to the commands of an application.

use alloc::string::String;

use raftbare_service::StateMachine;

use super::member_slot::MemberSlot;
use super::{Service, Status};
use crate::console::{Console, MAX_ANSWER, parse_node_id};
use crate::gate::NOT_ERASED;
use crate::store::ERASE;

/// Maximum length of a line in the response of an application.
const MAX_TEXT: usize = 300;

const _: () = assert!("error ".len() + MAX_TEXT <= MAX_ANSWER);

impl<M: StateMachine> Service<M> {
    /// Executes a line and responds. Returns `false` if the line is not a built-in command.
    pub(super) async fn execute(&self, console: &Console, line: &str) -> bool {
        let (command, rest) = line.split_once(' ').unwrap_or((line, ""));
        match (command, rest.trim_ascii()) {
            ("add" | "replace" | "remove", node) => {
                match parse_node_id(node, "add NODE, replace NODE or remove NODE") {
                    Ok(id) => self.change_members(console, command, id).await,
                    Err(usage) => console.answer(format_args!("error {usage}")),
                }
            }
            ("format", "yes") if self.refuses_format() => {
                console.answer(format_args!("error {NOT_ERASED}"));
            }
            ("format", "yes") => {
                console.say(format_args!("* erasing: keep the power on until `ok`"));
                match self.control.erase.call().await {
                    Ok(()) => console.answer(format_args!("ok erased")),
                    Err(error) => console.answer(format_args!("error {error}")),
                }
            }
            ("format", _) => console.answer(format_args!(
                "error this store may be the last copy: {ERASE}"
            )),
            ("unseal", "yes") => match self.unseal().await {
                Ok(()) => console.answer(format_args!("ok unsealed")),
                Err(error) => console.answer(format_args!("error {error}")),
            },
            ("echo", state @ ("on" | "off")) => {
                console.set_echo(state == "on");
                console.answer(format_args!("ok echo"));
            }
            _ => return false,
        }
        true
    }

    /// Returns whether `format yes` gets the response [`NOT_ERASED`].
    fn refuses_format(&self) -> bool {
        let Status {
            id,
            leader,
            members,
            ..
        } = self.status();
        let missing = members
            .refused
            .union(members.absent.unwrap_or(members.joining));
        leader.is_some()
            && !members.refused.is_empty()
            && members.voters.needs_for_quorum(id, missing)
    }

    async fn change_members(&self, console: &Console, command: &str, id: u8) {
        let (result, outcome) = match command {
            // One arm, so that the firmware has only one copy of the future.
            "add" | "replace" => {
                let (step, outcome): (fn(&_) -> _, _) = match command {
                    "add" => (MemberSlot::step_to_add, "added"),
                    _ => (MemberSlot::step_to_replace, "replaced"),
                };
                (self.fill_slot(id, step).await, outcome)
            }
            _ => match self.slot(id).await {
                Ok(slot) if slot.is_occupied() || slot.is_vacant() => {
                    (self.remove_node(id).await, "removed")
                }
                // `remove_node` would succeed, and hide the typo.
                Ok(_) => {
                    return console.answer(format_args!(
                        "error node {id} is not a member: see `status`"
                    ));
                }
                Err(error) => (Err(error), ""),
            },
        };
        match result {
            Ok(()) => console.answer(format_args!("ok node {id} is {outcome}")),
            Err(error) => console.answer(format_args!("error {error}")),
        }
    }
}

/// Returns the first line and the rest, if there are several lines. Only prose may be wrapped: data would change its meaning.
fn split_line(text: &str, wraps: bool) -> Option<(&str, &str)> {
    let split = text.split_once('\n');
    match wraps && split.map_or(text, |(line, _)| line).len() > MAX_TEXT {
        true => (0..=MAX_TEXT)
            .rev()
            .find_map(|at| text.split_at_checked(at)),
        false => split,
    }
}

/// Prints the response of an application. It can be a backup, so no line is truncated, or dropped while somebody reads.
pub(super) async fn respond(console: &Console, response: &Result<String, String>) {
    let (verdict, text) = match response {
        Ok(text) => ("ok", text),
        Err(text) => ("error", text),
    };
    let mut rest = text.as_str();
    loop {
        let split = split_line(rest, response.is_err());
        let line = split.map_or(rest, |(line, _)| line);
        console.wait_for_space().await;
        if line.len() > MAX_TEXT {
            return console.answer(format_args!(
                "error a line of the response exceeds {MAX_TEXT} bytes: split it in the firmware"
            ));
        }
        let Some((_, after)) = split else {
            return console.answer(format_args!("{verdict} {line}"));
        };
        console.answer(format_args!("* {line}"));
        rest = after;
    }
}
