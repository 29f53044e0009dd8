//! Every known mistake is found, and by what. A correct cluster passes the same runs.

use std::time::Instant;

use raftbare::NodeId;
use raftbare_sim::checker::Violation;
use raftbare_sim::flaw::Flaw;
use raftbare_sim::integration::Integration;
use raftbare_sim::options::Options;
use raftbare_sim::random::Random;
use raftbare_sim::server::Server;
use raftbare_sim::simulation::Simulation;

mod candidate;

use crate::common::SHORT_RUN_SEEDS;
use crate::seeds::seeds_or;
use candidate::KeepsVotes;

const STEPS: u64 = 6_000;
const SEEDS: u64 = 3_000;

/// The world of a seed: for figure 8 one that leads there, otherwise one with random faults.
fn options(seed: u64, flaw: Flaw) -> Options {
    match flaw {
        Flaw::CommitsOldTerms => Options::figure_8(4 + seed % 2),
        _ => Options::with_random_faults(&mut Random::new(!seed)),
    }
}

/// Runs one world to its end, healed, and says what is wrong.
fn run(seed: u64, options: Options, flaw: Option<Flaw>) -> (Simulation, Option<Violation>) {
    let mut simulation = Simulation::with_flaw(seed, options, flaw);
    let verdict = simulation.run_and_heal(STEPS);
    (simulation, verdict.err())
}

#[test]
fn every_flaw_is_found() {
    println!(
        "rule      found by                                seed   step    ms  how the rule is broken"
    );
    let mut missed = Vec::new();
    for &flaw in Flaw::ALL {
        let start = Instant::now();
        // Figure 8 has worlds of its own, which the main search does not run.
        let seeds = match flaw {
            Flaw::CommitsOldTerms => SEEDS,
            _ => SHORT_RUN_SEEDS,
        };
        let found = (0..seeds).find_map(|seed| {
            let (simulation, violation) = run(seed, options(seed, flaw), Some(flaw));
            Some((seed, simulation.counts().steps, violation?))
        });
        let Some((seed, step, violation)) = found else {
            missed.push(flaw);
            continue;
        };
        let time = start.elapsed().as_millis();
        let (rule, how, property) = (flaw.rule(), flaw.how(), violation.property);
        println!("{rule:<9} {property:<38} {seed:>5} {step:>6} {time:>5}  {how}");
        // It is the flaw that was found: without it the same world keeps its guarantees.
        let (_, violation) = run(seed, options(seed, flaw), None);
        assert_eq!(violation, None, "{flaw:?}, seed {seed}");
    }
    assert!(missed.is_empty(), "not found: {missed:?}");
}

/// The worlds that lead to figure 8 are hard on correct clusters too.
#[test]
fn a_correct_cluster_survives_the_worlds_of_figure_8() {
    for seed in seeds_or(0..600) {
        let options = options(seed, Flaw::CommitsOldTerms);
        assert_eq!(run(seed, options, None).1, None, "seed {seed}");
    }
}

/// With all timers asleep there may be no event left at all.
#[test]
fn a_simulation_without_further_events_terminates() {
    let flaw = Some(Flaw::FollowersSleep);
    let mut simulation = Simulation::with_flaw(7, options(7, Flaw::FollowersSleep), flaw);
    let verdict = simulation.run_and_heal(3_000);
    assert_eq!(
        verdict.map_err(|violation| violation.property),
        Err("Liveness")
    );
    assert_eq!(simulation.next_event(), None);
}

/// The bug is found where it happens, and not only if it leads to a leader without a committed entry.
#[test]
fn a_vote_for_an_older_log_is_found_at_the_vote() {
    let flaw = Flaw::ComparesOnlyIndexes;
    let found = (0..SEEDS).filter_map(|seed| run(seed, options(seed, flaw), Some(flaw)).1);
    let properties = Vec::from_iter(found.take(3).map(|violation| violation.property));
    assert_eq!(properties, ["Election Restriction"; 3]);
}

/// About one seed in 30,000 exposes this bug, so the search begins shortly before one that does. If a change alters the runs,
/// the search goes on to another seed, and prints it.
#[test]
fn a_candidate_that_keeps_its_votes_across_a_snapshot_becomes_a_second_leader() {
    const FIRST_SEED: u64 = 69_900;
    fn run<I: Integration>(seed: u64, start: impl FnMut(NodeId) -> I) -> Option<Violation> {
        let options = Options {
            client_every_us: 0,
            membership: true,
            snapshots: true,
            ..Options::calm(7, 7)
        };
        let mut simulation = Simulation::with_integration(seed, options, start);
        simulation.take_liberties();
        simulation.run(500).err()
    }
    let mut seeds = FIRST_SEED..FIRST_SEED + 1_000_000;
    let found = seeds.find_map(|seed| Some((seed, run(seed, KeepsVotes::new)?)));
    let (seed, violation) = found.expect("the bug is found");
    println!("seed {seed}: {violation}");
    assert_eq!(violation.property, "Election Safety", "seed {seed}");
    assert_eq!(run(seed, |id| Server::new(id, None)), None, "seed {seed}");
}
