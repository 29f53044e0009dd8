//! [`Cluster`]: three processes, with a proxy from each to each.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use raftbare_kit::process::this_test;
use raftbare_kit::{Link, Processes, Proxy, wait};

use crate::node::{Child, View};

pub(crate) type Views = BTreeMap<u64, View>;

pub(crate) struct Cluster {
    pub(crate) nodes: Processes,
    /// By sender and receiver.
    proxies: BTreeMap<(u64, u64), Proxy>,
    views: Views,
}

impl Cluster {
    pub(crate) fn start() -> Self {
        let nodes = Processes::new(3);
        let links = [(1, 2), (1, 3), (2, 1), (2, 3), (3, 1), (3, 2)];
        let proxies = links.map(|link| (link, Proxy::new(&nodes.addresses[&link.1])));
        let mut this = Self {
            nodes,
            proxies: proxies.into(),
            views: (1..=3).map(|id| (id, View::default())).collect(),
        };
        (1..=3).rev().for_each(|id| this.start_node(id));
        this
    }

    pub(crate) fn start_node(&mut self, id: u64) {
        let mut routes = self.nodes.addresses.clone();
        for ((_, to), proxy) in self.proxies.range((id, 1)..=(id, 3)) {
            routes.insert(*to, proxy.address().to_owned());
        }
        let node = Child::Node(id, self.nodes.data_dir(id), routes);
        self.nodes.start(id, &mut this_test(crate::HOST, &node));
    }

    /// Sets the state of links, which are pairs of a sender and a receiver.
    pub(crate) fn set(&self, links: &[(u64, u64)], state: Link) {
        links.iter().for_each(|link| self.proxies[link].set(state));
    }

    /// Returns the last view that each node has printed.
    pub(crate) fn views(&mut self) -> &Views {
        for (&id, view) in &mut self.views {
            while let Some(line) = self.nodes[id].next_line() {
                *view = serde_json::from_str(&line).unwrap();
            }
        }
        &self.views
    }

    /// Waits for at most this number of seconds until the views yield a value.
    pub(crate) fn find<T>(
        &mut self,
        seconds: u64,
        find: impl Fn(&Views) -> Option<T>,
    ) -> Option<T> {
        let end = Instant::now() + Duration::from_secs(seconds);
        wait::blocking("the time is over", || {
            let found = find(self.views());
            (found.is_some() || Instant::now() > end).then_some(found)
        })
    }

    /// Waits until all nodes have the same leader, know why, and have no problem. Returns the leader and its term.
    pub(crate) fn calm_leader(&mut self) -> (u64, u64) {
        wait::blocking("the cluster is calm", || {
            let views = self.views();
            let leader = views[&1].leader?;
            let is_calm = |it: &View| {
                let last = it.changes.last().map(|it| (it.leader, it.term));
                it.leader == Some(leader) && last == it.leader && it.problems.is_empty()
            };
            views.values().all(is_calm).then_some(leader)
        })
    }
}
