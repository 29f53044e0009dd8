//! A firmware in whose command a variant has moved is refused, with or without an image ID.

use raftbare_embedded::service::{Config, Error, Stop};
use serde::{Deserialize, Serialize};

use super::Bench;

/// Defines a valve whose command has these variants. The last two names open and close it.
macro_rules! valve {
    ($module:ident $version:literal: $($(#[$attribute:meta])* $variant:ident)*; $open:ident $close:ident) => {
        mod $module {
            use super::*;

            #[derive(PartialEq, Serialize, Deserialize)]
            enum Command { $($(#[$attribute])* $variant),* }

            machine!(Valve(bool), Command, $version, |is_open, command| {
                *is_open = command == Command::$open || (*is_open && command != Command::$close);
            });

            /// Flashes all boards, opens and closes the valve this often, and returns whether it is open.
            pub(super) fn run(bench: &mut Bench, cycles: usize) -> Result<bool, Error> {
                let service = bench.flash_all::<Valve>()[0];
                for _ in 0..cycles {
                    bench.write(service, [Command::$open, Command::$close]);
                }
                bench.read(service, |Valve(is_open)| *is_open)
            }
        }
    };
}

valve!(first 0: Open Close; Open Close);
valve!(inserted 0: Beep Open Close; Open Close);
valve!(inserted_v1 1: Beep Open Close; Open Close);
valve!(between_v1 1: Open Beep Close; Open Close);
valve!(swapped_v1 1: Close Open; Open Close);
valve!(renamed 0: Start Halt; Start Halt);
valve!(appended 0: Open Close OpenV2 Beep; Open Close);
valve!(aliased 0: #[serde(alias = "Open")] Begin Close; Begin Close);
valve!(open_ended 0: #[serde(alias = "Start")] Open Close #[serde(other)] Unknown; Open Close);
valve!(reused 0: OpenV1 CloseV1 Open Close; OpenV1 CloseV1);
valve!(reused_otherwise 0: OldOpen Close Open; OldOpen Close);

fn moved<T>(name: &'static str) -> Result<T, Error> {
    Err(Error::Stopped(Stop::Reordered(name)))
}

fn closed_valve(build: Option<u32>, cycles: usize) -> Bench {
    let mut bench = Bench::new(1, 1);
    bench.build = build;
    assert_eq!(first::run(&mut bench, cycles), Ok(false));
    bench
}

#[test]
fn a_moved_variant_is_refused_and_the_previous_firmware_finds_the_data() {
    for (build, cycles) in [(None, 1), (None, 100), (Some(0), 1), (Some(0), 32)] {
        let bench = &mut closed_valve(build, cycles);
        assert_eq!(inserted::run(bench, 0), moved("Command::Open"));
        assert_eq!(inserted_v1::run(bench, 0), moved("Command::Open"));
        assert_eq!(between_v1::run(bench, 0), moved("Command::Close"));
        assert_eq!(swapped_v1::run(bench, 0), moved("Command::Open"));
        bench.run(2_000);
        assert_eq!(first::run(bench, 0), Ok(false));
    }
}

#[test]
fn harmless_edits_of_variants_boot_and_so_do_their_rollbacks() {
    for edit in [
        renamed::run,
        appended::run,
        aliased::run,
        open_ended::run,
        reused::run,
    ] {
        let bench = &mut closed_valve(None, 1);
        assert_eq!(edit(bench, 1), Ok(false));
        bench.run(1_200);
        assert_eq!(first::run(bench, 0), Ok(false));
    }
}

#[test]
fn an_insert_before_any_command_boots_also_after_an_early_power_cut() {
    let bench = &mut closed_valve(None, 0);
    bench.run(2_000);
    assert_eq!(inserted::run(bench, 1), Ok(false));
    assert_eq!(inserted::run(bench, 0), Ok(false));
}

#[test]
fn one_firmware_can_accept_a_reused_name() {
    for next in [first::run, reused_otherwise::run] {
        let bench = &mut closed_valve(None, 1);
        assert_eq!(reused_otherwise::run(bench, 0), moved("Command::Open"));
        bench.cluster.configure = Config::accept_changed_data;
        assert_eq!(reused_otherwise::run(bench, 1), Ok(false));
        bench.cluster.configure = |config| config;
        assert_eq!(next(bench, 0), Ok(false));
        assert!(inserted::run(bench, 0).is_err());
    }
}

#[test]
fn an_image_that_has_run_may_return_with_its_order() {
    let bench = &mut closed_valve(Some(0), 1);
    bench.cluster.configure = Config::accept_changed_data;
    assert_eq!(reused_otherwise::run(bench, 0), Ok(false));
    bench.cluster.configure = |config| config;
    assert_eq!(reused_otherwise::run(bench.rebuild(), 0), Ok(false));
    assert_eq!(first::run(bench, 0), moved("Command::Open"));
    bench.build = Some(0);
    assert_eq!(first::run(bench, 0), Ok(false));
}

/// `VERSION` and `upgrade` are right, but `Night` would take the stored humidity.
#[test]
fn an_insert_with_a_correct_upgrade_stops_at_the_first_board() {
    #[derive(Serialize, Deserialize)]
    enum Old {
        Temperature(i16),
        Humidity(i64),
    }
    #[derive(Serialize, Deserialize)]
    enum New {
        Temperature(i16),
        Night(i64),
        Humidity(i64),
    }
    machine!(House(i64), Old, 0, |humidity, command| {
        if let Old::Humidity(percent) = command {
            *humidity = percent;
        }
    });
    machine!(
        Second((i64, i64)),
        New,
        1,
        |state, command| match command {
            New::Temperature(_) => {}
            New::Night(degrees) => state.0 = degrees,
            New::Humidity(percent) => state.1 = percent,
        },
        |humidity| (0, humidity)
    );
    let mut bench = Bench::new(3, 1);
    let old = bench.flash_all::<House>()[0];
    bench.write(old, [Old::Temperature(20), Old::Humidity(60)]);
    let edited = bench.flash::<Second>(3);
    assert_eq!(bench.read(edited, |_| ()), moved("New::Humidity"));
    bench.write(old, [Old::Temperature(21)]);
    let previous = bench.flash::<House>(3);
    assert_eq!(bench.read(previous, |house| house.0), Ok(60));
}

#[test]
fn commands_of_other_shapes_boot() {
    #[rustfmt::skip]
    #[derive(Serialize, Deserialize)]
    enum Many {
        A0, A1, A2, A3, A4, A5, A6, A7, A8, A9, B0, B1, B2, B3, B4, B5, B6, B7, B8, B9,
        C0, C1, C2, C3, C4, C5, C6, C7, C8, C9, D0, D1, D2, D3, D4, D5, D6, D7, D8, D9 { is_on: bool },
    }
    macro_rules! each {
        ($($type:ty = $command:expr;)*) => {$({
            machine!(Count(u8), $type, 0, |count, _command| *count += 1);
            let mut bench = Bench::new(1, 1);
            bench.fill::<Count>([$command]);
            assert_eq!(bench.rebuild().boot(|count: &Count| count.0), Ok(1), stringify!($type));
        })*};
    }
    each! {
        Many = Many::D9 { is_on: true };
        (u8, Many) = (1, Many::A1);
        () = ();
        Result<u8, String> = Ok(1);
        Option<Box<Many>> = None;
    }
}
