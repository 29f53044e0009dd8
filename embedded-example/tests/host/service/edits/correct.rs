//! Correct programs are neither refused nor reported: not after rebuilds, upgrades, rollbacks or power cuts.

use std::collections::{BTreeMap, BinaryHeap, HashMap, HashSet};

use embassy_futures::join::join;
use embassy_time::Instant;
use raftbare_embedded::service::{Config, Error, Presence, Roll, Service, Status, Stop};
use raftbare_embedded::{Context, StateMachine, decode};
use serde::{Deserialize, Serialize};

use super::{Bench, Sum};
use crate::seeds::seeds_or;
use crate::service::new_service;

/// Hash maps, floats with NaN, a heap, a timer, presence and a cache. Version 1 doubles the amounts, and version 2 counts in tenths.
#[derive(Default, Clone, Serialize, Deserialize)]
struct Plant<const VERSION: u32> {
    sum: u64,
    sets: HashMap<u8, HashSet<u8>>,
    roots: BTreeMap<String, f32>,
    heap: BinaryHeap<u8>,
    boards: Presence,
    due: Option<u64>,
    woken: (u64, u64),
    #[serde(skip)]
    cache: u32,
}

#[derive(Serialize, Deserialize)]
enum Order {
    Roll(Roll),
    Put(u8),
}

impl<const VERSION: u32> StateMachine for Plant<VERSION> {
    type Command = Order;
    type Answer = ();
    const VERSION: u32 = VERSION;

    fn apply(&mut self, order: Order, context: &Context) {
        self.cache += 1;
        let number = match order {
            Order::Roll(roll) => return self.boards.apply(roll, context),
            Order::Put(number) => number,
        };
        self.sum += (1 + u64::from(context.version >= 1)) * if VERSION >= 2 { 10 } else { 1 };
        let set = self.sets.entry(number % 8).or_default();
        if !set.remove(&(number % 40)) {
            set.insert(number % 40);
        }
        let root = (f32::from(number) - 90.0).sqrt();
        self.roots.insert(format!("n{}", number % 5), root);
        self.heap.push(number);
        if self.heap.len() > 6 {
            self.heap.pop();
        }
        self.due = Some(context.time_ms + u64::from(number));
    }

    fn upgrade(version: u32, state: &[u8]) -> Option<Self> {
        let mut plant: Self = decode(state)?;
        plant.sum *= if version < 2 && VERSION >= 2 { 10 } else { 1 };
        Some(plant)
    }

    fn wakes_at(&self) -> Option<u64> {
        self.due
    }

    fn wake(&mut self, context: &Context) {
        (self.due, self.woken) = (None, (context.index, context.time_ms));
    }
}

/// A plant of any version.
trait AnyPlant {
    fn put(&self, bench: &mut Bench, number: u8) -> Result<(), Error>;
    fn tenths(&self, bench: &mut Bench) -> Result<u64, Error>;
    fn health(&self) -> (Option<Stop>, Status);
}

impl<const VERSION: u32> AnyPlant for Service<Plant<VERSION>> {
    fn put(&self, bench: &mut Bench, number: u8) -> Result<(), Error> {
        bench.cluster.wait(self.write(Order::Put(number)))
    }

    fn tenths(&self, bench: &mut Bench) -> Result<u64, Error> {
        bench.read(self, |plant| plant.sum * if VERSION >= 2 { 1 } else { 10 })
    }

    fn health(&self) -> (Option<Stop>, Status) {
        (self.stopped(), self.status())
    }
}

/// Boots a board with an image that it has never seen.
fn rebuilt<const VERSION: u32>(bench: &mut Bench, id: usize) -> &'static dyn AnyPlant {
    let (service, image) = (
        new_service::<Plant<VERSION>>(),
        bench.rebuild().image::<()>(),
    );
    bench.cluster.boards.power_off(id);
    bench.cluster.boards.power_on(id, |parts| {
        let config = Config::new(parts.id, parts.seed).first_nodes(&[1, 2, 3]);
        let node = service.run(config, parts.ports, parts.store, image);
        let presence = service.track_presence(|plant| &plant.boards, Order::Roll);
        Box::pin(async { join(node, presence).await.0 })
    });
    service
}

#[test]
fn random_rebuilds_upgrades_and_power_cuts_cause_no_refusal_and_no_alarm() {
    for seed in seeds_or(0..4) {
        let (bench, mut versions) = (&mut Bench::new(3, seed), [0; 3]);
        let start = |bench: &mut Bench, at: usize, version: usize| {
            [rebuilt::<0>, rebuilt::<1>, rebuilt::<2>][version](bench, at + 1)
        };
        let check = |all: &[&dyn AnyPlant; 3]| {
            for (stop, status) in all.map(AnyPlant::health) {
                assert_eq!(stop, None, "seed {seed}");
                assert!(status.members.differing.is_empty(), "seed {seed}");
            }
        };
        let mut all = [0, 1, 2].map(|at| start(bench, at, 0));
        for round in 0..18 {
            let at = bench.below(3);
            let absent = (bench.below(2) == 0).then_some((at + 1) % 3);
            absent.inspect(|at| bench.cluster.boards.power_off(at + 1));
            // After 120 writes, the absent board needs the leader's snapshot.
            for _ in 0..[3, 3, 12, 12, 30, 120][bench.below(6)] {
                let number = bench.below(256) as u8;
                // A board of an older version can have lost its state to a newer snapshot.
                if all[at].put(bench, number).is_err() {
                    break;
                }
                check(&all);
            }
            if round % 3 == 2 {
                let next = round / 3 % 3;
                versions[next] += 1;
                all[next] = start(bench, next, versions[next]);
            }
            absent.inspect(|&at| all[at] = start(bench, at, versions[at]));
            for _ in 0..=bench.below(3) {
                bench.run_a_while();
                check(&all);
                let victims = [1, 2, 4, 7, 7][bench.below(5)];
                for at in (0..3).filter(|at| victims >> at & 1 == 1) {
                    all[at] = start(bench, at, versions[at]);
                }
            }
            bench.run(if round % 2 == 0 { 3_000 } else { 500 });
            check(&all);
        }
        let sums = all.map(|plant| plant.tenths(bench).unwrap());
        assert!(
            sums[0] > 1_000 && sums == [sums[0]; 3],
            "seed {seed}: {sums:?}"
        );
    }
}

