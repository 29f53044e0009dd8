//! TCP ports of 127.0.0.1 that no other test gets, in this process or in another one.
//!
//! Port 0 does not suffice: nodes must know each other's addresses before they start, and a stopped node needs its port
//! back. So a process reserves a block of ports by listening on the block's first port. The operating system makes that
//! reservation exclusive, and releases it when the process ends, even after `kill -9`.
//!
//! The first reservation also raises the process's limit on open files, because a test that takes ports opens sockets.

use socket2::{Domain, Socket, Type};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::ops::Range;
use std::sync::{Mutex, PoisonError};

/// The ports for tests. `raftbare-kv` picks lower ones for `--port 0`, and operating systems give higher ones to outgoing
/// connections.
const ALL: Range<u16> = 20_000..32_000;
/// The number of ports in a block, including the port that reserves the block.
const BLOCK_LEN: u16 = 100;

/// A reserved block.
struct Block {
    _reservation: TcpListener,
    /// The ports that no test has got yet.
    unused: Range<u16>,
}

/// Returns `count` consecutive ports. They belong to the caller until the process ends.
pub fn consecutive(count: u16) -> Range<u16> {
    static BLOCKS: Mutex<Vec<Block>> = Mutex::new(Vec::new());
    assert!(count < BLOCK_LEN, "a block has no {count} ports");
    let mut blocks = BLOCKS.lock().unwrap_or_else(PoisonError::into_inner);
    loop {
        match blocks.last_mut().and_then(|block| block.take(count)) {
            Some(ports) => return ports,
            None => blocks.push(Block::reserve()),
        }
    }
}

/// Returns a port. It belongs to the caller until the process ends.
pub fn port() -> u16 {
    consecutive(1).start
}

/// Returns an address such as `127.0.0.1:20001`, with a new [`port`].
pub fn address() -> String {
    local(port()).to_string()
}

/// Returns a new [`address`] for each node ID from 1 to `count`.
///
/// They ascend, because nodes with a peer list number themselves in that order.
pub fn addresses(count: u64) -> BTreeMap<u64, String> {
    let sorted = BTreeSet::from_iter((0..count).map(|_| address()));
    (1..).zip(sorted).collect()
}

impl Block {
    fn reserve() -> Self {
        #[cfg(unix)]
        raise_file_limit();
        let reserve = |first| {
            Some(Self {
                _reservation: TcpListener::bind(local(first)).ok()?,
                unused: first + 1..first + BLOCK_LEN,
            })
        };
        let mut firsts = ALL.step_by(BLOCK_LEN.into());
        let block = firsts.find_map(reserve);
        block.unwrap_or_else(|| panic!("cannot listen on 127.0.0.1 at any port in {ALL:?}"))
    }

    /// Takes the next `count` consecutive ports, skipping those that other applications use.
    fn take(&mut self, count: u16) -> Option<Range<u16>> {
        let runs = self.unused.clone().map(|first| first..first + count);
        let mut runs = runs.take_while(|run| run.end <= self.unused.end);
        let run = runs.find(|run| run.clone().all(is_free))?;
        self.unused.start = run.end;
        Some(run)
    }
}

/// Whether a server could listen on the port.
///
/// The probe binds but does not listen. A child process that another thread is starting holds a copy of each socket for
/// a moment, and a listening copy would block the port.
pub fn is_free(port: u16) -> bool {
    let probe = || {
        let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
        // On Windows, the option would allow taking the port from a listener.
        socket.set_reuse_address(cfg!(unix))?;
        socket.bind(&local(port).into())
    };
    probe().is_ok()
}

/// A shell on macOS allows 256 open files, and the clusters of parallel tests share one process.
#[cfg(unix)]
fn raise_file_limit() {
    use rustix::process::{Resource, getrlimit, setrlimit};
    /// The most that every version of macOS accepts.
    const WANTED: u64 = 10_240;
    let mut limit = getrlimit(Resource::Nofile);
    let wanted = WANTED.min(limit.maximum.unwrap_or(WANTED));
    limit.current = limit.current.map(|current| current.max(wanted));
    setrlimit(Resource::Nofile, limit).expect("a soft limit below the hard limit is allowed");
}

fn local(port: u16) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, port).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn no_port_is_given_twice() {
        let runs = (1..40).flat_map(consecutive);
        assert_eq!(runs.collect::<BTreeSet<_>>().len(), (1..40).sum::<usize>());
    }

    /// A second process reserves its blocks by the same call.
    #[test]
    fn a_reserved_block_is_not_reserved_again() {
        let (first, second) = (Block::reserve(), Block::reserve());
        assert_ne!(first.unused, second.unused);
    }

    #[test]
    fn a_port_of_another_application_is_skipped() {
        let mut block = Block::reserve();
        let taken = block.take(2).unwrap();
        let _other = TcpListener::bind(local(taken.start + 1)).unwrap();
        block.unused.start = taken.start;
        assert!(block.take(2).unwrap().start >= taken.end);
        assert_eq!(block.take(BLOCK_LEN - 2), None);
    }
}
