//! `simulate` finds the mistakes in users' state machines, and explains them.

use std::cell::Cell;
use std::collections::{BTreeMap, HashMap};
use std::panic::{AssertUnwindSafe, catch_unwind};

use raftbare_service::{Context, StateMachine};
use raftbare_sim::random::Random;
use raftbare_sim::simulate;
use serde::{Deserialize, Serialize};

/// The time of the last command.
#[derive(Default, Serialize, Deserialize)]
struct Stamp(u64);

impl StateMachine for Stamp {
    type Command = u8;
    type Answer = ();

    fn apply(&mut self, command: u8, context: &Context) {
        assert_ne!(command, 7, "unlucky");
        self.0 = context.time_ms;
    }
}

/// A server would skip the command, and go on.
#[test]
fn a_panic_fails_the_run_with_its_command_and_seed() {
    let text = failure::<Stamp>(|random| random.below(50) as u8);
    for part in [
        "has panicked at command ",
        ", 7: ",
        "unlucky",
        "RAFTBARE_SEED=0",
    ] {
        assert!(text.contains(part), "{text}");
    }
    let text = failure::<Stamp>(|_| panic!("no command"));
    assert!(text.contains("panicked: no command\n\nseed 0"), "{text}");
}

/// The entries of session expiry advance the time too. Seeds 0 to 19 have some.
#[test]
fn a_condition_is_checked_only_when_the_state_machine_has_run() {
    simulate::<Stamp>(|_| 0)
        .always(|stamp, context| stamp.0 == context.time_ms)
        .run();
}

#[test]
fn each_condition_is_checked_and_the_violated_one_is_named() {
    let line = line!() + 4;
    let run = || {
        simulate::<Stamp>(|_| 0)
            .always(|_, _| true)
            .always(|stamp, _| stamp.0 < 1_000)
            .always(|_, _| true)
            .run();
    };
    let panic = catch_unwind(run).expect_err("the second condition is violated");
    let text = panic.downcast::<String>().expect("a text");
    assert!(text.contains(", 0. The state is Stamp(1"), "{text}");
    assert!(text.contains(&format!("at {}:{line}:", file!())), "{text}");
}

/// The panic message of `run`.
fn failure<M: StateMachine>(next: impl FnMut(&mut Random) -> M::Command + 'static) -> String {
    let run = || simulate::<M>(next).seeds(0..20).run();
    let panic = catch_unwind(AssertUnwindSafe(run)).expect_err("the mistake is found");
    *panic.downcast::<String>().expect("a text")
}

#[derive(Default, Serialize, Deserialize)]
struct Hashed(HashMap<u64, u64>);

impl StateMachine for Hashed {
    type Command = u64;
    type Answer = u64;

    fn apply(&mut self, key: u64, _context: &Context) -> u64 {
        *self.0.entry(key).and_modify(|it| *it += 1).or_default()
    }
}

#[test]
fn a_nondeterministic_order_in_the_state_is_detected() {
    let text = failure::<Hashed>(|random| random.below(100));
    assert!(
        text.contains("`state.0` has its keys in another order"),
        "{text}"
    );
    assert!(
        text.contains("RAFTBARE_SEED=0 cargo test mistakes::a_nondeterministic_order"),
        "{text}"
    );
}

thread_local! {
    static CALLS: Cell<u64> = const { Cell::new(0) };
}

#[derive(Default, Serialize, Deserialize)]
struct Impure;

impl StateMachine for Impure {
    type Command = u64;
    type Answer = u64;

    fn apply(&mut self, _: u64, _context: &Context) -> u64 {
        CALLS.set(CALLS.get() + 1);
        CALLS.get()
    }
}

#[test]
fn an_answer_from_outside_of_the_state_is_found() {
    let text = failure::<Impure>(|random| random.below(100));
    assert!(text.contains(": `answer` is "), "{text}");
}

/// Forgets a field in its snapshots. Only the command 7 shows that.
#[derive(Default, Serialize, Deserialize)]
struct Forgetful {
    marks: BTreeMap<String, Vec<bool>>,
    #[serde(skip)]
    is_used: bool,
}

impl StateMachine for Forgetful {
    type Command = Option<u64>;
    type Answer = ();
    const VERSION: u32 = 3;
    const OLDEST_VERSION: u32 = 3;
    const QUORUM_TIME_SINCE: Option<u32> = Some(3);

    fn apply(&mut self, command: Option<u64>, context: &Context) {
        assert_eq!(context.version, 3);
        let was_used = std::mem::replace(&mut self.is_used, true);
        if command == Some(7) {
            self.marks.entry("a".into()).or_default().push(was_used);
        }
    }
}

#[test]
fn the_first_diverging_command_is_reported_with_the_difference() {
    let what = r#", Some(7): `state.marks["a"][0]` is true in one, and false in the other."#;
    let difference = raftbare_service::check::<Forgetful>((0..20).map(Some), 1).unwrap_err();
    assert!(
        format!("{difference:?}").contains(&format!("command 7{what}")),
        "{difference}"
    );
    let text = failure::<Forgetful>(|random| Some(random.below(10)));
    assert!(text.contains(what), "{text}");
    let (before, _) = text.split_once(what).unwrap();
    let index = before.rsplit(' ').next().unwrap();
    let end_of_list = format!(" {index}  Some(7)\n\nTo repeat");
    assert!(text.contains(&end_of_list), "{text}");
}
