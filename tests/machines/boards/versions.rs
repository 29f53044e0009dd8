//! Firmware upgrades, one board after the other.

use raftbare_embedded::service::{Error, Service, Stop, VersionProblem, View};
use raftbare_embedded::{Context, StateMachine, decode};
use raftbare_tests::seeds::seeds_or;
use serde::{Deserialize, Serialize};

use crate::cluster::Cluster;

/// Version 0: a sum that grows by at most 10 at once.
#[derive(Default, Clone, Serialize, Deserialize)]
struct Old(u32);

#[derive(Serialize, Deserialize)]
enum OldCommand {
    Add(u32),
}

impl StateMachine for Old {
    type Command = OldCommand;
    type Answer = u32;

    fn apply(&mut self, OldCommand::Add(add): OldCommand, _context: &Context) -> u32 {
        self.0 += add.min(10);
        self.0
    }
}

/// From version 1 on, there is no limit, commands are counted, and the sum can be doubled.
#[derive(Default, Serialize, Deserialize)]
struct New<const VERSION: u32 = 1, const OLDEST: u32 = 0> {
    commands: u32,
    sum: u32,
}

#[derive(Serialize, Deserialize)]
enum Command {
    Add(u32),
    Double,
}

impl<const VERSION: u32, const OLDEST: u32> StateMachine for New<VERSION, OLDEST> {
    type Command = Command;
    type Answer = u32;
    const VERSION: u32 = VERSION;
    const OLDEST_VERSION: u32 = OLDEST;

    fn apply(&mut self, command: Command, context: &Context) -> u32 {
        self.commands += u32::from(context.version >= 1);
        self.sum += match command {
            Command::Add(add) if context.version >= 1 => add,
            Command::Add(add) => add.min(10),
            Command::Double => self.sum,
        };
        self.sum
    }

    fn needs_version(command: &Command) -> u32 {
        matches!(command, Command::Double).into()
    }

    /// Reads only version 0.
    fn upgrade(_version: u32, state: &[u8]) -> Option<Self> {
        decode(state).map(|Old(sum)| Self { commands: 0, sum })
    }
}

/// Restarts three boards with a firmware.
fn install_all<M: StateMachine>(cluster: &mut Cluster) -> [&'static Service<M>; 3] {
    [1, 2, 3].map(|id| cluster.install(id))
}

fn state(cluster: &mut Cluster, board: &Service<New>) -> Result<(u32, u32), Error> {
    cluster.wait(board.read(|it| (it.sum, it.commands)))
}

/// Returns how many of these writes succeed before the first error.
fn add_ones(cluster: &mut Cluster, board: &Service<New>, count: usize) -> usize {
    let succeeds = |_: &_| cluster.wait(board.write(Command::Add(1))).is_ok();
    (0..count).take_while(succeeds).count()
}

fn view(cluster: &mut Cluster, board: &Service<Old>) -> View<Old> {
    cluster.wait(board.watch().changed())
}

#[test]
fn a_new_version_is_finalized_when_the_last_board_runs_it() {
    let cluster = &mut Cluster::new(3, 20);
    let [.., old] = install_all::<Old>(cluster);
    // Enough for a snapshot.
    for sum in 1..=90 {
        assert_eq!(cluster.wait(old.write(OldCommand::Add(50))), Ok(sum * 10));
    }
    let one = cluster.install::<New>(1);
    assert_eq!(cluster.wait(one.write(Command::Add(50))), Ok(910));
    let two = cluster.install::<New>(2);
    assert_eq!(add_ones(cluster, two, 80), 80);
    let refused = cluster.wait(two.write(Command::Double));
    assert_eq!(refused, Err(Error::NeedsVersion(1)));
    assert_eq!(cluster.wait(old.read(|it| it.0)), Ok(990));
    cluster.boards.power_off(3);
    cluster.boards.run(4_000);
    assert_eq!(one.version(), Some(0));
    assert_eq!(one.version_problem(), Some(VersionProblem::WaitsFor(3)));

    let three = cluster.install::<New>(3);
    assert_eq!(cluster.wait(three.write(Command::Double)), Ok(1_980));
    assert_eq!(cluster.wait(one.write(Command::Add(50))), Ok(2_030));
    for board in install_all(cluster) {
        assert_eq!(state(cluster, board), Ok((2_030, 2)));
        assert_eq!((board.version(), board.version_problem()), (Some(1), None));
    }
}

#[test]
fn three_boards_with_three_versions_finalize_the_lowest() {
    let cluster = &mut Cluster::new(3, 24);
    cluster.boards.bits_per_error = 50_000;
    let (old, one, two) = (
        cluster.install::<Old>(1),
        cluster.install::<New>(2),
        cluster.install::<New<2>>(3),
    );
    assert_eq!(add_ones(cluster, one, 100), 100);
    assert_eq!(cluster.wait(two.write(Command::Add(50))), Ok(110));
    assert_eq!(cluster.wait(old.read(|it| it.0)), Ok(110));
    cluster.install::<New>(1);
    cluster.boards.run(5_000);
    assert_eq!(cluster.wait(two.write(Command::Add(50))), Ok(160));
    assert_eq!(two.version(), Some(1));
}

