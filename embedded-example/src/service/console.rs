//! The console of a service: prints the status on request and problems as they arise, and erases the store.

use core::cell::Cell;
use core::fmt::Debug;

use embassy_futures::join::join3;
use embassy_time::{Duration, Instant, with_timeout};
use embedded_io_async::{Read, Write};
use raftbare_service::StateMachine;

use super::{Service, Status, Waiting};
use crate::board::Light;
use crate::console::{Console, Request, WiringReporter};
use crate::store::ERASE;

const HELP: &str = "status | format yes | echo on|off | help";

/// A normal boot or failover waits for less than this.
const LONG_WAIT: Duration = Duration::from_secs(3);

/// Prints whom the node waits for, once that has stayed the same for a while.
#[derive(Default)]
struct WaitReporter {
    waiting: Option<Waiting>,
    /// When to print `waiting`. `None` if that is done.
    due: Option<Instant>,
}

impl WaitReporter {
    fn report(&mut self, console: &Console, status: &Status) {
        let now = Instant::now();
        if self.waiting != status.waiting {
            self.waiting = status.waiting;
            self.due = Some(now + LONG_WAIT);
        }
        if self.due.take_if(|due| now >= *due).is_some() {
            say_waiting(console, status);
        }
    }

    fn has_waited_long(&self) -> bool {
        self.waiting.is_some() && self.due.is_none()
    }
}

fn say_waiting(console: &Console, status: &Status) {
    if let Some(waiting) = status.waiting {
        console.say(format_args!("* node {} {waiting}", status.id));
    }
}

impl<M: StateMachine<Command: Debug>> Service<M> {
    /// Serves a console forever. It answers `status`, and reports faults of the wiring, whom the node waits for, a crash, a
    /// state that is nearly full, and why the node has stopped or needs another firmware.
    ///
    /// `format yes` stops the node and [erases its store](crate::store::Store::erase), so give only trusted people access.
    pub async fn console(&self, reader: impl Read, writer: impl Write) -> ! {
        let console = Console::new();
        let answers = async {
            let mut reported = None;
            let (mut wait, mut wiring) = (WaitReporter::default(), WiringReporter::default());
            loop {
                let status = self.status();
                wait.report(&console, &status);
                wiring.report(&console, status.id, &status.wiring, wait.has_waited_long());
                let problems = Some((
                    self.crash.lock(Cell::get),
                    status.panic,
                    status.background_error,
                    status.usage.has_heap_limit(),
                    status.usage.is_nearly_full(),
                    self.stopped(),
                    self.version_problem(),
                ));
                if reported != problems {
                    reported = problems;
                    self.report(&console);
                }
                if let Ok(request) =
                    with_timeout(Duration::from_millis(500), console.request()).await
                {
                    self.answer(&console, request.ok().as_ref()).await;
                }
            }
        };
        join3(console.read_from(reader), console.write_to(writer), answers)
            .await
            .0
    }

    async fn answer(&self, console: &Console, request: Option<&Request>) {
        match request {
            Some(Request::Status) => {
                self.report(console);
                // A node that is not running yet would not respond.
                let reason = self.status().start_reason;
                if !reason.is_empty() {
                    let stack = self.control.stack_free.call().await;
                    self.report_node(console);
                    console.say(format_args!("* start {reason} stack {stack}"));
                }
                console.answer(format_args!("ok {}", self.status()));
            }
            Some(Request::Format {
                is_certain: true,
                voters,
            }) if voters.is_empty() => {
                console.say(format_args!("* erasing: keep the power on until `ok`"));
                match self.control.erase.call().await {
                    Ok(()) => console.answer(format_args!("ok erased")),
                    Err(error) => console.answer(format_args!("error {error}")),
                }
            }
            Some(Request::Format { .. }) => console.answer(format_args!(
                "error this store may be the last copy: {ERASE}"
            )),
            Some(Request::Echo(is_on)) => {
                console.set_echo(*is_on);
                console.answer(format_args!("ok echo"));
            }
            Some(Request::Help) => console.answer(format_args!("ok {HELP}")),
            _ => console.answer(format_args!("error unknown command: try {HELP}")),
        }
    }

    /// Prints the node ID, all links, and whom the node waits for.
    fn report_node(&self, console: &Console) {
        let status = self.status();
        console.say(format_args!("* this is node {}", status.id));
        console.say_wiring(status.id, &status.wiring, |_| true);
        // A node without a cluster says this in its response.
        if status.light != Light::NoStore {
            say_waiting(console, &status);
        }
    }

    fn report(&self, console: &Console) {
        let status = self.status();
        if let Some(crash) = self.crash.lock(Cell::get) {
            console.say(format_args!("{crash}"));
        }
        if let Some(panic) = status.panic {
            match panic.command::<M>() {
                Some(command) => console.say(format_args!("* {panic}. The command is {command:?}")),
                None => console.say(format_args!("* {panic}")),
            }
        }
        if status.usage.has_warning() {
            console.say(format_args!("* {}", status.usage));
        }
        if let Some(error) = status.background_error {
            console.say(format_args!("* {error}"));
        }
        if let Some(stop) = self.stopped() {
            console.say(format_args!("* stopped: {stop}"));
        }
        if let Some(problem) = self.version_problem() {
            console.say(format_args!("* {problem}"));
        }
    }
}
