//! [`Nodes`]: the processes, each behind a proxy through which the other nodes reach it.

use std::collections::BTreeMap;

use raftbare_kit::kv::Addresses;
use raftbare_kit::process::Signal;
use raftbare_kit::proxy::sender_of_handshake;
use raftbare_kit::{Link, Processes, Proxy, ports, wait};
use tokio::sync::watch;

pub(crate) struct Nodes {
    pub(crate) processes: Processes,
    /// The addresses at which the nodes listen. Clients use them, and so bypass the proxies.
    addresses: watch::Sender<BTreeMap<u64, String>>,
    proxies: BTreeMap<u64, Proxy>,
    /// The links by sender and receiver. They outlast the proxy of a node that moves.
    links: BTreeMap<(u64, u64), Link>,
}

impl Nodes {
    /// Gives ascending addresses to nodes 1 to `count`. Starts no process.
    pub(crate) fn new(count: u64) -> Self {
        let mut this = Self {
            processes: Processes::new(0),
            addresses: watch::Sender::default(),
            proxies: BTreeMap::new(),
            links: BTreeMap::new(),
        };
        for (id, address) in ports::addresses(count) {
            this.set_address(id, address);
        }
        this
    }

    pub(crate) fn ids(&self) -> Vec<u64> {
        self.proxies.keys().copied().collect()
    }

    pub(crate) fn addresses(&self) -> Addresses {
        self.addresses.subscribe()
    }

    pub(crate) fn address(&self, id: u64) -> String {
        self.proxies[&id].target().to_owned()
    }

    pub(crate) fn proxy_address(&self, id: u64) -> String {
        self.proxies[&id].address().to_owned()
    }

    /// Gives a node a new address and a new proxy. The old proxy closes.
    pub(crate) fn give_address(&mut self, id: u64) {
        self.set_address(id, ports::address());
    }

    fn set_address(&mut self, id: u64, address: String) {
        let proxy = Proxy::by_sender(&address, sender_of_handshake);
        for (&(from, _), &link) in self.links.iter().filter(|((_, to), _)| *to == id) {
            proxy.set_from(from, link);
        }
        self.proxies.insert(id, proxy);
        self.addresses
            .send_modify(|all| drop(all.insert(id, address)));
    }

    pub(crate) fn forget(&mut self, id: u64) {
        self.proxies.remove(&id);
        self.processes.remove(id);
        self.addresses.send_modify(|all| drop(all.remove(&id)));
    }

    /// Sets the links for whose sender and receiver `is_meant` holds.
    pub(crate) fn set_links(&mut self, link: Link, is_meant: impl Fn(u64, u64) -> bool) {
        for from in self.ids() {
            for (&to, proxy) in self.proxies.iter().filter(|it| is_meant(from, *it.0)) {
                proxy.set_from(from, link);
                self.links.insert((from, to), link);
            }
        }
    }

    /// Kills nodes at the same time. Returns those that were still running.
    pub(crate) async fn kill(&mut self, ids: &[u64]) -> Vec<u64> {
        for &id in ids {
            self.processes[id].signal(Signal::KILL);
        }
        let mut killed = Vec::new();
        for &id in ids {
            let status = wait::until_some("the node exits", async || self.processes[id].status());
            killed.extend(status.await.code().is_none().then_some(id));
        }
        killed
    }

    /// Returns a node that has exited on its own, and its error. Other threads can log more lines after the error.
    pub(crate) fn exited(&mut self) -> Option<(u64, String)> {
        let (id, _) = self.processes.exited()?;
        let log = self.processes[id].log();
        let error = log.lines().rfind(|line| line.starts_with("error: "));
        Some((id, error.unwrap_or("no error").to_owned()))
    }

    /// Returns how often the logs of all nodes have this text.
    pub(crate) fn count_in_logs(&self, text: &str) -> usize {
        let logs = (1..).map(|id| self.processes.log(id));
        let logs = logs.take_while(|it| !it.is_empty());
        logs.map(|it| it.matches(text).count()).sum()
    }
}
