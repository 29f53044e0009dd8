//! Random faults, one after the other, under clients that stay open. `cargo xtask faults` runs this for longer.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::time::{Duration, Instant};

use raftbare_server::{recover, restore};
use tokio::time::sleep;

use crate::cluster::{Cluster, until};
use crate::users::Users;
use crate::wire::Wire;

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
    let (seed, seconds) = (
        setting("RAFTBARE_FAULTS_SEED"),
        setting("RAFTBARE_FAULTS_SECONDS"),
    );
    let cluster = Cluster::new(3).await;
    let users = Users::start(&cluster).await;
    let mut world = World {
        users,
        cluster,
        random: DefaultHasher::new(),
        last_id: 3,
    };
    seed.hash(&mut world.random);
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
    random: DefaultHasher,
    last_id: u64,
}

impl World {
    async fn cause(&mut self, fault: Fault) {
        let ids = self.shuffled(self.cluster.nodes.keys().copied().collect());
        let (id, place) = (ids[0], self.cluster.places[&ids[0]]);
        match fault {
            Fault::Crash => {
                self.cluster.kill(id).await;
                sleep(self.time(1_000)).await;
                self.cluster.start(id, place).await;
            }
            Fault::Silence => {
                self.cluster.wires[place].set_rate(Wire::SILENT);
                sleep(self.time(4_000)).await;
                self.cluster.wires[place].set_rate(Wire::WIDE);
            }
            Fault::NarrowLinks => {
                self.cluster
                    .wires
                    .iter()
                    .for_each(|it| it.set_rate(125_000));
                let long = (self.draw(), "x".repeat(100_000));
                self.cluster.nodes[&id].write(long).await.unwrap();
                self.users.check(&self.cluster).await;
                self.cluster
                    .wires
                    .iter()
                    .for_each(|it| it.set_rate(Wire::WIDE));
            }
            Fault::MoveTwo => {
                self.cluster.kill(ids[0]).await;
                self.cluster.kill(ids[1]).await;
                for (&id, place) in ids[..2].iter().zip(self.free_places()) {
                    self.cluster.start(id, place).await;
                }
            }
            Fault::MoveAll => {
                self.cluster.kill_all().await;
                let places = ids.into_iter().zip(self.free_places()).collect();
                self.cluster.start_all(&places).await;
            }
            Fault::Replace => {
                self.add_node().await;
                let at = self.shuffled(ids)[0];
                self.cluster.nodes[&at].remove_node(id).await.unwrap();
                self.cluster.kill(id).await;
            }
            Fault::Restore => self.restore(&ids).await,
            Fault::Recover => self.recover(id, &ids[1..]).await,
        }
    }

    /// All nodes write a backup to one file at the same time. Later, a new cluster begins with that file.
    async fn restore(&mut self, ids: &[u64]) {
        let (len, file) = (
            self.cluster.agree().await.len(),
            self.cluster.path("backup"),
        );
        let backup = |place: usize| self.cluster.nodes[&ids[place]].backup(&file);
        tokio::try_join!(backup(0), backup(1), backup(2)).unwrap();
        self.lose_cluster(len).await;
        self.last_id += 1;
        restore(file, self.last_id, self.cluster.path(self.last_id)).unwrap();
        self.grow_from(self.last_id).await;
    }

    /// A node falls behind, and is then the only one that is left.
    async fn recover(&mut self, id: u64, others: &[u64]) {
        let node = &self.cluster.nodes[&id];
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
        let place = self.free_places()[0];
        self.cluster.start(id, place).await;
        self.users.check(&self.cluster).await;
        self.add_node().await;
        self.add_node().await;
    }

    /// Adds a node, whose first attempt is killed.
    async fn add_node(&mut self) {
        self.last_id += 1;
        let (places, after) = (self.free_places(), self.time(300));
        self.cluster
            .interrupt_join(self.last_id, places[0], after)
            .await;
        self.cluster.join(self.last_id, places[1]).await;
    }

    fn free_places(&mut self) -> Vec<usize> {
        let is_free = |place: &usize| self.cluster.places.values().all(|it| it != place);
        self.shuffled((0..self.cluster.wires.len()).filter(is_free).collect())
    }

    fn shuffled<T>(&mut self, mut items: Vec<T>) -> Vec<T> {
        items.sort_by_cached_key(|_| self.draw());
        items
    }

    fn time(&mut self, max_ms: u64) -> Duration {
        Duration::from_millis(self.draw() % max_ms)
    }

    fn draw(&mut self) -> u64 {
        self.random.write_u8(1);
        self.random.finish()
    }
}
