//! Programs change while the cluster runs.

use raftbare::NodeId;
use raftbare::replica::Problem;
use raftbare_service::engine::{Error, Stop};
use raftbare_sim::random::Random;
use raftbare_sim::service::cluster::Binary;
use raftbare_tests::seeds::seeds_or;

use crate::fleet::{Fleet, POISON, version};

#[test]
fn a_new_cluster_begins_in_the_version_of_its_programs() {
    for id in [1, 2] {
        assert_eq!(Fleet::new([version(4); 3]).write(id, 0, 0), Ok(4));
    }
    assert_eq!(Fleet::new([4, 2, 3].map(version)).write(1, 0, 0), Ok(2));
}

#[test]
fn a_version_waits_for_the_last_member_even_if_that_is_down() {
    let mut fleet = Fleet::new([1, 1, 0].map(version));
    for number in [0, 1] {
        assert_eq!(fleet.write(2, 0, number), Ok(0));
        assert_eq!(fleet.write(2, 1, 9), Err(Error::NeedsVersion(1)));
        assert_eq!(
            fleet.problems(2),
            [Problem::NotUpgraded {
                node: NodeId::new(3),
                version: 1
            }]
        );
        fleet.crash(3);
        fleet.pass(5_000);
    }
    fleet.deploy(3, version(1));
    // The node does not know the agreed version yet, so the command waits.
    assert_eq!(fleet.write(3, 1, 2), Ok(1));
    (1..=3).for_each(|id| fleet.deploy(id, version(1)));
    assert_eq!(fleet.settle(), [[0, 0], [1, 0], [2, 1]]);
    assert_eq!(fleet.problems(2), []);
}

#[test]
fn an_old_program_keeps_its_vote_and_hands_over_its_leadership() {
    let mut fleet = Fleet::new([version(1); 3]);
    fleet.settle();
    fleet.deploy(3, version(0));
    fleet.crash(2);
    (0..50).for_each(|number| assert_eq!(fleet.write(1, 1, number), Ok(1)));
    assert_eq!(fleet.problems(3), [Problem::Outdated { version: 1 }]);
    assert_eq!(
        fleet.problems(1),
        [Problem::MemberStalled {
            node: NodeId::new(3)
        }]
    );
    assert_eq!(fleet.write(3, 0, 99), Err(Error::Outdated));
    // Only node 3 has the log now.
    fleet.crash(1);
    fleet.deploy(2, version(1));
    assert_eq!(fleet.write(2, 1, 50), Ok(1));
    fleet.deploy(3, version(1));
    assert_eq!(fleet.settle().len(), 51);
}

#[test]
fn a_binary_can_drop_an_old_version_only_after_finalization() {
    let (mut fleet, tidy) = (
        Fleet::new([version(0); 3]),
        Binary {
            oldest: 1,
            ..version(1)
        },
    );
    fleet.write(1, 0, 0).unwrap();
    fleet.deploy(3, tidy);
    fleet.settle();
    assert_eq!(fleet.stops.remove(&3), Some(Stop::Retired(0)));
    for program in [version(1), tidy] {
        (1..=3).for_each(|id| fleet.deploy(id, program));
        assert_eq!(fleet.settle(), [[0, 0]]);
    }
    assert!(fleet.stops.is_empty());
}

#[test]
fn version_0_keeps_the_first_format_of_snapshots() {
    for (program, format) in [(0, [0, 1]), (1, [0, 2])] {
        let mut fleet = Fleet::new([version(program); 3]);
        (0..30).for_each(|number| assert!(fleet.write(1, 0, number).is_ok()));
        assert!(fleet.hosts[&1].disk.snapshot.starts_with(&format));
    }
}

/// Nodes crash, and come back with older and newer programs, some of which panic. Returns how many writes were applied,
/// refused and skipped, and how many states were adopted.
fn live(seed: u64) -> [usize; 4] {
    let (mut random, mut programs) = (
        Random::new(seed),
        [Binary {
            panics: true,
            ..version(0)
        }; 3],
    );
    let (mut fleet, mut writes) = (Fleet::new(programs), Vec::new());
    fleet.pass(500);
    for number in 0..250 {
        let id = 1 + random.below(3);
        let program = &mut programs[id as usize - 1];
        if random.chance(50) {
            fleet.crash(id);
        } else if fleet.running(id).is_some() {
            let kind = if random.chance(40) {
                POISON
            } else {
                random.below(u64::from(program.version) + 1) as u8
            };
            writes.extend(
                fleet
                    .begin(id, kind, number)
                    .map(|it| ((id, it), kind, number)),
            );
        } else if random.chance(400) {
            program.version = u32::from(number / 60).saturating_sub(random.chance(200).into());
            program.panics &= random.chance(750);
            fleet.deploy(id, *program);
        }
        fleet.network.packets.retain(|_| random.chance(800));
        fleet.pass(10 + random.below(300));
    }
    (1..=3).for_each(|id| fleet.deploy(id, version(5)));
    fleet.pass(5_000);
    let (notes, mut counts) = (fleet.settle(), [0, 0, 0, fleet.adoptions]);
    assert!(fleet.stops.is_empty() && notes.is_sorted_by_key(|it| it[1]));
    for (request, kind, number) in writes {
        let found: Vec<_> = notes.iter().filter(|it| it[0] == number).copied().collect();
        assert!(found.len() <= 1 && found.iter().all(|it| it[1] >= kind % POISON));
        let (count, expected) = match fleet.answers.remove(&request) {
            Some(Ok(answer)) => (0, answer),
            Some(Err(Error::NeedsVersion(_))) => (1, Vec::new()),
            Some(Err(Error::Skipped)) => (2, Vec::new()),
            _ => continue,
        };
        assert_eq!(found.as_flattened(), expected, "write {number}");
        counts[count] += 1;
    }
    counts
}

#[test]
fn answers_hold_through_crashes_upgrades_rollbacks_and_panics() {
    let (seeds, mut sums) = (
        if std::env::var_os("RAFTBARE_LONG").is_some() {
            1_000
        } else {
            20
        },
        [0; 4],
    );
    for seed in seeds_or(0..seeds) {
        println!("seed {seed}");
        sums.iter_mut()
            .zip(live(seed))
            .for_each(|(sum, count)| *sum += count);
    }
    println!("applied, refused, skipped, adopted: {sums:?}");
    assert!(sums.iter().all(|it| *it >= 10));
}

#[test]
fn the_time_goes_on_from_a_snapshot_that_no_command_follows() {
    let mut fleet = Fleet::new([version(0); 3]);
    fleet.pass(20_000);
    fleet.write(1, 0, 0).unwrap();
    let mut times = Vec::new();
    for _ in 0..2 {
        (1..=3).for_each(|id| fleet.deploy(id, version(1)));
        fleet.settle();
        times.push(fleet.engine(1).time_ms(5_000));
    }
    assert!(times.iter().all(|it| *it > 24_000), "{times:?}");
}
