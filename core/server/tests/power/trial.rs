//! [`Trial`]: chooses moments of a record, and starts a node from the image of each.

use std::collections::BTreeMap;
use std::error::Error;
use std::fs;

use raftbare_kit::ports;
use raftbare_server::{recover, restore, restore_unsealed};

use crate::cluster::{Cluster, Mark, SMALL, connect, note};
use crate::image::{Image, choose};
use crate::node::Node;
use crate::notes::{AFTERWARDS, inspect};
use crate::record::Event;

pub(crate) struct Trial<'a> {
    cluster: &'a Cluster,
    /// The address of the node that starts from an image.
    address: String,
    pub(crate) events: Vec<Event<'a>>,
    /// The moments between the events, by their descriptions. Each kind gets the same number of images, even a rare one.
    pub(crate) kinds: BTreeMap<String, Vec<usize>>,
}

impl<'a> Trial<'a> {
    pub(crate) fn new(cluster: &'a Cluster, events: Vec<Event<'a>>) -> Self {
        let kinds = BTreeMap::new();
        let mut this = Self {
            cluster,
            address: ports::address(),
            events,
            kinds,
        };
        for moment in 1..this.events.len() {
            // A node can only be recovered when it is a member.
            if cluster.nodes.len() == 1 || this.mark(moment).is_some() {
                let kind = this.describe(moment);
                this.kinds.entry(kind).or_default().push(moment);
            }
        }
        this
    }

    /// Returns the last mark before the event with this number.
    fn mark(&self, moment: usize) -> Option<&Mark> {
        let place = self.events[moment].place;
        self.cluster.marks.iter().rfind(|it| it.place <= place)
    }

    /// Returns a text such as "a checkpoint: between write state.sqlite and sync state.sqlite".
    pub(crate) fn describe(&self, moment: usize) -> String {
        let chapter = self.mark(moment).map_or("the first start", |it| it.chapter);
        let [before, after] = [moment - 1, moment].map(|it| self.events[it].label());
        format!("{chapter}: between {before} and {after}")
    }

    /// Returns endless moments, each with the seed for its image. All kinds get their turn before one comes again.
    pub(crate) fn moments(&self, seed: u64) -> impl Iterator<Item = (usize, u64)> {
        let mut kinds: Vec<_> = self.kinds.values().collect();
        kinds.sort_by_key(|it| choose((seed, it[0]), usize::MAX));
        let kinds = kinds.into_iter().cycle().zip(seed << 32..);
        kinds.map(|(moments, seed)| (moments[choose(seed, moments.len())], seed))
    }

    /// Cuts the power before the event with this number. The node must then start without help, take a write, and shut down.
    pub(crate) async fn check(&self, moment: usize, seed: u64) -> Result<(), Box<dyn Error>> {
        let id = self.cluster.recorded;
        let address = BTreeMap::from([(id, self.address.clone())]);
        let mut node = Node::new(id, address.clone());
        Image::after_failure(&self.events[..moment], seed).save(&node.disk());
        let others = self.cluster.nodes.keys().copied().filter(|it| *it != id);
        let others: Vec<_> = others.collect();
        if !others.is_empty() {
            leave_cluster(id, &node, &others)?;
        }
        node.upgrade();
        node.start();
        let write = async { connect(&address).await.write(note(AFTERWARDS, SMALL)).await };
        let answer = tokio::select! {
            answer = write => answer.map_err(|it| it.to_string()),
            status = node.ended() => Err(status.to_string()),
        };
        let count = answer.map_err(|it| format!("no write: {it}\n{}", node.output()))?;
        node.shut_down().await?;

        let numbers = inspect(node.directory(), true)?;
        let promised = self.mark(moment).map_or(0, |it| it.promised);
        if count <= promised || !(1..count).chain([AFTERWARDS]).eq(numbers.iter().copied()) {
            return Err(format!("{promised} writes were acknowledged; found {numbers:?}").into());
        }
        Ok(())
    }
}

/// Makes a member the only node, so that no other one can replace what it has lost.
fn leave_cluster(id: u64, node: &Node, others: &[u64]) -> Result<(), Box<dyn Error>> {
    match recover(id, node.directory(), others) {
        // The database is ahead of the log.
        Err(stop) if stop.to_string().contains("newer than its log") => {
            let restore = match stop.to_string().contains("call `restore_unsealed`") {
                true => restore_unsealed,
                false => restore,
            };
            let old = node.disk().join("old");
            fs::rename(node.directory(), &old)?;
            Ok(restore(old.join("state.sqlite"), id, node.directory())?)
        }
        result => Ok(result?),
    }
}
