//! [`Fleet`]: three nodes as on servers, with snapshots and second copies, each of which can run another binary.

use std::cell::Cell;
use std::ops::{Deref, DerefMut, RangeInclusive};
use std::panic::resume_unwind;

use raftbare_service::engine::{Error, RequestId};
use raftbare_service::{Context, FormatError, RawMachine};
use raftbare_sim::service::cluster::{Binary, Cluster, Config, bytes_of};

/// A command is its kind and a number. The other kinds are the versions that it needs.
pub(crate) const POISON: u8 = 99;
/// Every binary panics at this kind.
pub(crate) const FATAL: u8 = 2 * POISON;
/// A binary that panics at [`POISON`] cannot decode this command, which has the number 7.
pub(crate) const UNREADABLE: [u8; 3] = [0, 7, POISON];

pub(crate) type Downgrade = fn(&[u8]) -> Option<Vec<u8>>;

thread_local! {
    /// The `downgrade` of all binaries in this test.
    pub(crate) static DOWNGRADE: Cell<Downgrade> = Cell::new(|_| None);
}

pub(crate) fn version(version: u32) -> Binary {
    Binary {
        version,
        ..Binary::default()
    }
}

/// The number and the version of each command. They are also its answer.
pub(crate) struct Notes(Vec<[u8; 2]>, Binary);

impl Default for Notes {
    fn default() -> Self {
        Self(Vec::new(), Binary::current())
    }
}

impl RawMachine for Notes {
    fn apply_raw(
        &mut self,
        command: &[u8],
        context: &Context,
        answer: &mut Vec<u8>,
    ) -> Result<(), FormatError> {
        if command == UNREADABLE && self.1.panics {
            return Err(FormatError);
        }
        // A binary knows nothing of later versions.
        let note = [command[1], context.version.min(self.1.version) as u8];
        self.0.push(note);
        if command[0] == FATAL || command[0] == POISON && self.1.panics {
            resume_unwind(Box::new(()));
        }
        answer.extend(note);
        Ok(())
    }

    fn save(&self, bytes: &mut Vec<u8>) -> Result<(), FormatError> {
        bytes.extend(self.0.as_flattened());
        Ok(())
    }

    fn load(&mut self, bytes: &[u8]) -> Result<(), FormatError> {
        self.0 = bytes.as_chunks().0.to_vec();
        Ok(())
    }

    fn downgrade_raw(&self, _: u32) -> Option<Vec<u8>> {
        DOWNGRADE.get()(self.0.as_flattened())
    }

    fn versions_raw(&self) -> RangeInclusive<u32> {
        self.1.oldest..=self.1.version
    }

    fn needs_raw(&self, command: &[u8]) -> u32 {
        (command[0] % POISON).into()
    }

    /// This has no effect on a node without step hashes.
    fn is_external_raw() -> bool {
        true
    }
}

pub(crate) struct Fleet(Cluster<Notes>);

impl Fleet {
    /// Starts nodes 1 to 3. The first one will lead. Packets and batches take 10 ms.
    pub(crate) fn new(binaries: [Binary; 3]) -> Self {
        Self::with(binaries, |_| ())
    }

    pub(crate) fn with(binaries: [Binary; 3], configure: impl FnOnce(&mut Config)) -> Self {
        let mut config = Config {
            disk_ms: 10,
            is_server: true,
            ..Config::default()
        };
        let driver = &mut config.options.driver;
        driver.has_copy = true;
        driver.replica.snapshot_after = 20;
        driver.replica.max_call_entries = 3;
        driver.replica.keep_bytes = 300;
        configure(&mut config);
        let mut cluster = Cluster::new(1, config);
        cluster.network.delay_ms = (10, 10);
        (1..)
            .zip(binaries)
            .for_each(|(id, it)| cluster.host(id).config.binary = it);
        cluster.bootstrap(&[1, 2, 3]);
        Self(cluster)
    }

    /// Starts a node with this binary, after a crash if it is running.
    pub(crate) fn deploy(&mut self, id: u64, binary: Binary) {
        self.host(id).config.binary = binary;
        self.restart(id);
    }

    pub(crate) fn begin(&mut self, id: u64, kind: u8, number: u8) -> Result<RequestId, Error> {
        self.call(id, |it, now_ms| it.write(vec![kind, number], now_ms))
    }

    /// Returns the version in which a command was applied.
    pub(crate) fn write(&mut self, id: u64, kind: u8, number: u8) -> Result<u8, Error> {
        let request = self.begin(id, kind, number)?;
        self.answer(id, request)
    }

    pub(crate) fn answer(&mut self, id: u64, request: RequestId) -> Result<u8, Error> {
        while !self.answers.contains_key(&(id, request)) {
            self.pass(1);
        }
        self.answers[&(id, request)].clone().map(|it| it[1])
    }

    /// Lets time pass, and returns the state, which all nodes and their copies must have.
    pub(crate) fn settle(&mut self) -> Vec<[u8; 2]> {
        self.pass(5_000);
        let first = self.processes().next().unwrap().1.engine.replicated();
        for (id, node) in self.processes() {
            let (state, copy) = (node.engine.replicated(), node.copy.as_ref().unwrap());
            assert_eq!(node.engine.stall(), None, "node {id}");
            assert_eq!(bytes_of(state), bytes_of(first), "node {id}");
            assert_eq!(bytes_of(&copy.state), bytes_of(first), "copy {id}");
        }
        first.machine().0.clone()
    }
}

impl Deref for Fleet {
    type Target = Cluster<Notes>;

    fn deref(&self) -> &Cluster<Notes> {
        &self.0
    }
}

impl DerefMut for Fleet {
    fn deref_mut(&mut self) -> &mut Cluster<Notes> {
        &mut self.0
    }
}
