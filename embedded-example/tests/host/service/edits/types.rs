//! A firmware in which a nested field or variant has moved is refused, and a correct one never is.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};

use raftbare_embedded::service::{Error, Service, Stop};
use raftbare_embedded::{Board, Context, Note, StateMachine, decode};
use raftbare_service::encode;
use serde::{Deserialize, Serialize};

use super::Bench;
use crate::seeds::seeds_or;

/// Defines a car park with these vehicles, this tariff and this state. A `VERSION` and an `upgrade` can follow.
macro_rules! park {
    ($module:ident { $($vehicle:ident)* } { $($price:ident: $number:ty),* } { $($field:ident: $type:ty),* } $($more:item)*) => {
        mod $module {
            use super::*;

            #[derive(Clone, Serialize, Deserialize)]
            pub(super) enum Vehicle { $($vehicle),* }

            #[derive(Default, Clone, Serialize, Deserialize)]
            pub(super) struct Tariff { $(pub(super) $price: $number),* }

            #[derive(Serialize, Deserialize)]
            pub(super) enum Command { Enter { ticket: u8, vehicle: Vehicle }, Tariff(Tariff) }

            #[derive(Default, Clone, Serialize, Deserialize)]
            pub(super) struct Park { $($field: $type),* }

            impl StateMachine for Park {
                type Command = Command;
                type Answer = ();

                fn apply(&mut self, command: Command, _: &Context) {
                    match command {
                        Command::Enter { ticket, vehicle } => drop(self.inside.insert(ticket, vehicle)),
                        Command::Tariff(tariff) => self.tariff = tariff,
                    }
                }

                $($more)*
            }

            pub(super) const FIRMWARE: Firmware = Firmware {
                flash: |bench, id| {
                    let service = bench.flash::<Park>(id);
                    let data = |park: &Park| encode(&(&park.tariff, &park.inside)).unwrap();
                    Box::new(move |bench| bench.read(service, data))
                },
            };
        }
    };
}

type Read = Box<dyn Fn(&mut Bench) -> Result<Vec<u8>, Error>>;

struct Firmware {
    /// Returns a function that reads the encoded tariff and vehicles at that board.
    flash: fn(&mut Bench, usize) -> Read,
}

type Inside<V> = BTreeMap<u8, V>;

park!(first { Car Van } { day: u16, night: u16 } { tariff: Tariff, inside: Inside<Vehicle> });
park!(inserted { Bike Car Van } { day: u16, night: u16 } { tariff: Tariff, inside: Inside<Vehicle> });
park!(swapped { Car Van } { night: u16, day: u16 } { tariff: Tariff, inside: Inside<Vehicle> });
park!(signed { Car Van } { day: i16, night: u16 } { tariff: Tariff, inside: Inside<Vehicle> });
park!(without_upgrade { Car Van } { day: u16, night: u16 } { inside: Inside<Vehicle>, tariff: Tariff }
    const VERSION: u32 = 1;
);
park!(harmless { Car Lorry Bus } { by_day: u32, night: u16 } { tariff: Tariff, inside: Inside<Vehicle> });
park!(with_upgrade { Car Van } { day: u16, night: u16 } { inside: Inside<Vehicle>, tariff: Tariff }
    const VERSION: u32 = 1;
    fn upgrade(_: u32, state: &[u8]) -> Option<Self> {
        decode(state).map(|(tariff, inside)| Self { inside, tariff })
    }
);

const DATA: [u8; 7] = [25, 9, 2, 1, 0, 2, 1];

/// Returns a board of a cluster with [`DATA`], after this many writes of the tariff.
fn fill(bench: &mut Bench, tariffs: usize) -> &'static Service<first::Park> {
    use first::{Command, Tariff, Vehicle};
    let vehicles = [(1, Vehicle::Car), (2, Vehicle::Van)];
    let vehicles = vehicles.map(|(ticket, vehicle)| Command::Enter { ticket, vehicle });
    let tariffs = (0..tariffs).map(|_| Command::Tariff(Tariff { day: 25, night: 9 }));
    bench.fill::<first::Park>(vehicles.into_iter().chain(tariffs))[0]
}

/// Flashes a board, cuts its power during the first boot, and reads at the second.
fn install(bench: &mut Bench, firmware: &Firmware, id: usize) -> Result<Vec<u8>, Error> {
    drop((firmware.flash)(bench, id));
    bench.run_a_while();
    (firmware.flash)(bench, id)(bench)
}

