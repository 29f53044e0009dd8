//! [`Clients`]: writes and reads at all servers, each of which must be linearizable.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use raftbare_service::engine::RequestId;
use raftbare_service::{Context, FormatError, RawMachine};
use raftbare_sim::random::mix;
use raftbare_sim::service::cluster::{Binary, Cluster};

/// Counts its commands, and keeps a digest of them. Both are the answer.
#[derive(Debug)]
pub(super) struct Tally {
    pub(super) count: u64,
    digest: u64,
    version: u32,
}

impl Default for Tally {
    fn default() -> Self {
        let (count, digest, version) = (0, 0, Binary::current().version);
        Self {
            count,
            digest,
            version,
        }
    }
}

impl RawMachine for Tally {
    fn apply_raw(
        &mut self,
        command: &[u8],
        _: &Context,
        answer: &mut Vec<u8>,
    ) -> Result<(), FormatError> {
        let name = u64::from_le_bytes(*command.first_chunk().ok_or(FormatError)?);
        (self.count, self.digest) = (self.count + 1, mix(self.digest ^ name));
        self.save(answer)
    }

    fn save(&self, bytes: &mut Vec<u8>) -> Result<(), FormatError> {
        bytes.extend([self.count, self.digest].map(u64::to_le_bytes).concat());
        Ok(())
    }

    fn load(&mut self, bytes: &[u8]) -> Result<(), FormatError> {
        let (&[count, digest], []) = bytes.as_chunks() else {
            return Err(FormatError);
        };
        (self.count, self.digest) = (u64::from_le_bytes(count), u64::from_le_bytes(digest));
        Ok(())
    }

    fn versions_raw(&self) -> RangeInclusive<u32> {
        0..=self.version
    }
}

struct Request {
    is_read: bool,
    began_ms: u64,
    /// The highest count that any client had seen by then.
    floor: u64,
}

#[derive(Default)]
pub(super) struct Clients {
    /// Each server gets a request this often, unless it has too many open ones. 0: never.
    pub(super) every_ms: u64,
    /// The most open requests at a server, if that is not 64.
    pub(super) concurrency: BTreeMap<u64, usize>,
    /// Number of requests that have failed.
    pub(super) errors: u64,
    pub(super) reads_per_mille: u64,
    /// The highest count that any client has seen.
    pub(super) count: u64,
    /// Number of answered reads.
    pub(super) reads: u64,
    /// When the last write was acknowledged.
    pub(super) written_ms: u64,
    /// The longest time from a request to its answer.
    pub(super) longest_wait_ms: u64,
    /// When the witness has left the cluster. No request that begins later may succeed.
    pub(super) fenced_ms: Option<u64>,
    open: BTreeMap<u64, BTreeMap<RequestId, Request>>,
    digests: BTreeMap<u64, u64>,
}

impl Clients {
    pub(super) const COMMAND_LEN: usize = 200;

    /// Begins a request at this server if one is due.
    pub(super) fn ask(&mut self, cluster: &mut Cluster<Tally>, server: u64) {
        let (random, now_ms) = (&mut cluster.random, cluster.now_ms);
        let open = self.open.entry(server).or_default();
        if now_ms.checked_rem(self.every_ms) != Some(0)
            || open.len() >= *self.concurrency.get(&server).unwrap_or(&64)
        {
            return;
        }
        let request = Request {
            is_read: random.chance(self.reads_per_mille),
            began_ms: now_ms,
            floor: self.count,
        };
        let mut command = random.next_u64().to_le_bytes().to_vec();
        command.resize(Self::COMMAND_LEN, 0);
        let id = cluster.call(server, |engine, now_ms| match request.is_read {
            true => engine.read(now_ms),
            false => engine.write(command, now_ms),
        });
        open.insert(id.expect("there is room"), request);
    }

    /// The requests at a server that has stopped get no answer.
    pub(super) fn disconnect(&mut self, server: u64) {
        self.open.remove(&server);
    }

    /// Checks the end of a request at a server with this state. Returns `false` if the request is not a client's.
    pub(super) fn end(
        &mut self,
        (server, id): (u64, RequestId),
        answer: Option<&[u8]>,
        state: &Tally,
        now_ms: u64,
    ) -> bool {
        let Some(request) = self.open.get_mut(&server).and_then(|it| it.remove(&id)) else {
            return false;
        };
        let Some(answer) = answer else {
            self.errors += 1;
            return true;
        };
        let is_fenced = self.fenced_ms.is_some_and(|it| it <= request.began_ms);
        assert!(!is_fenced, "server {server} answers after the witness left");
        self.longest_wait_ms = self.longest_wait_ms.max(now_ms - request.began_ms);
        let mut seen = Tally::default();
        if request.is_read {
            assert!(state.count >= request.floor, "a stale read at {server}");
            seen.count = state.count;
            self.reads += 1;
        } else {
            seen.load(answer).expect("the answer is a state");
            assert!(seen.count > request.floor, "a write at {server} is early");
            self.compare(&seen);
            self.written_ms = now_ms;
        }
        self.count = self.count.max(seen.count);
        true
    }

    /// Checks that all states with this count have the same commands. So no acknowledged write is replaced.
    pub(super) fn compare(&mut self, state: &Tally) {
        let digest = *self.digests.entry(state.count).or_insert(state.digest);
        assert_eq!(digest, state.digest, "two commands at {}", state.count);
    }
}
