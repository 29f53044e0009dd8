//! The storage worker: a future that runs flash jobs concurrently with the event loop of a node.
//!
//! The worker owns the batch that it stores. Meanwhile, the event loop handles inputs, and sends heartbeats and RPC
//! requests. Votes and acknowledgements wait until the batch is durable.
//!
//! A sector erase stalls most chips completely, so the node erases one sector at a time. On a ring, it responds before it
//! erases. On a shared bus, its response can still be waiting, or have just enabled the driver, which then holds the bus
//! during the erase. If an erase of the leader takes close to the election timeout, another node may be elected, and no
//! data is lost.
//!
//! Between jobs, the worker [scrubs](Scrub) the store. A running node hardly reads its flash, so damage would otherwise show
//! only at the next boot.
//!
//! May import `store`, `link`, `identity`, `log`, `options`, `outline` and `crash`.

use alloc::vec::Vec;
use core::cell::Cell;
use core::pin::pin;

use embassy_futures::select::{Either, select};
use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use embassy_sync::channel::Channel;
use embassy_sync::signal::Signal;
use embassy_time::{Duration, Instant, Timer, with_timeout};
use embedded_storage_async::nor_flash::NorFlash;
use raftbare::NodeId;
use raftbare::replica::{Batch, ChunkToSend, NewSnapshot, Payload, Snapshot, Stored};
use raftbare_service::driver;

use crate::crash::{Crash, back_off};
use crate::identity::Identity;
use crate::link::{MAX_PAYLOAD, payload};
use crate::log::log;
use crate::options::OPTIONS;
use crate::outline::outlined;
use crate::store::{Metadata, OpenError, Scrub, Store, StoreError, StoredTypes};

/// The pause between two passes of the scrub. With the pass itself, damage shows within a day.
const SCRUB_INTERVAL: Duration = Duration::from_secs(23 * 60 * 60);

/// The same for a damaged store, whose writes can leave the damage behind.
const RECHECK_INTERVAL: Duration = Duration::from_secs(60);

/// The pause between two steps of a pass.
const STEP_INTERVAL: Duration = Duration::from_millis(5);

/// Time for the links to pass a response to their UARTs, before an erase halts the chip.
const RESPONSE_TIME: Duration = Duration::from_millis(2);

/// A job for the flash.
#[allow(
    clippy::large_enum_variant,
    reason = "a box would take memory for each commit"
)]
pub(crate) enum Job<P> {
    /// A storage job of the driver.
    Replica(driver::Job<P>),
    /// Store the metadata, after any new record of a service's types.
    SaveMetadata(Metadata, Option<Vec<u8>>),
    /// Create an empty store with this identity, and open it. A power cut can leave an empty store without an identity.
    Format(Identity),
    /// Leave the area blank.
    Erase,
}

/// The result of a job.
#[allow(
    clippy::large_enum_variant,
    reason = "a box would take memory for each commit"
)]
pub(crate) enum Done<P> {
    /// The result of opening the store, which is always the first result.
    Opened(Result<Opened<P>, OpenError>),
    MetadataSaved(Identity, Result<(), StoreError>),
    Stored(Batch<P>, Result<(), StoreError>),
    Saved(NewSnapshot, Result<(), StoreError>),
    Loaded(Snapshot, Result<Vec<u8>, StoreError>),
    /// The destination and the envelope of a snapshot chunk. The envelope is empty if encoding failed.
    Chunk(NodeId, Result<heapless::Vec<u8, MAX_PAYLOAD>, StoreError>),
    Erased(Result<(), StoreError>),
}

/// The content of an open store.
pub(crate) struct Opened<P> {
    pub(crate) stored: Stored<P>,
    pub(crate) metadata: Metadata,
    pub(crate) types: StoredTypes,
    /// Differs after each boot in which something was written.
    pub(crate) incarnation: u32,
}

/// Passes jobs to the flash, and results back. At most one job is in progress.
pub(crate) struct Jobs<P> {
    jobs: Channel<NoopRawMutex, Job<P>, 1>,
    done: Channel<NoopRawMutex, Done<P>, 1>,
    /// Set when the event loop waits for a further result, so it has finished the turn for the last result.
    handled: Signal<NoopRawMutex, ()>,
    laps: Cell<u32>,
    is_damaged: Cell<bool>,
}

impl<P: Payload> Jobs<P> {
    pub(crate) const fn new() -> Self {
        Self {
            jobs: Channel::new(),
            done: Channel::new(),
            handled: Signal::new(),
            laps: Cell::new(0),
            is_damaged: Cell::new(false),
        }
    }

    /// Starts a job. Precondition: no other job is in progress, and all results were taken.
    pub(crate) fn start(&self, job: Job<P>) {
        let _ = self.jobs.try_send(job);
    }

    /// See [`Store::laps`].
    pub(crate) fn laps(&self) -> u32 {
        self.laps.get()
    }

    /// See [`Store::is_damaged`].
    pub(crate) fn is_damaged(&self) -> bool {
        self.is_damaged.get()
    }

    /// Waits for the end of the job. Precondition: the responses that waited for the last result are sent.
    pub(crate) async fn done(&self) -> Done<P> {
        if self.done.is_empty() {
            self.handled.signal(());
        }
        self.done.receive().await
    }

    /// Erases the store after the job in progress, whose result is discarded. The event loop must have ended.
    pub(crate) async fn erase(&self) -> Result<(), StoreError> {
        self.jobs.clear();
        self.start(Job::Erase);
        loop {
            if let Done::Erased(erased) = self.done().await {
                return erased;
            }
        }
    }