#[test]
fn the_first_board_names_the_place_and_the_previous_firmware_finds_all_data() {
    // The most writes take the store's ring past the record twice.
    for (build, tariffs) in [(Some(0), 1), (None, 80), (Some(0), 1_500)] {
        let bench = &mut Bench::new(3, tariffs as u64);
        bench.build = build;
        fill(bench, tariffs);
        for (firmware, place) in [
            (inserted::FIRMWARE, "Vehicle::Car"),
            (swapped::FIRMWARE, "Tariff.day"),
            (signed::FIRMWARE, "Tariff.day"),
            (without_upgrade::FIRMWARE, "Park.tariff"),
        ] {
            let refusal = Err(Error::Stopped(Stop::Reordered(place)));
            assert_eq!(install(bench, &firmware, 2), refusal);
        }
        assert_eq!(install(bench, &first::FIRMWARE, 2).unwrap(), DATA);
    }
}

#[test]
fn no_correct_firmware_is_refused_among_rebuilds_rollbacks_and_power_cuts() {
    for seed in seeds_or(0..std::env::var_os("RAFTBARE_LONG").map_or(2, |_| 40)) {
        let bench = &mut Bench::new(3, seed);
        fill(bench, [1, 80][seed as usize % 2]);
        for _ in 0..25 {
            bench.build = Some(bench.below(12) as u32);
            let firmware = &[first::FIRMWARE, harmless::FIRMWARE][bench.below(2)];
            let id = 1 + bench.below(3);
            assert_eq!(install(bench, firmware, id).unwrap(), DATA, "seed {seed}");
        }
        for id in 1..=3 {
            let data = install(bench, &with_upgrade::FIRMWARE, id);
            assert_eq!(data.unwrap(), DATA, "seed {seed}");
            // The check has outlasted all that.
            assert!(install(bench, &inserted::FIRMWARE, id).is_err());
            install(bench, &with_upgrade::FIRMWARE, id).unwrap();
        }
    }
}

#[test]
fn a_rollback_at_any_moment_of_a_first_boot_restores_the_record() {
    let bench = &mut Bench::new(3, 1);
    fill(bench, 1);
    for ms in 40..60 {
        drop((with_upgrade::FIRMWARE.flash)(bench.rebuild(), 2));
        bench.run(ms);
        bench.build = Some(0);
        assert_eq!(install(bench, &first::FIRMWARE, 2).unwrap(), DATA);
        let refusal = Err(Error::Stopped(Stop::Reordered("Park.tariff")));
        assert_eq!(
            install(bench, &without_upgrade::FIRMWARE, 2),
            refusal,
            "after {ms} ms"
        );
        bench.build = Some(ms as u32);
    }
}

thread_local! {
    static NOTE: Cell<Note> = const { Cell::new(Note::EMPTY) };
}

/// A board with notes, and its start reason.
struct Chip(&'static str);

impl Board for Chip {
    fn start_reason(&self) -> &'static str {
        self.0
    }

    fn image_id(&self) -> Option<u32> {
        Some(1)
    }

    fn leave_note(note: &Note) {
        NOTE.set(*note);
    }

    fn last_note(&self) -> Note {
        NOTE.get()
    }
}

#[test]
fn a_panic_at_a_made_up_value_costs_one_restart() {
    #[derive(Clone, Serialize, Deserialize)]
    #[serde(from = "u8")]
    struct Pin(u8);

    impl From<u8> for Pin {
        fn from(number: u8) -> Self {
            assert!(number >= 10, "that pin does not exist");
            Self(number)
        }
    }

    machine!(Pins(u8), (Pin, bool), 0, |last, command| *last =
        command.0.0);
    let mut bench = Bench::new(1, 1);
    bench.cluster.install_on::<Pins>(1, Chip("power"));
    assert!(catch_unwind(AssertUnwindSafe(|| bench.run(2_000))).is_err());
    let service = bench.cluster.install_on::<Pins>(1, Chip("panic:lib.rs:1"));
    bench.write(service, [(Pin(12), true)]);
    let service = bench.cluster.install_on::<Pins>(1, Chip("power"));
    assert_eq!(bench.read(service, |Pins(last)| *last), Ok(12));
}
