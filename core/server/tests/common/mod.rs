//! Addresses for the nodes of a test.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, RandomState};
use std::net::TcpListener;
use std::sync::Mutex;

/// Returns nodes 1 to `count`, with ports of this machine that are free.
pub(crate) fn nodes(count: u64) -> BTreeMap<u64, String> {
    // All at once, so that all are different.
    let listeners: Vec<_> = (0..count).map(|_| listener()).collect();
    let address = |it: &TcpListener| it.local_addr().unwrap().to_string();
    (1..).zip(listeners.iter().map(address)).collect()
}

/// Opens a port that no outgoing connection gets: systems give those higher ones.
fn listener() -> TcpListener {
    // The port of a stopped node is free, but another test must not get it.
    static GIVEN: Mutex<BTreeSet<u64>> = Mutex::new(BTreeSet::new());
    let ports = (0..1_000).map(|_| 10_000 + RandomState::new().hash_one(()) % 20_000);
    let mut ports = ports.filter(|it| GIVEN.lock().unwrap().insert(*it));
    let open = |port| TcpListener::bind(("127.0.0.1", u16::try_from(port).unwrap())).ok();
    ports.find_map(open).expect("a port is free")
}
