//! [`Voter`]: the engine of a witness with its store. All ports share it.

use alloc::vec::Vec;
use core::fmt;

use embassy_sync::blocking_mutex::raw::NoopRawMutex;
use embassy_sync::mutex::{Mutex, MutexGuard};
use embassy_sync::signal::Signal;
use embassy_time::Timer;
use embedded_storage_async::nor_flash::NorFlash;
use raftbare_service::witness::{Card, Engine, Frame, Record, Sealed};

use super::{WitnessError, WitnessStore};
use crate::board::{Light, now_ms};
use crate::log::log;
use crate::store::StoreError;

/// Time for a response to be transmitted, before an erase halts the chip.
const REPLY_MS: u64 = 2;
/// After this time without a write, the witness probes its flash by saving its record again. These probes write 52,600
/// records a year, and the flash lasts for at least 150 million records.
const PROBE_MS: u64 = 600_000;
/// Like [`PROBE_MS`], after a slow write.
const SLOW_PROBE_MS: u64 = 60_000;

/// The voter behind a lock. No port holds the lock while it reads or writes.
pub(super) struct Shared<F> {
    voter: Mutex<NoopRawMutex, Voter<F>>,
    is_nearly_full: Signal<NoopRawMutex, ()>,
}

impl<F: NorFlash> Shared<F> {
    pub(super) fn new(store: WitnessStore<F>) -> Self {
        let engine = Err(StoreError::NotOpen.into());
        Self {
            voter: Mutex::new(Voter {
                store,
                engine,
                probe_at_ms: 0,
            }),
            is_nearly_full: Signal::new(),
        }
    }

    pub(super) async fn lock(&self) -> MutexGuard<'_, NoopRawMutex, Voter<F>> {
        self.voter.lock().await
    }

    /// Handles a frame, and returns the encoded response once the record behind it is durable.
    pub(super) async fn respond(&self, frame: Sealed) -> Vec<u8> {
        let mut voter = self.lock().await;
        let reply = voter.respond(frame).await;
        if voter.store.is_nearly_full() {
            self.is_nearly_full.signal(());
        }
        reply
    }

    /// Rotates the store's sectors between requests, forever.
    pub(super) async fn rotate_store(&self) {
        loop {
            self.is_nearly_full.wait().await;
            Timer::after_millis(REPLY_MS).await;
            let mut voter = self.lock().await;
            if let Err(error) = voter.store.tidy().await {
                voter.stop(error.into());
            }
        }
    }
}

pub(super) struct Voter<F> {
    store: WitnessStore<F>,
    engine: Result<Engine, WitnessError>,
    probe_at_ms: u64,
}

impl<F: NorFlash> Voter<F> {
    pub(super) async fn open(&mut self) {
        match self.store.open().await {
            Ok(record) => {
                let mut engine = Engine::restart(record);
                // Opening has written the record. Its duration says nothing about a vote, because it includes erases.
                engine.store_ms = Some(0);
                self.engine = Ok(engine);
                self.probe_at_ms = now_ms() + PROBE_MS;
            }
            Err(error) => self.stop(error),
        }
    }

    fn stop(&mut self, error: WitnessError) {
        log!(error, "stopped: {}", error);
        self.engine = Err(error);
    }

    pub(super) async fn format(&mut self, progress: impl FnMut()) {
        match self.store.format(progress).await {
            Ok(()) => self.open().await,
            Err(error) => self.stop(error.into()),
        }
    }

    pub(super) fn error(&self) -> Option<WitnessError> {
        self.engine.as_ref().err().copied()
    }

    async fn respond(&mut self, frame: Sealed) -> Vec<u8> {
        let engine = match &mut self.engine {
            Ok(engine) => engine,
            // A restart may bring the record back, so it would be wrong to report that there is none.
            Err(WitnessError::Store(_)) => return Vec::new(),
            Err(_) => return respond_without_store(frame),
        };
        engine.writes_left = Some(self.store.writes_left());
        let begun_ms = now_ms();
        let step = engine.receive(frame, begun_ms);
        // Under a grant, the leader needs the witness but not its flash, so a failed probe would stop the service.
        let is_due = begun_ms >= self.probe_at_ms;
        let must_save =
            |record: &Record| step.record.is_some() || (is_due && record.alone.is_none());
        if let Some(record) = engine.record().filter(must_save) {
            if let Err(error) = self.store.save(record).await {
                self.stop(error.into());
                return Vec::new();
            }
            let store_ms = now_ms() - begun_ms;
            engine.store_ms = Some(store_ms);
            let is_slow = store_ms > Engine::SLOW_STORE_MS;
            self.probe_at_ms = begun_ms + if is_slow { SLOW_PROBE_MS } else { PROBE_MS };
            log!(info, "saved {}", record);
        }
        step.reply
    }

    /// Returns the LED pattern for the state of this witness. The patterns are borrowed from the roles of a node.
    pub(super) fn light(&self) -> Light {
        let Ok(engine) = &self.engine else {
            return Light::Stopped;
        };
        match engine.servers(now_ms()).count() {
            _ if engine.record().is_none_or(|record| record.has_left) => Light::NoStore,
            0 => Light::Follower,
            1 => Light::Candidate,
            _ => Light::Leader,
        }
    }
}

/// Reports that this witness has no record, and cannot store a record.
fn respond_without_store(frame: Sealed) -> Vec<u8> {
    let card = Frame::Card(Card {
        record: None,
        writes_left: Some(0),
    });
    match frame.open(0, 0) {
        Some(Frame::Ping { .. } | Frame::Offer(_)) => card.encode(0, 0),
        _ => Vec::new(),
    }
}

/// The response to `status`.
impl<F: NorFlash> fmt::Display for Voter<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.engine.as_ref().map(|engine| (engine, engine.record())) {
            Err(_) => f.write_str("witness stopped")?,
            Ok((engine, Some(record))) if !record.has_left => {
                let seat = record.seat;
                let (term, index) = record.last;
                write!(f, "witness {} cluster {:016x}", seat.id, seat.cluster)?;
                write!(f, " term {} vote ", record.term)?;
                match record.vote {
                    Some(server) => write!(f, "{server}")?,
                    None => f.write_str("none")?,
                }
                write!(f, " last {term}/{index}")?;
                if let Some(server) = record.alone {
                    write!(f, " alone {server}")?;
                }
                f.write_str(" servers {")?;
                for (index, server) in engine.servers(now_ms()).enumerate() {
                    write!(f, "{}{server}", if index == 0 { "" } else { "," })?;
                }
                f.write_str("}")?;
            }
            Ok(_) => f.write_str("witness free")?,
        }
        let store = &self.store;
        write!(f, " records {} erases {}", store.records(), store.erases())?;
        write!(f, " writes-left {}", store.writes_left())
    }
}