    /// Opens the store of a node, then executes jobs one at a time, forever.
    pub(crate) async fn run<F: NorFlash>(
        &self,
        id: NodeId,
        mut store: Store<F>,
        crash: Option<Crash>,
    ) -> ! {
        back_off(crash).await;
        let mut opened = open(&mut store, id).await;
        if matches!(opened, Err(OpenError::Foreign))
            && store.is_half_formatted(id).await == Ok(true)
        {
            opened = Err(OpenError::Blank);
        }
        self.done.send(Done::Opened(opened)).await;
        let mut scrub = None;
        let mut scrubbed_at = Instant::now();
        loop {
            self.laps.set(store.laps());
            let was_damaged = self.is_damaged.replace(store.is_damaged());
            if store.is_damaged() && !was_damaged {
                log!(
                    warn,
                    "the store is damaged: keep the power on until all other members work, then replace this board"
                );
                // The pass may be beyond the damage that a job has found.
                scrub = None;
            }
            let pause = match scrub {
                Some(_) => STEP_INTERVAL,
                None if store.is_damaged() => RECHECK_INTERVAL,
                None => SCRUB_INTERVAL,
            };
            let Either::First(job) =
                select(self.jobs.receive(), Timer::at(scrubbed_at + pause)).await
            else {
                scrub = outlined(pin!(store.scrub(scrub.unwrap_or(Scrub::START)))).await;
                scrubbed_at = Instant::now();
                continue;
            };
            let done = match job {
                Job::Replica(job) => outlined(pin!(perform(&mut store, job))).await,
                Job::Erase => Done::Erased(store.erase().await),
                Job::SaveMetadata(metadata, types) => {
                    let saved = save_metadata(&mut store, metadata, types).await;
                    Done::MetadataSaved(metadata.identity, saved)
                }
                Job::Format(identity) => Done::Opened(format(&mut store, id, identity).await),
            };
            self.handled.reset();
            self.done.send(done).await;
            self.handled.wait().await;
            // Erase ahead only between jobs: the driver would count the erase as the latency of a job that waits.
            let next_job = with_timeout(RESPONSE_TIME, self.jobs.ready_to_receive());
            if next_job.await.is_err() {
                // A sector that fails is skipped, and a write reports it when none is left.
                let _ = store.tidy().await;
            }
        }
    }
}

async fn open<P: Payload, F: NorFlash>(
    store: &mut Store<F>,
    id: NodeId,
) -> Result<Opened<P>, OpenError> {
    let stored = store.open(id, OPTIONS.limits).await?;
    store.settle().await?;
    let (metadata, variants) = store.metadata().await?;
    let record = store.types().await?;
    Ok(Opened {
        stored,
        metadata,
        types: StoredTypes { record, variants },
        incarnation: store.generation(),
    })
}

/// A service stores metadata every few entries, which is often enough to move its types along.
async fn save_metadata<F: NorFlash>(
    store: &mut Store<F>,
    metadata: Metadata,
    mut types: Option<Vec<u8>>,
) -> Result<(), StoreError> {
    if types.is_none() && store.are_types_behind() {
        // A damaged record is dropped, so that the tail can pass it. The next boot writes it again.
        types = Some(store.types().await.unwrap_or_default());
    }
    if let Some(record) = types {
        store.save_types(record).await?;
    }
    store.save_metadata(metadata).await
}

async fn format<P: Payload, F: NorFlash>(
    store: &mut Store<F>,
    id: NodeId,
    identity: Identity,
) -> Result<Opened<P>, OpenError> {
    store.format(id).await?;
    let mut opened = open(store, id).await?;
    // Otherwise the first batch would wait for this erase.
    store.begin_sector().await?;
    if identity != Identity::NONE {
        opened.metadata = identity.into();
        store.save_metadata(opened.metadata).await?;
    }
    Ok(opened)
}

async fn perform<P: Payload, F: NorFlash>(store: &mut Store<F>, job: driver::Job<P>) -> Done<P> {
    match job {
        driver::Job::Store(batch) => {
            let stored = outlined(pin!(store.save(&batch))).await;
            Done::Stored(batch, stored)
        }
        driver::Job::SendChunk(to, chunk) => Done::Chunk(to, read(store, &chunk).await),
        driver::Job::Save(mut new, bytes) => {
            new.write(&bytes);
            Done::Saved(new, store.write_snapshot(&bytes).await)
        }
        driver::Job::Load(snapshot) => {
            let bytes = load(store, &snapshot).await;
            Done::Loaded(snapshot, bytes)
        }
        // There is only one core, so the event loop serializes snapshots itself.
        driver::Job::SaveCopy(new) => Done::Saved(new, Err(StoreError::NoSnapshot)),
    }
}

async fn load<F: NorFlash>(
    store: &mut Store<F>,
    snapshot: &Snapshot,
) -> Result<Vec<u8>, StoreError> {
    let len = usize::try_from(snapshot.len()).ok();
    let len = len.filter(|&len| len <= store.max_snapshot());
    let mut bytes = Vec::new();
    let len = len.filter(|&len| bytes.try_reserve_exact(len).is_ok());
    bytes.resize(len.ok_or(StoreError::SnapshotTooLong)?, 0);
    store.read_snapshot(0, &mut bytes).await?;
    Ok(bytes)
}

/// Reads a snapshot chunk, and returns its envelope. An envelope that is too long is returned empty, and is not sent.
async fn read<F: NorFlash>(
    store: &mut Store<F>,
    chunk: &ChunkToSend,
) -> Result<heapless::Vec<u8, MAX_PAYLOAD>, StoreError> {
    let mut buffer = [0; MAX_PAYLOAD];
    let bytes = buffer.get_mut(..chunk.len()).unwrap_or_default();
    store.read_snapshot(chunk.offset(), bytes).await?;
    Ok(payload(|output| chunk.encode(bytes, output)))
}
