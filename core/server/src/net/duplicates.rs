//! [`Duplicates`]: finds two running processes with copies of one store, as when the old machine boots after a move.
//!
//! Two addresses for one node ID prove nothing: the node may have moved, or have two names. So the check compares
//! *incarnations*: the random numbers that nodes choose at each start. If the same two incarnations answer in two successive
//! rounds of handshakes, both processes were running between the rounds.
//!
//! Neither process is refused, because nothing here shows which of them has the newer data.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use tokio::task::JoinSet;

use crate::net::handshake::verify_peer::Identity;
use crate::net::handshake::{Details, Hello, dial};
use crate::net::tls::Tls;
use crate::util::lock::lock;

/// How long an address is checked after it was last mentioned, or had a duplicate. This outlasts a few lost handshakes.
const SUSPICION: Duration = Duration::from_secs(5);

/// Two running processes with one node ID and one store ID.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Duplicate {
    pub(crate) id: u64,
    /// In alphabetical order, which says nothing about their data.
    pub(crate) addresses: [String; 2],
}

/// The addresses to check, and the results of the last check.
#[derive(Debug, Default)]
pub(crate) struct Duplicates {
    /// For each node ID that had several addresses lately: these addresses, and until when each is checked.
    suspects: Mutex<BTreeMap<u64, BTreeMap<String, Instant>>>,
    found: Mutex<Vec<Duplicate>>,
}

/// What tells the process at an address from others with its node ID.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Process {
    store: u64,
    incarnation: u64,
}

/// The processes that have answered in one round, by address.
type Round = BTreeMap<String, Process>;

impl Duplicates {
    /// Records that a node is said to be at both of these addresses.
    pub(super) fn suspect(&self, id: u64, addresses: [String; 2]) {
        let until = Instant::now() + SUSPICION;
        let mut suspects = lock(&self.suspects);
        let known = suspects.entry(id).or_default();
        known.extend(addresses.map(|address| (address, until)));
    }

    /// Returns the duplicates that the last check has found.
    pub(crate) fn found(&self) -> Vec<Duplicate> {
        lock(&self.found).clone()
    }

    /// Checks all suspects. Without any, this opens no connection.
    pub(crate) async fn check(&self, own: &Identity, tls: Option<&Tls>) {
        let mut found = Vec::new();
        for (id, addresses) in self.current_suspects(own) {
            let first = ask(id, &addresses, own, tls).await;
            if find_pair(&first, &first).is_none() {
                continue;
            }
            let second = ask(id, &addresses, own, tls).await;
            if let Some(addresses) = find_pair(&first, &second) {
                self.suspect(id, addresses.clone());
                found.push(Duplicate { id, addresses });
            }
        }
        *lock(&self.found) = found;
    }

    fn current_suspects(&self, own: &Identity) -> BTreeMap<u64, Vec<String>> {
        let now = Instant::now();
        let mut suspects = lock(&self.suspects);
        suspects.retain(|id, addresses| {
            addresses.retain(|_, until| now < *until);
            addresses.len() > 1 && !own.is_removed(*id)
        });
        let all = suspects.iter();
        all.map(|(id, addresses)| (*id, addresses.keys().cloned().collect()))
            .collect()
    }
}

/// Returns the processes with this node ID. Unlike the handshake of a link, this one changes nothing at either end.
async fn ask(id: u64, addresses: &[String], own: &Identity, tls: Option<&Tls>) -> Round {
    let mut requests = JoinSet::new();
    for address in addresses.iter().cloned() {
        let details = Details {
            service: own.details().service,
            ..Details::default()
        };
        let tls = tls.cloned();
        requests.spawn(async move {
            let dialed = dial(&address, &Hello::Witness, &details, tls.as_ref()).await;
            let (_, welcome, details) = dialed.ok()?;
            let process = Process {
                store: welcome.ok().filter(|peer| peer.id == id)?.store,
                incarnation: details.incarnation,
            };
            Some((address, process))
        });
    }
    requests.join_all().await.into_iter().flatten().collect()
}

/// Returns the addresses of two processes with one store that have answered in both rounds.
fn find_pair(first: &Round, second: &Round) -> Option<[String; 2]> {
    let steady = first
        .iter()
        .filter(|(address, process)| second.get(*address) == Some(process));
    steady.clone().find_map(|(address, process)| {
        let (other_address, _) = steady.clone().find(|(_, other)| {
            other.store == process.store && other.incarnation != process.incarnation
        })?;
        Some([address.clone(), other_address.clone()])
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Takes the store ID and the incarnation at the addresses `a` and `b`.
    fn round(processes: &[(u64, u64)]) -> Round {
        let process = |&(store, incarnation)| Process { store, incarnation };
        let addresses = ["a", "b"].map(String::from).into_iter();
        addresses.zip(processes.iter().map(process)).collect()
    }

    #[test]
    fn only_concurrent_processes_with_one_store_are_duplicates() {
        let pair = |first: &[_], second: &[_]| find_pair(&round(first), &round(second));
        let copies = [(7, 1), (7, 2)];
        assert_eq!(pair(&copies, &copies), Some(["a".into(), "b".into()]));
        let aliases = [(7, 1), (7, 1)];
        assert_eq!(pair(&aliases, &aliases), None);
        let strangers = [(7, 1), (8, 2)];
        assert_eq!(pair(&strangers, &strangers), None);
        // A node with two names has restarted, or a node has moved, between two handshakes.
        assert_eq!(pair(&copies, &[(7, 2), (7, 2)]), None);
        assert_eq!(pair(&copies, &[(7, 1)]), None);
    }
}
