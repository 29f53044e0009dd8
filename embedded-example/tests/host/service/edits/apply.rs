//! A new image that gets another state from the stored commands is refused.

use raftbare_embedded::service::{Config, Error, Stop};

use super::{Bench, Sum};

fn changed<T>() -> Result<T, Error> {
    Err(Error::Stopped(Stop::Changed))
}

fn filled(count: usize, writes: usize) -> Bench {
    let mut bench = Bench::new(count, 1);
    bench.fill::<Sum>(vec![1; writes]);
    bench
}

#[test]
fn an_edit_is_refused_at_all_boards_and_the_previous_image_finds_the_data() {
    let mut bench = filled(3, 10);
    assert_eq!(bench.total::<2>(), changed());
    bench.run(2_000);
    assert_eq!(bench.total::<1>(), Ok(10));
}

#[test]
fn two_swapped_outputs_are_refused() {
    macro_rules! each {
        ($($state:ty: $dark:expr;)*) => {$({
            machine!(Lamps($state), usize, 0, |lamps, at| { *lamps = $dark; lamps[at] = true });
            machine!(Swapped($state), usize, 0, |lamps, at| { *lamps = $dark; lamps[1 - at] = true });
            let mut bench = Bench::new(1, 1);
            bench.fill::<Lamps>([0]);
            assert_eq!(bench.boot(|_: &Swapped| ()), changed(), stringify!($state));
        })*};
    }
    each! {
        [bool; 2]: [false; 2];
        Vec<bool>: vec![false; 2];
    }
}

/// The bursts use up the budget of commit marks, and cross snapshots.
#[test]
fn an_edit_is_refused_on_a_busy_board() {
    let (mut bench, mut total) = (filled(1, 0), 0);
    let service = bench.flash::<Sum>(1);
    for _ in 0..20 {
        bench.write(service, [1; 3]);
        bench.run(1_000);
        total += 3;
    }
    for round in 0..40 {
        let image = bench.cluster.boards.image(1);
        // Directly after a snapshot, the edit has no command to change.
        let edited = bench.total::<2>();
        assert!(
            [changed(), Ok(total)].contains(&edited),
            "{round}: {edited:?}"
        );
        bench.cluster.boards.power_off(1);
        bench.cluster.boards.write_image(1, image);
        let service = bench.flash::<Sum>(1);
        let writes = 1 + bench.below(30);
        bench.write(service, vec![1; writes]);
        bench.run(100);
        total += writes as i64;
    }
}

#[test]
fn power_cuts_in_a_first_and_in_a_refused_boot_change_nothing() {
    let mut bench = filled(1, 85);
    let image = bench.cluster.boards.image(1);
    for ms in 0..120 {
        bench.cluster.boards.power_off(1);
        bench.cluster.boards.write_image(1, image.clone());
        bench.flash::<Sum<2>>(1);
        bench.run(ms);
        bench.rebuild().flash::<Sum>(1);
        bench.run(ms);
        assert_eq!(bench.total::<2>(), changed(), "{ms} ms");
        assert_eq!(bench.rebuild().total::<1>(), Ok(85), "{ms} ms");
    }
}

#[test]
fn a_rolling_edit_under_writes_stops_at_the_first_board() {
    let (mut bench, mut total) = (Bench::new(3, 1), 0);
    let mut all = bench.flash_all::<Sum>();
    for round in 0..9 {
        let (at, writes) = (round % 3, 9 + bench.below(30));
        bench.write(all[(at + 1) % 3], vec![1; writes]);
        let edited = bench.rebuild().flash::<Sum<2>>(at + 1);
        bench.write(all[(at + 1) % 3], [1; 5]);
        assert_eq!(bench.read(edited, |_| ()), changed(), "{round}");
        total += writes as i64 + 5;
        all[at] = bench.flash(at + 1);
        assert_eq!(bench.read(all[at], |sum| sum.total), Ok(total), "{round}");
    }
}

#[test]
fn a_spare_that_has_received_a_snapshot_refuses_an_edit() {
    let mut bench = Bench::new(3, 1);
    let all = bench.fill::<Sum>([1; 100]);
    bench.cluster.boards.power_off(3);
    bench.cluster.boards.replace_flash(3);
    bench.rebuild().flash::<Sum>(3);
    bench.run(4_000);
    assert_eq!(bench.cluster.wait(all[0].replace_node(3)), Ok(()));
    bench.write(all[0], [1; 5]);
    bench.run(1_200);
    let edited = bench.flash::<Sum<2>>(3);
    assert_eq!(bench.read(edited, |_| ()), changed());
    let rebuilt = bench.rebuild().flash::<Sum>(3);
    assert_eq!(bench.read(rebuilt, |sum| sum.total), Ok(105));
}

#[test]
fn a_raised_version_does_not_hide_an_edit() {
    machine!(Edited(i64), i64, 1, |total, amount| *total += 2 * amount);
    machine!(Same(i64), i64, 1, |total, amount| *total += amount);
    for writes in [3, 85] {
        let mut bench = filled(1, writes);
        assert_eq!(bench.boot(|_: &Edited| ()), changed());
        assert_eq!(bench.boot(|same: &Same| same.0), Ok(writes as i64));
    }
}

#[test]
fn an_accepted_edit_is_guarded_in_turn_and_can_be_reverted() {
    let mut bench = filled(1, 5);
    bench.cluster.configure = Config::accept_changed_data;
    assert_eq!(bench.total::<2>(), Ok(10));
    bench.cluster.configure = |config| config;
    assert_eq!(bench.rebuild().total::<2>(), Ok(10));
    assert_eq!(bench.total::<1>(), changed());
    bench.build = Some(0);
    assert_eq!(bench.total::<1>(), Ok(5));
    assert_eq!(bench.rebuild().rebuild().total::<2>(), changed());
}

#[test]
fn the_last_eight_images_are_never_refused() {
    for (later_images, expected) in [(7, Ok(5)), (8, changed())] {
        let mut bench = filled(1, 5);
        bench.cluster.configure = Config::accept_changed_data;
        for _ in 0..later_images {
            assert_eq!(bench.rebuild().total::<2>(), Ok(10));
        }
        bench.cluster.configure = |config| config;
        bench.build = Some(0);
        assert_eq!(bench.total::<1>(), expected);
    }
}
