//! Clusters of `Node` and of `Replica`.

use raftbare::replica::ReplicaOptions;
use raftbare::{NodeId, NodeOptions};
use raftbare_sim::async_storage;
use raftbare_sim::integration::Integration;
use raftbare_sim::options::Options;
use raftbare_sim::progress::Exception;
use raftbare_sim::random::Random;
use raftbare_sim::replica::flaw::ReplicaFlaw;
use raftbare_sim::replica::{HeavyWorld, Manner, ReplicaServer, world};
use raftbare_sim::simulation::Simulation;

use super::search::{Outcome, search};
use super::site::Kind;

/// Twice the time of a healed cluster, because each election needs every vote of a bare majority.
const LIMIT_US: u64 = 2 * Options::LIVE_WITHIN_US;

fn run<I: Integration>(mut world: Simulation<I>, steps: u64, limit_us: u64) -> Outcome {
    world
        .run_with_aimed_faults(steps)
        .and_then(|()| world.check_majority_commits(limit_us))
        .map_err(|violation| violation.to_string())?;
    Ok(world.exception())
}

fn run_nodes<I: Integration>(seed: u64, mut world: Simulation<I>, options: NodeOptions) -> Outcome {
    world.set_node_options(options);
    if seed % 8 >= 6 {
        world.take_liberties();
    }
    run(world, 1_500, LIMIT_US)
}

#[test]
fn a_majority_of_nodes_commits() {
    search("of_nodes", 600, |seed| {
        let (faults, options) = Options::with_random_faults_and_nodes(&mut Random::new(!seed));
        match seed % 2 {
            0 => run_nodes(seed, Simulation::new(seed, faults), options),
            _ => run_nodes(seed, async_storage::world(seed, faults, None), options),
        }
    });
}

/// Returns a world whose replicas have options of their own.
fn replicas(
    seed: u64,
    faults: Options,
    mut tune: impl FnMut(NodeId, &mut ReplicaOptions),
) -> Simulation<ReplicaServer<Vec<u8>>> {
    Simulation::with_integration(seed, faults, |id| {
        let mut manner = Manner::of_seed(seed);
        tune(id, &mut manner.options);
        let state_bytes = 4 * manner.options.chunk_bytes;
        ReplicaServer::new(id, manner, seed, None).with_state_bytes(state_bytes)
    })
}

#[test]
fn a_majority_of_replicas_commits() {
    search("of_replicas", 600, |seed| {
        let mut random = Random::new(!seed);
        let (faults, _) = Options::with_random_faults_and_nodes(&mut random);
        let world = replicas(seed, faults, |_, options| {
            match seed % 4 {
                0 => *options = Kind::Server.options(&mut random).driver.replica,
                1 | 2 => *options = Kind::Board.options(&mut random).driver.replica,
                _ => options.snapshot_after = random.between(1, 60),
            }
            options.node.campaign_delay = if random.chance(200) { 3 } else { 0 };
        });
        run(world, 2_000, LIMIT_US)
    });
}

#[test]
fn a_majority_with_large_snapshots_commits() {
    search("with_large_snapshots", 20, |seed| {
        let heavy = HeavyWorld::of_seed(seed);
        run(
            heavy.start::<Box<[u8]>>(seed, None),
            5_000,
            2 * heavy.live_within_us(),
        )
    });
}

#[test]
fn a_majority_with_states_on_disk_commits() {
    search("with_states_on_disk", 300, |seed| {
        let mut random = Random::new(!seed);
        let (faults, _) = Options::with_random_faults_and_nodes(&mut random);
        let world = Simulation::with_integration(seed, faults, |id| {
            let mut manner = Manner::of_seed(seed);
            manner.options.snapshot_after = random.between(1, 30);
            manner.options.catch_up_bytes = [0, 1_000, usize::MAX][seed as usize % 3];
            ReplicaServer::<Vec<u8>>::new(id, manner, seed, None).with_state_on_disk()
        });
        run(world, 2_000, LIMIT_US)
    });
}

#[test]
fn with_a_budget_writes_do_not_outpace_a_large_snapshot() {
    search("with_a_budget", 20, |seed| {
        let mut heavy = HeavyWorld::of_seed(seed);
        heavy.manner.options.catch_up_bytes = usize::MAX;
        heavy.manner.options.max_log = u64::MAX;
        let world = heavy.start::<Box<[u8]>>(seed, None);
        match run(world, 5_000, 2 * heavy.live_within_us()) {
            Ok(Some(Exception::WritesOutpaceSnapshot)) => Err("outpaced".into()),
            outcome => outcome,
        }
    });
}

#[test]
fn a_node_that_leads_last_commits_where_one_that_never_leads_does_not() {
    let stuck = |tune: fn(&mut NodeOptions)| {
        let is_stuck = |&seed: &u64| {
            // Both nodes are always in the majority.
            let mut faults = Options::calm(2, 2);
            faults.crash_in_drain = 5;
            let world = replicas(seed, faults, |id, options| {
                if id.get() == 2 {
                    tune(&mut options.node);
                }
            });
            run(world, 300, LIMIT_US).unwrap() == Some(Exception::WinnerNeverLeads)
        };
        (0..50).filter(is_stuck).count()
    };
    assert!(stuck(|options| options.never_leads = true) > 0);
    assert_eq!(stuck(|options| options.campaign_delay = 3), 0);
}

#[test]
fn the_check_finds_followers_that_never_time_out() {
    let outcome = |seed| {
        let flaw = Some(ReplicaFlaw::TimerIgnored);
        let world = world::<Vec<u8>>(seed, Options::calm(3, 3), Manner::of_seed(seed), flaw);
        run(world, 100, LIMIT_US)
    };
    assert!(
        (0..20)
            .any(|seed| outcome(seed).is_err_and(|text| text.contains("healed, no convergence")))
    );
}
