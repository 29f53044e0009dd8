//! [`Cluster`]: three processes, each behind a proxy through which the others reach it.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use raftbare_kit::process::this_test;
use raftbare_kit::proxy::sender_of_handshake;
use raftbare_kit::{Link, Processes, Proxy, wait};

use crate::node::{Child, Settings, View};

pub(crate) type Views = BTreeMap<u64, View>;

pub(crate) struct Cluster {
    pub(crate) nodes: Processes,
    proxies: BTreeMap<u64, Proxy>,
    views: Views,
}

impl Cluster {
    pub(crate) fn start() -> Self {
        let nodes = Processes::new(3);
        let proxy = |id| Proxy::by_sender(&nodes.addresses[&id], sender_of_handshake);
        let proxies = [1, 2, 3].map(|id| (id, proxy(id)));
        let mut this = Self {
            nodes,
            proxies: proxies.into(),
            views: (1..=3).map(|id| (id, View::default())).collect(),
        };
        (1..=3).rev().for_each(|id| this.start_node(id));
        this
    }

    pub(crate) fn start_node(&mut self, id: u64) {
        let proxies = self.proxies.iter();
        let node = Child::Node(Settings {
            id,
            directory: self.nodes.data_dir(id),
            listen: self.nodes.addresses[&id].clone(),
            first_nodes: proxies
                .map(|(&id, it)| (id, it.address().to_owned()))
                .collect(),
        });
        self.nodes.start(id, &mut this_test(crate::HOST, &node));
    }

    /// Sets the state of links, which are pairs of a sender and a receiver.
    pub(crate) fn set(&self, links: &[(u64, u64)], state: Link) {
        for (from, to) in links {
            self.proxies[to].set_from(*from, state);
        }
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

    /// Waits until all nodes have applied an entry, have the same leader, know why, and have no problem. Returns the leader and its term.
    pub(crate) fn calm_leader(&mut self) -> (u64, u64) {
        wait::blocking("the cluster is calm", || {
            let views = self.views();
            let leader = views[&1].leader?;
            let is_calm = |it: &View| {
                let last = it.changes.last().map(|it| (it.leader, it.term));
                it.has_applied
                    && it.leader == Some(leader)
                    && last == it.leader
                    && it.problems.is_empty()
            };
            views.values().all(is_calm).then_some(leader)
        })
    }
}
