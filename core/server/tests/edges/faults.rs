//! Random faults, one after the other, under clients that stay open. `cargo xtask faults` runs this for longer.

use std::time::{Duration, Instant};

use raftbare_kit::Link;
use raftbare_kit::wait::until;
use raftbare_server::{recover, restore};
use raftbare_sim::random::Random;
use tokio::time::sleep;

use crate::numbers::{Cluster, agree, interrupt_join, running};
use crate::users::Users;

#[derive(Debug, Clone, Copy)]
enum Fault {
    Crash,
    Silence,
    NarrowLinks,
    MoveTwo,
    MoveAll,
    Replace,
    Restore,
    Recover,
}

#[tokio::test(flavor = "multi_thread")]
async fn random_faults_lose_nothing_and_leave_nobody_out() {
    use Fault::*;
    let setting = |name| std::env::var(name).map_or(0, |it| it.parse().unwrap());
    let (seed, seconds) = (setting("RAFTBARE_SEED"), setting("RAFTBARE_FAULTS_SECONDS"));
    let cluster = running(3).await;
    let users = Users::start(&cluster).await;
    let mut world = World {
        users,
        cluster,
        random: Random::new(seed),
        last_id: 3,
    };
    let (begun, mut count) = (Instant::now(), 0);
    while count == 0 || begun.elapsed().as_secs() < seconds {
        for fault in world.shuffled(vec![
            Crash,
            Silence,
            NarrowLinks,
            MoveTwo,
            MoveAll,
            Replace,
            Restore,
            Recover,
        ]) {
            count += 1;
            print!(
                "seed {seed}, {} s, fault {count}: {fault:?}",
                begun.elapsed().as_secs()
            );
            world.cause(fault).await;
            println!(
                ", {} writes checked",
                world.users.check(&world.cluster).await
            );
        }
    }
    let is_healthy = || {
        world
            .cluster
            .nodes
            .values()
            .all(|it| it.status().problems.is_empty())
    };
    until("no problem is left", is_healthy).await;
}

struct World {
    users: Users,
    cluster: Cluster,
    random: Random,
    last_id: u64,
}

impl World {
    async fn cause(&mut self, fault: Fault) {
        let ids = self.shuffled(self.cluster.nodes.keys().copied().collect());
        let id = ids[0];
        match fault {
            Fault::Crash => {
                self.cluster.kill(id).await;
                sleep(self.time(1_000)).await;
                self.cluster.resume(id).await;
            }
            Fault::Silence => {
                self.cluster.proxy(id).set(Link::Stalled);
                sleep(self.time(4_000)).await;
                self.cluster.proxy(id).set(Link::Open);
            }
            Fault::NarrowLinks => {
                let set = |link| ids.iter().for_each(|&id| self.cluster.proxy(id).set(link));
                set(Link::Throttled(125_000));
                let long = (self.random.next_u64(), "x".repeat(100_000));
                self.cluster[id].write(long).await.unwrap();
                self.users.check(&self.cluster).await;
                set(Link::Open);
            }
            Fault::MoveTwo => {
                self.cluster.kill(ids[0]).await;
                self.cluster.kill(ids[1]).await;
                self.relocate(&ids[..2]);
                self.cluster.resume(ids[0]).await;
                self.cluster.resume(ids[1]).await;
            }
            Fault::MoveAll => {
                self.cluster.kill_all().await;
                self.relocate(&ids);
                self.cluster.initial = ids;
                self.cluster.start_all().await;
            }
            Fault::Replace => {
                self.add_node().await;
                let at = self.shuffled(ids)[0];
                self.cluster[at].remove_node(id).await.unwrap();
                self.cluster.kill(id).await;
            }
            Fault::Restore => self.restore(&ids).await,
            Fault::Recover => self.recover(id, &ids[1..]).await,
        }
    }

    /// All nodes write a backup to one file at the same time. Later, a new cluster begins with that file.
    async fn restore(&mut self, ids: &[u64]) {
        let (len, file) = (
            agree(&self.cluster).await.len(),
            self.cluster.path("backup"),
        );
        let backup = |place: usize| self.cluster[ids[place]].backup(&file);
        tokio::try_join!(backup(0), backup(1), backup(2)).unwrap();
        self.lose_cluster(len).await;
        self.last_id += 1;
        restore(file, self.last_id, self.cluster.path(self.last_id)).unwrap();
        self.grow_from(self.last_id).await;
    }

    /// A node falls behind, and is then the only one that is left.
    async fn recover(&mut self, id: u64, others: &[u64]) {
        let node = &self.cluster[id];
        let len = node.read(|it| it.0.len()).await.unwrap();
        node.shutdown().await.unwrap();
        self.lose_cluster(len).await;
        recover(id, self.cluster.path(id), others).unwrap();
        self.grow_from(id).await;
    }

    /// Lets the clients see more than the `len` writes that will be kept, and then ends all nodes.
    async fn lose_cluster(&mut self, len: usize) {
        sleep(self.time(1_000)).await;
        self.users.read().await;
        self.cluster.kill_all().await;
        self.users.cut(len);
    }

    async fn grow_from(&mut self, id: u64) {
        self.relocate(&[id]);
        self.cluster.resume(id).await;
        self.users.check(&self.cluster).await;
        self.add_node().await;
        self.add_node().await;
    }

    /// Adds a node, whose first attempt is killed.
    async fn add_node(&mut self) {
        self.last_id += 1;
        let (id, delay) = (self.last_id, self.time(300));
        let hosts = self.free_hosts();
        self.cluster.relocate(id, hosts[0]);
        interrupt_join(&mut self.cluster, id, delay).await;
        self.cluster.relocate(id, hosts[1]);
        self.cluster.start(id).await;
    }

    /// Assigns stopped nodes to random free hosts.
    fn relocate(&mut self, ids: &[u64]) {
        for (&id, host) in ids.iter().zip(self.free_hosts()) {
            self.cluster.relocate(id, host);
        }
    }

    fn free_hosts(&mut self) -> Vec<u64> {
        let used = Vec::from_iter(
            self.cluster
                .nodes
                .keys()
                .map(|&id| self.cluster.address(id)),
        );
        let free = self
            .cluster
            .hosts
            .iter()
            .filter(|it| !used.contains(&&*it.1.address));
        self.shuffled(free.map(|it| *it.0).collect())
    }

    fn shuffled<T>(&mut self, mut items: Vec<T>) -> Vec<T> {
        items.sort_by_cached_key(|_| self.random.next_u64());
        items
    }

    /// Returns a random duration for a fault. No check depends on it.
    fn time(&mut self, max_ms: u64) -> Duration {
        Duration::from_millis(self.random.below(max_ms))
    }
}
