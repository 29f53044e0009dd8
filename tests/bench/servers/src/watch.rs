//! The time from the start of a write until `Service::watch` returns it, in a quiet cluster within this process.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use raftbare_server::Service;
use tokio::time::sleep;

use crate::load::median;
use crate::locks::{ADDRESSES, Locks};

const WRITES: usize = 200;
const PAUSE: Duration = Duration::from_millis(20);

/// Prints a table of the median times.
pub(crate) async fn print_table(directory: &Path) -> Result<()> {
    let start = |id: u64| {
        let builder = Service::<Locks>::builder(id, directory.join(id.to_string()));
        builder.first_nodes((1..).zip(ADDRESSES)).start()
    };
    let nodes = <[_; 3]>::from(tokio::try_join!(start(1), start(2), start(3))?);
    nodes[0].read(|_| ()).await?;
    let leader = nodes[0].status().leader.context("no leader")? as usize - 1;
    println!("\n| watcher at | write, p50 ms | until the watcher has it, p50 ms | ratio |");
    println!("|---|---:|---:|---:|");
    for (name, place) in [("the leader", leader), ("a follower", (leader + 1) % 3)] {
        let (mut watch, mut times) = (nodes[place].watch(|it| it.0.len()), Vec::new());
        watch.next().await?;
        for number in 0..WRITES {
            let write = async {
                sleep(PAUSE).await;
                let (command, begun) = (
                    (format!("{name} {number}"), "x".repeat(100)),
                    Instant::now(),
                );
                nodes[leader]
                    .write(command)
                    .await
                    .map(|_| (begun, Instant::now()))
            };
            let seen = async { watch.next().await.map(|_| Instant::now()) };
            let ((begun, written), seen) = tokio::try_join!(write, seen)?;
            times.push([written, seen].map(|it| (it - begun).as_secs_f64() * 1e3));
        }
        let [written, seen] = [0, 1].map(|column| median(times.iter().map(|it| it[column])));
        println!(
            "| {name} | {written:.2} | {seen:.2} | {:.2} |",
            seen / written
        );
    }
    for node in nodes {
        node.shutdown().await?;
    }
    Ok(())
}
