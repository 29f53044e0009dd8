//! Flash images of board 1 of three, which must tell its situation without a peer.

use std::path::Path;

use anyhow::{Result, ensure};
use embassy_time::Timer;
use raftbare_embedded::service::BackgroundError;
use raftbare_released::applications::erased;
use raftbare_released::files;
use raftbare_released::replaced::{Bus, run};

pub(crate) fn write(directory: &Path) -> Result<()> {
    let to = directory.join("survivors");
    files::pack(&to.join("no-cluster-id.bin.gz"), &without_cluster_id()?)?;
    files::pack(&to.join("sealed.bin.gz"), &sealed()?)
}

/// The agreement on a cluster ID needs all members, and board 3 is unplugged before it.
fn without_cluster_id() -> Result<Vec<u8>> {
    let mut images = [erased(), erased(), erased()];
    run(&mut images, &Bus::default(), async |services| {
        while services.iter().all(|it| it.status().leader.is_none()) {
            Timer::after_millis(1).await;
        }
        Ok(())
    })?;
    write_without(&mut images, 3, 10)?;
    run(&mut images.clone(), &Bus::without(3), async |services| {
        Timer::after_secs(10).await;
        ensure!(services[0].status().members.cluster_id.is_none());
        Ok(())
    })?;
    let [first, ..] = images;
    Ok(first)
}

/// Board 2 is rolled back, and forms a majority with board 3, which has missed the write.
fn sealed() -> Result<Vec<u8>> {
    let mut images = [erased(), erased(), erased()];
    run(&mut images, &Bus::default(), async |_| {
        Timer::after_secs(10).await;
        Ok(())
    })?;
    let older = images[1].clone();
    write_without(&mut images, 3, 10)?;
    images[1] = older;
    // The first leader can have the term of the lost write. The second has a later one.
    run(&mut images, &Bus::without(1), async |services| {
        Ok(services[1].read(|_| ()).await?)
    })?;
    write_without(&mut images, 1, 20)?;
    run(&mut images, &Bus::default(), async |services| {
        Timer::after_secs(10).await;
        let error = services[0].status().background_error;
        ensure!(error == Some(BackgroundError::LeaderLacksCommits));
        Ok(())
    })?;
    let [first, ..] = images;
    Ok(first)
}

fn write_without(images: &mut [Vec<u8>; 3], unplugged: u8, number: u64) -> Result<()> {
    run(images, &Bus::without(unplugged), async |services| {
        services[1].write(number).await?;
        // The commit mark follows within a second.
        Timer::after_secs(2).await;
        Ok(())
    })
}