#[test]
fn an_upgrade_may_give_the_state_another_form() {
    machine!(Tenths(i64), i64, 1, |sum, n| *sum += 10 * n, |old| 10 * old);
    machine!(Front((u8, i64)), i64, 1, |state, n| state.1 += n, |old| (
        0, old
    ));
    machine!(
        Back((i64, u8)),
        i64,
        1,
        |state, n| *state = (state.0 + n, 20),
        |old| (old, 20)
    );
    for writes in [3, 85] {
        let mut bench = Bench::new(1, 1);
        bench.fill::<Sum>(vec![1; writes]);
        let image = bench.cluster.boards.image(1);
        let upgrades: [fn(&mut Bench) -> _; 3] = [
            |bench| bench.boot(|state: &Tenths| state.0 / 10),
            |bench| bench.boot(|state: &Front| state.0.1),
            |bench| bench.boot(|state: &Back| state.0.0),
        ];
        for upgrade in upgrades {
            bench.cluster.boards.power_off(1);
            bench.cluster.boards.write_image(1, image.clone());
            assert_eq!(upgrade(&mut bench), Ok(writes as i64));
        }
    }
}

#[test]
fn an_upgrade_with_a_lenient_decoder_may_append_a_field() {
    #[derive(Serialize, Deserialize)]
    struct Limited(u8, u8);
    impl Default for Limited {
        fn default() -> Self {
            Self(0, 20)
        }
    }
    impl StateMachine for Limited {
        type Command = u8;
        type Answer = ();
        const VERSION: u32 = 1;

        fn apply(&mut self, level: u8, _: &Context) {
            *self = Self(level, self.1);
        }

        fn upgrade(_: u32, state: &[u8]) -> Option<Self> {
            Some(Self(*state.first()?, 20))
        }
    }
    machine!(Level(u8), u8, 0, |level, n| *level = n);
    let mut bench = Bench::new(1, 1);
    bench.fill::<Level>([7]);
    assert_eq!(
        bench.boot(|state: &Limited| (state.0, state.1)),
        Ok((7, 20))
    );
}

#[test]
fn the_upgrade_of_one_board_is_rolled_back_with_a_rebuild() {
    machine!(Tenths(i64), i64, 1, |sum, n| *sum += 10 * n, |old| 10 * old);
    let mut bench = Bench::new(3, 1);
    let old = bench.fill::<Sum>([1; 3])[0];
    let canary = bench.flash::<Tenths>(3);
    bench.write(canary, [1]);
    bench.write(old, [1]);
    bench.run(1_200);
    assert_eq!(bench.rebuild().total::<1>(), Ok(5));
}

#[test]
fn a_state_may_be_tidied_up() {
    machine!(Flat((u8, Vec<u8>, u16)), u8, 0, |state, n| *state =
        (n, vec![n; 3], 300));
    machine!(
        Nested((u8, (String, u64), Option<u8>)),
        u8,
        0,
        |state, n| {
            *state = (n, (char::from(n).to_string().repeat(3), 300), None);
        }
    );
    let mut bench = Bench::new(1, 1);
    bench.fill::<Flat>([65]);
    assert_eq!(bench.boot(|nested: &Nested| nested.0.0), Ok(65));
}

#[test]
fn any_edit_boots_before_the_first_command() {
    #[derive(Clone, Serialize, Deserialize)]
    struct Limit(u8);
    impl Default for Limit {
        fn default() -> Self {
            Self(9)
        }
    }
    machine!(Limited(Limit), u8, 0, |limit, n| *limit = Limit(n));
    let mut bench = Bench::new(1, 1);
    bench.fill::<Sum>([]);
    bench.run(2_000);
    assert_eq!(bench.boot(|limited: &Limited| limited.0.0), Ok(9));
}

// This breaks the rule of determinism, in a field that no decision reads.
machine!(Stamped((u32, u64)), (), 0, |state, _command| {
    *state = (state.0 + 1, Instant::now().as_millis());
});

#[test]
fn an_image_that_is_not_deterministic_survives_power_cuts() {
    let (mut bench, mut count) = (Bench::new(1, 1), 0);
    for cut in 0..20 {
        let writes = bench.below(40);
        bench.fill::<Stamped>(vec![(); writes]);
        count += writes as u32;
        bench.flash::<Stamped>(1);
        bench.run_a_while();
        assert_eq!(bench.boot(|state: &Stamped| state.0.0), Ok(count), "{cut}");
    }
}

#[test]
fn its_rebuild_has_a_way_on_that_keeps_the_data() {
    let mut bench = Bench::new(1, 1);
    bench.fill::<Stamped>([(); 85]);
    let count = |bench: &mut Bench| bench.boot(|state: &Stamped| state.0.0);
    assert_eq!(count(bench.rebuild()), Err(Error::Stopped(Stop::Changed)));
    bench.cluster.configure = Config::accept_changed_data;
    assert_eq!(count(bench.rebuild()), Ok(85));
    // That image is known now, although its power has failed at once.
    bench.cluster.configure = |config| config;
    assert_eq!(count(&mut bench), Ok(85));
}
