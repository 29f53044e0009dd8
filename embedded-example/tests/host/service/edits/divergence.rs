//! Boards whose states differ say so, and keep working.

use embassy_futures::join::join;
use raftbare_embedded::service::{Config, Service};
use raftbare_embedded::{Context, StateMachine};
use serde::{Deserialize, Serialize};

use super::{Bench, Sum};
use crate::seeds::seeds_or;
use crate::service::new_service;
use crate::support::wire::Wire;

// Only a negative amount shows this edit, so the check at boot passes before the first one.
machine!(Absolute(i64), i64, 0, |sum, n| *sum += n.abs());

/// The time in which three boards learn of a difference, or of its end.
const SPREAD_MS: u64 = 8_000;

fn differing<M: StateMachine>(service: &Service<M>) -> Vec<u8> {
    let status = service.status();
    let differing = Vec::from_iter(status.members.differing.iter());
    assert!(differing.is_empty() || !status.to_string().ends_with(" healthy"));
    differing
}

/// Returns the boards with the right firmware, and the one with the edit.
fn diverged(
    bench: &mut Bench,
    odd: usize,
    leads: bool,
) -> (Vec<&'static Service<Sum>>, &'static Service<Absolute>) {
    let mut others = bench.fill::<Sum>([5]);
    others.remove(odd - 1);
    let edited = bench.flash::<Absolute>(odd);
    bench.run(4_000);
    while let Some(leader) = edited.status().leader.map(usize::from)
        && (leader == odd) != leads
    {
        bench.cluster.isolate(leader, true);
        bench.run(3_000);
        bench.cluster.isolate(leader, false);
        bench.run(4_000);
    }
    assert!(edited.status().members.is_healthy());
    bench.write(others[0], [-1]);
    bench.run(SPREAD_MS);
    (others, edited)
}

#[test]
fn all_boards_name_the_difference_and_keep_working_until_the_firmware_is_corrected() {
    for (odd, leads) in [(1, false), (2, false), (3, false), (1, true), (3, true)] {
        let mut bench = Bench::new(3, 1);
        let (others, edited) = diverged(&mut bench, odd, leads);
        let odd_id = odd as u8;
        assert_eq!(
            differing(edited),
            Vec::from_iter((1..=3).filter(|&id| id != odd_id))
        );
        assert!(others.iter().all(|other| differing(other) == [odd_id]));

        let mut watcher = edited.watch();
        bench.run(500);
        assert!(bench.cluster.wait(watcher.changed()).is_current());
        bench.write(edited, [1]);
        assert_eq!(bench.read(edited, |sum| sum.0), Ok(7));
        assert_eq!(bench.read(others[1], |sum| sum.total), Ok(5));

        let corrected = bench.flash::<Sum>(odd);
        bench.run(SPREAD_MS);
        for service in others.iter().chain([&corrected]) {
            assert!(service.status().members.is_healthy(), "{odd} {leads}");
        }
    }
}

#[test]
fn a_verdict_outlasts_a_burst_of_writes_and_a_failover() {
    let mut bench = Bench::new(5, 1);
    let (others, edited) = diverged(&mut bench, 5, false);
    bench.run(SPREAD_MS);
    let leader = edited.status().leader.unwrap();
    bench.cluster.boards.power_off(leader.into());
    let running = Vec::from_iter(others.iter().filter(|other| other.status().id != leader));
    for _ in 0..150 {
        bench.write(running[0], [1]);
        assert!(running.iter().all(|other| differing(other) == [5]));
    }
}

#[test]
fn a_verdict_ends_when_the_board_is_removed_or_sends_no_sum() {
    for is_removed in [true, false] {
        let mut bench = Bench::new(3, 1);
        let (others, _) = diverged(&mut bench, 3, false);
        assert_eq!(differing(others[0]), [3]);
        if is_removed {
            assert_eq!(bench.cluster.wait(others[0].remove_node(3)), Ok(()));
            bench.cluster.boards.power_off(3);
        } else {
            bench.build = None;
            bench.flash::<Sum>(3);
        }
        bench.run(SPREAD_MS);
        assert!(
            others
                .iter()
                .all(|other| other.status().members.is_healthy())
        );
    }
}

