//! `simulate` draws commands from the state, checks answers, and never passes without having applied commands.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::{env, process};

use raftbare_service::{Context, StateMachine, check};
use raftbare_sim::service::Simulate;
use raftbare_sim::simulate;
use serde::{Deserialize, Serialize};

/// The time at which each job expires, by job ID. One type has all mistakes, because each type compiles an engine.
#[derive(Default, Serialize, Deserialize)]
struct Queue {
    jobs: BTreeMap<u64, u64>,
}

#[derive(Serialize, Deserialize)]
enum Command {
    Add(String),
    Finish(u64),
    /// Answers that it has finished a job even if that job is gone.
    FinishBlindly(u64),
    AlwaysRejected,
    SendTagged(Tagged),
    SendSparse {
        #[serde(skip_serializing_if = "Option::is_none")]
        note: Option<u8>,
    },
    AskForTagged,
    FromVersion2,
    #[serde(skip)]
    Unwritable,
}

#[derive(PartialEq, Serialize, Deserialize)]
enum Answer {
    Added(u64),
    Finished(bool),
    Rejected,
    Tagged(Tagged),
}

#[derive(PartialEq, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Tagged {
    Urgent { level: u8 },
}

impl StateMachine for Queue {
    type Command = Command;
    type Answer = Answer;
    const VERSION: u32 = 1;

    fn apply(&mut self, command: Command, context: &Context) -> Answer {
        match command {
            Command::Add(_) => {
                // A generator cannot guess this ID.
                let id = context.index * 1_000_003;
                self.jobs.insert(id, context.time_ms + 3_000);
                Answer::Added(id)
            }
            Command::Finish(id) => Answer::Finished(self.jobs.remove(&id).is_some()),
            Command::FinishBlindly(id) => {
                self.jobs.remove(&id);
                Answer::Finished(true)
            }
            Command::AskForTagged => Answer::Tagged(Tagged::Urgent { level: 1 }),
            _ => Answer::Rejected,
        }
    }

    fn needs_version(command: &Command) -> u32 {
        match command {
            Command::FromVersion2 => 2,
            _ => 1,
        }
    }

    fn wakes_at(&self) -> Option<u64> {
        self.jobs.values().copied().min()
    }

    fn wake(&mut self, context: &Context) {
        self.jobs.retain(|_, end_ms| *end_ms > context.time_ms);
    }
}

fn add(bytes: usize) -> Command {
    Command::Add("x".repeat(bytes))
}

/// Adds jobs, and finishes existing ones. Prefers the oldest job, which races with its timer.
fn queue_test(finish: fn(u64) -> Command) -> Simulate<Queue> {
    simulate::<Queue>(|_| add(1))
        .draw_from_state(move |queue, random| {
            let (&id, _) = queue.jobs.first_key_value()?;
            random.chance(100).then(|| finish(id))
        })
        .check_answer(|before, command, answer, _| match command {
            Command::Finish(id) | Command::FinishBlindly(id) => {
                *answer == Answer::Finished(before.jobs.contains_key(id))
            }
            _ => true,
        })
}

#[track_caller]
fn assert_fails_with(test: Simulate<Queue>, parts: &[&str]) {
    let panic = catch_unwind(AssertUnwindSafe(|| test.run())).expect_err("the mistake is found");
    let text = panic.downcast::<String>().expect("a text");
    for part in parts {
        assert!(text.contains(part), "no {part:?} in: {text}");
    }
}

#[test]
fn a_correct_queue_passes_with_real_job_ids() {
    let finished = Rc::new(Cell::new(0));
    let counter = Rc::clone(&finished);
    queue_test(Command::Finish)
        .check_answer(move |_, _, answer, _| {
            counter.set(counter.get() + u32::from(*answer == Answer::Finished(true)));
            true
        })
        .seeds(0..4)
        .run();
    assert!(finished.get() > 20, "{finished:?}");
}

#[test]
fn a_wrong_answer_is_reported_with_its_command_state_and_time() {
    let place = format!(" ms\nThe condition is at {}:", file!());
    let parts = [
        "is false for the answer Finished(true) to command ",
        ", FinishBlindly(",
        "The state before the command is Queue { jobs: {",
        "The cluster time is ",
        &place,
    ];
    assert_fails_with(queue_test(Command::FinishBlindly), &parts);
}