/// Starts a cluster of version 1 with the sum 50, then puts the old firmware on board 3. Returns boards 1 and 3.
fn put_back(cluster: &mut Cluster) -> (&'static Service<New>, &'static Service<Old>) {
    let [one, ..] = install_all::<New>(cluster);
    assert_eq!(cluster.wait(one.write(Command::Add(50))), Ok(50));
    cluster.boards.run(1_000);
    (one, cluster.install(3))
}

#[test]
fn an_outdated_board_counts_for_the_quorum_and_recovers_after_its_upgrade() {
    for seed in seeds_or(0..4) {
        let cluster = &mut Cluster::new(3, seed);
        let (_, old) = put_back(cluster);
        assert!(!view(cluster, old).is_current());
        cluster.boards.power_off(2);
        let one = cluster.install::<New>(1);
        assert_eq!(cluster.wait(one.write(Command::Double)), Ok(100));
        cluster.boards.run(1_000);
        assert!(!view(cluster, old).is_current());
        assert_eq!(cluster.wait(old.read(|it| it.0)), Err(Error::Outdated));
        let refused = cluster.wait(old.write(OldCommand::Add(1)));
        assert_eq!(refused, Err(Error::Outdated));
        assert_eq!((old.version(), old.stopped()), (None, None));
        assert_eq!(old.version_problem(), Some(VersionProblem::Outdated(1)));
        let other = VersionProblem::OtherOutdated(3);
        assert_eq!(one.version_problem(), Some(other));
        let healed = cluster.install(3);
        assert_eq!(state(cluster, healed), Ok((100, 2)));
    }
}

#[test]
fn an_outdated_board_with_a_full_log_needs_a_snapshot_or_the_new_firmware() {
    let cluster = &mut Cluster::new(3, 21);
    let (one, _) = put_back(cluster);
    cluster.boards.power_off(2);
    let first = add_ones(cluster, one, 200);
    assert!((90..=96).contains(&first), "{first}");
    cluster.install::<New>(2);
    assert_eq!(add_ones(cluster, one, 120), 120);
    cluster.boards.power_off(2);
    let second = add_ones(cluster, one, 200);
    assert!((1..=96).contains(&second), "{second}");
    let healed = cluster.install::<New>(3);
    assert_eq!(add_ones(cluster, healed, 1), 1);
    // Both writes that have timed out were in the log of board 1.
    let ones = (first + 120 + second + 1 + 2) as u32;
    assert_eq!(state(cluster, healed), Ok((50 + ones, 1 + ones)));
}

#[test]
fn a_state_is_no_longer_current_at_an_unreadable_command() {
    let cluster = &mut Cluster::new(3, 22);
    // This firmware has a new command, but its version was not raised.
    let [one, ..] = install_all::<New<0>>(cluster);
    assert_eq!(cluster.wait(one.write(Command::Add(5))), Ok(5));
    let old = cluster.install::<Old>(3);
    view(cluster, old);
    cluster.boards.run(2_000);
    assert!(view(cluster, old).is_current());
    assert_eq!(cluster.wait(one.write(Command::Double)), Ok(10));
    cluster.boards.run(300);
    assert!(!view(cluster, old).is_current());
    let problem = old.version_problem();
    assert!(matches!(problem, Some(VersionProblem::Command(_))));
    cluster.boards.power_off(2);
    assert_eq!(cluster.wait(one.write(Command::Double)), Ok(20));
}

#[test]
fn a_firmware_that_cannot_read_older_data_stops_and_keeps_it() {
    let cluster: &mut Cluster = &mut Cluster::new(1, 23);
    let old = cluster.install::<Old>(1);
    assert_eq!(cluster.wait(old.write(OldCommand::Add(50))), Ok(10));
    let early = cluster.install::<New<1, 1>>(1);
    let stopped = cluster.wait(early.read(|it| it.sum));
    assert_eq!(stopped, Err(Error::Stopped(Stop::Retired(0))));
    cluster.install::<New>(1);
    cluster.boards.run(3_000);
    let next = cluster.install::<New<2>>(1);
    let stop = Stop::NoUpgrade {
        stored: 1,
        program: 2,
    };
    let stopped = cluster.wait(next.read(|it| it.sum));
    assert_eq!(stopped, Err(Error::Stopped(stop)));
    let late = cluster.install::<New<1, 1>>(1);
    assert_eq!(cluster.wait(late.read(|it| it.sum)), Ok(10));
}