#[test]
fn a_spare_with_an_edit_is_named_at_the_console() {
    let mut bench = Bench::new(3, 1);
    bench.fill::<Sum>([1; 5]);
    let (service, image, output) = (new_service::<Sum>(), bench.image::<Sum>(), Wire::default());
    bench.cluster.boards.power_off(1);
    bench.cluster.boards.power_on(1, |parts| {
        let config = Config::new(parts.id, parts.seed).first_nodes(&[1, 2, 3]);
        let node = service.run(config, parts.ports, parts.store, image);
        let console = service.console(Wire::default(), output.clone());
        Box::pin(async { join(node, console).await.0 })
    });
    bench.cluster.boards.power_off(3);
    bench.cluster.boards.replace_flash(3);
    bench.flash::<Sum<2>>(3);
    bench.run(4_000);
    assert_eq!(bench.cluster.wait(service.replace_node(3)), Ok(()));
    let mut text = Vec::new();
    for _ in 0..SPREAD_MS + 4_000 {
        bench.run(1);
        text.extend(output.take(64));
    }
    let text = String::from_utf8(text).unwrap();
    let last = text.lines().last().unwrap();
    assert!(last.starts_with("* node 3 has another state"), "{text}");
    assert!(last.trim().ends_with("replace it"), "{text}");
}

#[test]
fn a_timer_that_never_lets_the_writes_pause_hides_no_difference() {
    #[derive(Default, Serialize, Deserialize)]
    struct Blinker<const STEP: u64> {
        period_ms: u64,
        due_ms: Option<u64>,
        count: u64,
    }
    impl<const STEP: u64> StateMachine for Blinker<STEP> {
        type Command = u64;
        type Answer = ();

        fn apply(&mut self, period_ms: u64, context: &Context) {
            self.period_ms = period_ms;
            self.wake(context);
        }

        fn wakes_at(&self) -> Option<u64> {
            self.due_ms
        }

        fn wake(&mut self, context: &Context) {
            self.due_ms = Some(self.due_ms.unwrap_or(context.time_ms) + self.period_ms);
            self.count += STEP;
        }
    }
    for (period_ms, seed) in [25, 100, 250, 500, 1_000]
        .into_iter()
        .flat_map(|ms| seeds_or(0..4).map(move |seed| (ms, seed)))
    {
        let mut bench = Bench::new(3, seed);
        let others = [1, 2].map(|id| bench.flash::<Blinker<1>>(id));
        let ms = bench.below(500);
        bench.run(ms as u64);
        let edited = bench.flash::<Blinker<2>>(3);
        bench.write(edited, [period_ms]);
        let is_known = (0..60).any(|_| {
            bench.run(1_000);
            differing(edited) == [1, 2] && others.iter().all(|other| differing(other) == [3])
        });
        assert!(is_known, "{period_ms} ms, seed {seed}");
    }
}

#[test]
fn the_advice_repairs_boards_that_all_differ() {
    let mut bench = Bench::new(3, 1);
    let first = bench.flash::<Sum<2>>(1);
    bench.flash::<Sum<3>>(2);
    bench.flash::<Sum<4>>(3);
    bench.write(first, [5]);
    bench.run(SPREAD_MS);
    assert_eq!(differing(first), [2, 3]);
    bench.cluster.configure = Config::accept_changed_data;
    let all = bench.fill::<Sum>([1]);
    bench.run(SPREAD_MS);
    assert!(all.iter().all(|board| board.status().members.is_healthy()));
    bench.cluster.configure = |config| config;
    assert_eq!(bench.rebuild().total::<1>(), Ok(6));
}

#[test]
fn another_version_or_a_board_that_lags_is_no_difference() {
    machine!(Tenths(i64), i64, 1, |sum, n| *sum += 10 * n, |old| 10 * old);
    let mut bench = Bench::new(3, 1);
    let all = bench.fill::<Sum>([1; 3]);
    let upgraded = bench.flash::<Tenths>(3);
    for round in 0..60 {
        bench.cluster.isolate(2, round % 10 < 3);
        bench.write(all[0], [1]);
        bench.run_a_while();
        assert!(differing(upgraded).is_empty());
        assert!(all[..2].iter().all(|old| differing(old).is_empty()));
    }
}
