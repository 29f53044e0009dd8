//! State machines of users in simulated clusters: good ones pass, and mistakes are found.

use std::cell::Cell;
use std::collections::{BTreeMap, HashMap};
use std::panic::{AssertUnwindSafe, catch_unwind};

use crate::seeds::seeds_or;
use raftbare::NodeId;
use raftbare_service::{Context, StateMachine};
use raftbare_sim::random::Random;
use raftbare_sim::service::Condition;
use raftbare_sim::service::world::World;
use raftbare_sim::simulate;
use serde::{Deserialize, Serialize};

/// The owner of each lock, and the time at which the lock expires.
#[derive(Default, Serialize, Deserialize)]
struct Locks(BTreeMap<String, (String, u64)>);

#[derive(Serialize, Deserialize)]
enum Command {
    Take {
        lock: String,
        owner: String,
        lease_ms: u64,
    },
    Release {
        lock: String,
        owner: String,
    },
}

impl StateMachine for Locks {
    type Command = Command;
    type Answer = bool;

    /// Returns whether `owner` held the lock or got it.
    fn apply(&mut self, command: Command, context: &Context) -> bool {
        self.0.retain(|_, (_, end)| *end > context.time_ms);
        let (Command::Take { lock, owner, .. } | Command::Release { lock, owner }) = &command;
        let is_mine = self.0.get(lock).is_none_or(|(holder, _)| holder == owner);
        match command {
            _ if !is_mine => {}
            Command::Take {
                lock,
                owner,
                lease_ms,
            } => {
                let end = context.time_ms + lease_ms;
                self.0.insert(lock, (owner, end));
            }
            Command::Release { lock, .. } => drop(self.0.remove(&lock)),
        }
        is_mine
    }
}

fn draw(random: &mut Random) -> Command {
    let (lock, owner) = ("pump".into(), format!("board {}", random.below(3)));
    match random.below(4) {
        0 => Command::Release { lock, owner },
        _ => Command::Take {
            lock,
            owner,
            lease_ms: 500,
        },
    }
}

#[test]
fn a_lock_has_one_owner_at_a_time() {
    simulate::<Locks>(draw)
        .seeds(0..60)
        .always(|locks, context| {
            let mut ends = locks.0.values().map(|it| it.1);
            ends.all(|end| end <= context.time_ms + 500)
        })
        .run();
}

#[test]
fn simulations_cover_enough_writes_reads_and_snapshots() {
    let (mut writes, mut reads, mut snapshots) = (0, 0, 0);
    for seed in seeds_or(100..130) {
        let mut next = draw;
        let always: Condition<Locks> = Box::new(|_, _| true);
        let mut world = World::new(seed, &mut next, &always);
        assert_eq!(world.run(), Ok(()), "seed {seed}");
        let answered = world.answered();
        (writes, reads) = (writes + answered.0, reads + answered.1);
        snapshots += world.replayed_snapshots();
    }
    println!("{writes} writes, {reads} reads, {snapshots} replayed snapshots");
    assert!(snapshots > 200, "{snapshots}");
    assert!(writes > 8_000 && reads > 3_000, "{writes}, {reads}");
}

#[test]
fn the_nodes_run_the_maintenance_steps_of_a_server() {
    let (mut expired, mut compared, mut diagnosed) = (0, 0, 0);
    for seed in seeds_or(0..20) {
        let mut next = draw;
        let always: Condition<Locks> = Box::new(|_, _| true);
        let mut world = World::new(seed, &mut next, &always);
        assert_eq!(world.run(), Ok(()), "seed {seed}");
        expired += world.expired_sessions();
        for (id, node) in world.cluster().processes() {
            let check = node.control.as_ref().unwrap().consistency_check();
            compared += (1..=5)
                .filter(|&it| check.equal_at(NodeId::new(it)) > 0)
                .count();
            diagnosed += world.cluster().hosts[&id].leader_changes.len();
        }
    }
    println!("{expired} expired sessions, {compared} equal checksums, {diagnosed} leader changes");
    assert!(expired >= 5 && compared >= 5 && diagnosed >= 20);
}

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
        text.contains("RAFTBARE_SEED=0 cargo test service::a_nondeterministic_order"),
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