#[test]
fn a_panic_in_a_condition_is_reported_like_a_false_condition() {
    let place = format!(" ms\nThe condition is at {}:", file!());
    let test = || simulate::<Queue>(|_| add(1));
    let of_answer = test().check_answer(|before, _, _, _| before.jobs[&u64::MAX] > 0);
    let panic = "has panicked (no entry found for key)";
    let state = "The state before the command is Queue {";
    assert_fails_with(of_answer, &[panic, "for the answer ", state, &place]);
    let of_state = test().always(|queue, _| queue.jobs[&u64::MAX] > 0);
    assert_fails_with(of_state, &[panic, "The state is Queue {", &place]);
}

#[test]
fn a_false_condition_shows_the_time_and_the_change_in_a_long_state() {
    let test = simulate::<Queue>(|_| add(1)).always(|queue, _| queue.jobs.len() < 50);
    let change = "and the previous state: `state.jobs[";
    let end_of_state = "} }\n";
    assert_fails_with(test, &[end_of_state, change, "The cluster time is "]);
}

/// Answers with the date that `apply` has seen, and keeps it with the index of the command.
#[derive(Default, Serialize, Deserialize)]
struct LastDate {
    index: u64,
    date: Option<u64>,
}

impl StateMachine for LastDate {
    type Command = ();
    type Answer = Option<u64>;
    const VERSION: u32 = 1;
    const CALENDAR_TIME_SINCE: Option<u32> = Some(1);

    fn apply(&mut self, (): (), context: &Context) -> Option<u64> {
        self.index = context.index;
        self.date = context.unix_time_ms;
        self.date
    }
}

#[test]
fn conditions_see_the_date_that_apply_has_seen() {
    simulate::<LastDate>(|_| ())
        .check_answer(|_, (), date, context| *date == context.unix_time_ms)
        .always(|last, context| {
            let has_dated_command = last.index == context.index && last.date.is_some();
            !has_dated_command || last.date == context.unix_time_ms
        })
        .always(|_, context| context.unix_time_ms.is_some())
        .seeds(0..4)
        .run();
}

/// One command in ten is the one with the mistake.
fn sometimes(mistake: fn() -> Command) -> Simulate<Queue> {
    simulate(move |random| match random.below(10) {
        0 => mistake(),
        _ => add(1),
    })
}

#[test]
fn a_command_that_nodes_cannot_read_or_write_fails_with_its_cause() {
    let tagged = sometimes(|| Command::SendTagged(Tagged::Urgent { level: 1 }));
    assert_fails_with(tagged, &["refuse the command SendTagged(", "serde's `tag`"]);
    let sparse = sometimes(|| Command::SendSparse { note: None });
    assert_fails_with(sparse, &["command SendSparse", "out the field `note`"]);
    let unwritable = sometimes(|| Command::Unwritable);
    assert_fails_with(unwritable, &["refuse the command", "`skip` in an enum"]);
}

#[test]
fn an_answer_that_no_client_can_decode_fails_both_tools() {
    let parts = ["no client can decode the answer", "AskForTagged", "`tag`"];
    assert_fails_with(sometimes(|| Command::AskForTagged), &parts);
    let difference = check::<Queue>([add(1), Command::AskForTagged], 1).unwrap_err();
    let text = difference.to_string();
    assert!(text.starts_with("command 1, AskForTagged"), "{text}");
}

#[test]
fn a_command_that_needs_a_version_above_the_binary_fails() {
    let what = "returns 2 for the command FromVersion2, but `VERSION` is 1";
    assert_fails_with(sometimes(|| Command::FromVersion2), &[what]);
}

#[test]
fn a_command_that_the_state_machine_rejects_counts_as_applied() {
    let test = simulate::<Queue>(|_| Command::AlwaysRejected);
    test.seeds(0..1).run();
}

#[test]
fn a_test_whose_commands_are_all_too_long_fails() {
    let test = simulate(|_| add(40_000)).seeds(0..2);
    assert_fails_with(test, &["no seed has applied", "at most 32704 bytes"]);
}

/// A run draws fewer than 700 commands, so the first seed applies nothing.
#[test]
#[ignore = "the next test runs it, and reads its output"]
fn first_commands_are_too_long() {
    let mut drawn = 0;
    let test = simulate::<Queue>(move |_| {
        drawn += 1;
        add(if drawn <= 700 { 40_000 } else { 1 })
    });
    test.seeds(0..3).run();
}

#[test]
fn some_long_commands_are_printed_and_fail_no_test_even_with_one_seed() {
    for seed in ["", "1"] {
        let output = process::Command::new(env::current_exe().unwrap())
            .args(["--ignored", "first_commands_are_too_long"])
            .env("RAFTBARE_SEED", seed)
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        let printed = String::from_utf8_lossy(&output.stderr);
        assert!(printed.starts_with("simulate: 700 of "), "{printed}");
        assert!(printed.contains("at most 32704 bytes"), "{printed}");
    }
}
