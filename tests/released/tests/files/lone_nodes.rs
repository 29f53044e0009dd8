//! What a node knows from its store alone: that it has started before, what it has committed, and that it is sealed.

use anyhow::Result;
use embassy_time::Timer;
use raftbare::replica::{Problem, Replica, ReplicaOptions, Start};
use raftbare_embedded::service::{BackgroundError, Service};
use raftbare_released::applications::erased;
use raftbare_released::cluster::Cluster;
use raftbare_released::files::{directory, unpack};
use raftbare_released::marker::{Disk, ID};
use raftbare_released::replaced::{Bus, run};
use raftbare_released::service::Numbers;
use raftbare_released::text;

use crate::CLOCK;
use crate::tables::{FIRST_START, NO_CLUSTER_ID, SEALED_BOARD, SEALED_REPLICA};

fn disk(name: &str) -> Result<Disk> {
    let json = unpack(&directory().join(format!("{name}.json.gz")))?;
    Ok(serde_json::from_slice(&json)?)
}

#[test]
fn the_vote_of_a_first_start_tells_a_used_store_from_a_lost_one() -> Result<()> {
    let (disk, options) = (disk(FIRST_START)?, ReplicaOptions::default());
    // The store has no log, so the node may also have crashed during its first start.
    for start in [Start::Later, Start::First] {
        let mut replica = Replica::restart(ID, options.clone(), disk.stored()?, start)?;
        assert!(replica.create_cluster(&[ID]));
    }
    Ok(())
}

#[test]
fn a_sealed_replica_takes_no_part_until_it_is_unsealed() -> Result<()> {
    let disk = disk(SEALED_REPLICA)?;
    let mut cluster = Cluster::restart(ID, &ReplicaOptions::default(), &disk.stored()?, disk)?;
    assert!(cluster.elect().is_err(), "the replica is elected");
    let problems = Vec::from_iter(cluster.replica().problems());
    assert!(problems.contains(&Problem::LeaderLacksCommits));
    cluster.unseal();
    cluster.elect()?;
    cluster.commit(b"one more".to_vec())?;
    assert_eq!(
        text::last_commands(cluster.replica(), 2),
        "stored last\n  only here\n  one more\n"
    );
    Ok(())
}

/// Boots board 1 of three without its peers, and checks that it has the only write before `work` runs.
fn boot_survivor(
    name: &str,
    work: impl AsyncFnOnce(&Service<Numbers>) -> Result<()>,
) -> Result<()> {
    let _clock = CLOCK.lock();
    let image = unpack(&directory().join(format!("{name}.bin.gz")))?;
    let mut images = [image, erased(), erased()];
    run(&mut images, &Bus::without(1), async |[board, ..]| {
        Timer::after_secs(5).await;
        let state = board.read_stale(|it| format!("{it:?}")).await?;
        assert_eq!(state, "Numbers { sum: 10, last: [10] }");
        work(board).await
    })
}

#[test]
fn a_board_without_a_cluster_id_keeps_its_commit_index() -> Result<()> {
    boot_survivor(NO_CLUSTER_ID, async |board| {
        assert_eq!(board.status().members.cluster_id, None);
        Ok(())
    })
}

#[test]
fn a_sealed_board_stays_sealed_until_it_is_unsealed() -> Result<()> {
    boot_survivor(SEALED_BOARD, async |board| {
        let sealed = Some(BackgroundError::LeaderLacksCommits);
        assert_eq!(board.status().background_error, sealed);
        board.unseal().await?;
        Timer::after_secs(2).await;
        assert_eq!(board.status().background_error, None);
        Ok(())
    })
}
