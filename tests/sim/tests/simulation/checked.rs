//! Recordings of simulated clusters pass through the checker for recordings: correct clusters without an alarm, and planted
//! bugs with one.

mod recorder;

use crate::seeds::seeds_or;
use raftbare::NodeId;
use raftbare_rules::recording::{Report, check};
use raftbare_rules::rule::Rule;
use raftbare_sim::async_storage::AsyncStorageServer;
use raftbare_sim::flaw::Flaw;
use raftbare_sim::integration::Integration;
use raftbare_sim::options::Options;
use raftbare_sim::random::Random;
use raftbare_sim::replica::{Manner, ReplicaServer};
use raftbare_sim::script::Script;
use raftbare_sim::server::Server;
use raftbare_sim::simulation::Simulation;
use recorder::{Files, Recorder};

const STEPS: u64 = 2_000;

type Recordings = Vec<(String, String)>;

fn seeds() -> std::ops::Range<u64> {
    seeds_or(0..std::env::var_os("RAFTBARE_LONG").map_or(8, |_| 200))
}

/// Runs a world, also after the simulator's own checker has found a violation.
fn record<I: Integration>(
    seed: u64,
    options: Options,
    mut start: impl FnMut(NodeId) -> I,
) -> Recordings {
    let files = Files::default();
    let start = |id| Recorder::new(id, start(id), &files);
    let mut world = Simulation::with_integration(seed, options, start);
    (0..STEPS).for_each(|_| drop(world.step()));
    files.take()
}

#[track_caller]
fn assert_clean(seed: u64, report: &Report) {
    assert!(report.broken.is_empty(), "seed {seed}:\n{report}");
}

/// The recordings pass as they are, and after a random kind of damage.
fn assert_no_alarm(seed: u64, mut files: Recordings) {
    let report = check(&files);
    assert_clean(seed, &report);
    assert!(
        report.has_checked() && report.remarks.is_empty(),
        "{report}"
    );
    let mut random = Random::new(seed);
    for (_, text) in &mut files {
        let mut lines = Vec::from_iter(text.lines().map(str::to_owned));
        let place = random.below(lines.len() as u64) as usize;
        match random.below(7) {
            0 => lines.clear(),
            1 => lines.truncate(place),
            2 => drop(lines.drain(..place)),
            3 => lines.reverse(),
            4 => lines.sort_by_cached_key(|_| random.below(1 << 20)),
            5 => lines
                .iter_mut()
                .filter(|_| random.chance(50))
                .for_each(|it| it.truncate(20)),
            // As on the wires between boards.
            _ => lines.iter_mut().for_each(|line| {
                if let Some(state) = line.find(r#","now""#) {
                    line.replace_range(state.., "}");
                }
            }),
        }
        *text = lines.join("\n");
    }
    assert_clean(seed, &check(&files));
}

#[test]
fn nodes_with_random_options_and_faults_raise_no_alarm() {
    for seed in seeds() {
        let mut random = Random::new(!seed);
        let (options, _) = Options::with_random_faults_and_nodes(&mut random);
        let start = |id| {
            let (_, mut options) = Options::with_random_faults_and_nodes(&mut random);
            options.asynchronous_storage = random.chance(500);
            AsyncStorageServer::new(id, seed, options, None)
        };
        assert_no_alarm(seed, record(seed, options, start));
    }
}

#[test]
fn replicas_with_random_faults_raise_no_alarm() {
    for seed in seeds() {
        let mut options = Options::with_random_faults(&mut Random::new(!seed));
        // As in all runtimes. With synchronous storage, a node counts a batch before the disk has it.
        let is_asynchronous = |it: &Manner| it.options.node.asynchronous_storage;
        let mut manners = (seed * 100..).map(Manner::of_seed);
        let manner = manners.find(is_asynchronous).unwrap();
        options.transfers = manner.transfers;
        let start = |id| ReplicaServer::<Vec<u8>>::new(id, manner.clone(), seed, None);
        assert_no_alarm(seed, record(seed, options, start));
    }
}

#[test]
fn plain_nodes_raise_no_alarm_also_in_the_worlds_of_figure_8() {
    for seed in seeds() {
        let options = match seed % 4 {
            0 => Options::figure_8(4 + seed / 4 % 2),
            _ => Options::with_random_faults(&mut Random::new(!seed)),
        };
        assert_no_alarm(seed, record(seed, options, |id| Server::new(id, None)));
    }
}

/// Scenarios that break a rule on purpose: a node loses its disk, or gets messages of leaders that contradict each other.
const GUILTY: [(&str, Rule); 5] = [
    ("a-follower-without-storage", Rule::PersistBeforeSend),
    ("lost-data-a-follower-that-forgot", Rule::PersistBeforeSend),
    (
        "lost-data-a-late-answer-proves-nothing",
        Rule::PersistBeforeSend,
    ),
    (
        "removed-and-added-again-in-one-term",
        Rule::PersistBeforeSend,
    ),
    ("storage-a-snapshot-across-writes", Rule::StateMachineSafety),
];

#[test]
fn scenarios_raise_no_false_alarm() {
    let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/../scenarios");
    let mut alarms = Vec::new();
    for file in std::fs::read_dir(directory)
        .unwrap()
        .map(|it| it.unwrap().path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "txt"))
    {
        let script = Script::parse(&std::fs::read_to_string(&file).unwrap()).unwrap();
        let name = file.file_name().unwrap().to_string_lossy();
        let report = check(&[(name, script.record().unwrap())]);
        alarms.extend(report.broken.into_iter().map(|it| (it.file, it.rule)));
    }
    alarms.sort();
    assert_eq!(
        alarms,
        GUILTY.map(|(name, rule)| (format!("{name}.txt"), rule))
    );
}

fn check_world(seed: u64, flaw: Flaw, is_planted: bool) -> Report {
    let options = match flaw {
        Flaw::CommitsOldTerms => Options::figure_8(4 + seed % 2),
        _ => Options::with_random_faults(&mut Random::new(!seed)),
    };
    check(&record(seed, options, |id| {
        Server::new(id, is_planted.then_some(flaw))
    }))
}

/// Bugs that a recording shows, each with a seed and the first rule that it breaks there. Most other bugs are about
/// commands, reads, snapshots or progress, which a recording does not show.
const FOUND: [(Flaw, u64, Rule); 11] = [
    (Flaw::VoteNotStored, 2, Rule::PersistBeforeSend),
    (Flaw::TermNotStored, 2, Rule::PersistBeforeSend),
    (Flaw::SendsBeforeStoring, 2, Rule::PersistBeforeSend),
    (Flaw::AppendKeepsTail, 9, Rule::LogMatching),
    (Flaw::AppendNotSynced, 0, Rule::LeaderCompleteness),
    (Flaw::ComesBackEmpty, 0, Rule::LogMatching),
    (Flaw::ComparesOnlyIndexes, 9, Rule::ElectionRestriction),
    (Flaw::CommitsOldTerms, 1, Rule::CommitsOwnTerm),
    (Flaw::OneVoteShort, 2, Rule::ElectedByMajority),
    (Flaw::ElectsByOldVotersOnly, 13, Rule::ElectedByMajority),
    (Flaw::AppliesUncommitted, 2, Rule::CommittedByMajority),
];

#[test]
fn planted_bugs_are_found_from_the_recordings_alone() {
    for (flaw, seed, rule) in FOUND {
        let report = check_world(seed, flaw, true);
        let first = report.broken.first().map(|it| it.rule);
        assert_eq!(first, Some(rule), "{flaw:?}: {report}");
        assert_clean(seed, &check_world(seed, flaw, false));
    }
}
