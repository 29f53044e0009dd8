//! `check_store` accepts correct stores, and names what each deliberate bug loses.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use raftbare::replica::{Batch, Change, STATE_KEY, Snapshot, Stored};
use raftbare::{LogIndex, LogPosition, NodeId, Term};
use raftbare_sim::store::StoreFailure;
use raftbare_sim::{StoreFunctions, check_store, check_store_on_disk};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Bug {
    IgnoresChunks,
    IgnoresRemovals,
    IgnoresRemovalsAfterSnapshots,
    IgnoresTheStateRow,
    LoadsNoVote,
    LoadsTheVoteAsAFloat,
    SavesVotesOnlyWithNewTerms,
    KeepsTheVoteOfAnOlderTerm,
    LoadsNoSnapshot,
    SavesOnlyTheFirstRecord,
    DamagesCommands,
    SortsKeysAsText,
    SortsKeysLittleEndian,
    AppendsRepeatedChunks,
    KeepsTheTailOfAnInterruptedSnapshot,
    ReceivesIntoTheCurrentSnapshot,
    WritesOverTheCurrentSnapshot,
    DeletesTheCurrentSnapshot,
    RefusesEmptyBatches,
    SharesOneDisk,
    LoadsTheTermAsAByte,
    ClaimsToHaveAState,
    SkipsRecordsBesideASnapshot,
    SkipsTheSnapshotBesideAVote,
    IgnoresTheLastChunkBesideAVote,
    SkipsTheVoteBesideRecords,
    SkipsTheVoteBesideAChunk,
    DropsTheTransferAtAVote,
    RunsFull,
    AppendsToAnInterruptedSnapshot,
    NeedsAFileForAMarker,
    DeletesTheCopyWithItsMarker,
    LoadsNoAppliedIndex,
}

/// What survives a restart.
#[derive(Default)]
struct Disk {
    rows: BTreeMap<u64, Vec<u8>>,
    current_snapshot: Vec<u8>,
    next_snapshot: Vec<u8>,
    writes: usize,
    applied: u64,
    /// The position of the current snapshot or marker.
    current: Option<LogPosition>,
    /// The snapshot of the last chunk.
    received: Option<LogPosition>,
    /// The last vote that was not `None`.
    last_vote: Option<NodeId>,
}

/// A store with two files for snapshots. The example of the module has one for each snapshot.
struct Store {
    disk: Rc<RefCell<Disk>>,
    bug: Option<Bug>,
}

impl Store {
    fn has(&self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }

    fn save(&mut self, batch: &Batch<Vec<u8>>) -> Result<()> {
        if batch.is_empty() && self.has(Bug::RefusesEmptyBatches) {
            return Err("nothing to write".into());
        }
        let disk = &mut *self.disk.borrow_mut();
        disk.writes += usize::from(!batch.is_empty());
        if self.has(Bug::RunsFull) && disk.writes > 25 {
            return Err("no sector is left".into());
        }
        let has_snapshot_and_vote = batch.snapshot().is_some() && batch.hard_state().is_some();
        let ignores_chunk = self.has(Bug::IgnoresChunks)
            || (self.has(Bug::IgnoresTheLastChunkBesideAVote) && has_snapshot_and_vote);
        if let Some(chunk) = batch.chunk().filter(|_| !ignores_chunk) {
            disk.received = Some(chunk.snapshot().position());
            self.write_chunk(disk, chunk.offset().try_into()?, chunk.bytes());
        }
        let skips_snapshot = self.has(Bug::SkipsTheSnapshotBesideAVote) && has_snapshot_and_vote;
        if let Some(snapshot) = batch.snapshot().filter(|_| !skips_snapshot) {
            if self.has(Bug::NeedsAFileForAMarker) && disk.next_snapshot.is_empty() {
                return Err("no file to rename".into());
            }
            let previous = disk.current.replace(snapshot.position());
            if self.has(Bug::DeletesTheCopyWithItsMarker) && previous == disk.current {
                disk.next_snapshot.clear();
            }
            disk.current_snapshot = std::mem::take(&mut disk.next_snapshot);
            if self.has(Bug::DeletesTheCurrentSnapshot) {
                disk.current_snapshot.clear();
            }
        }
        if self.has(Bug::DropsTheTransferAtAVote) && batch.hard_state().is_some() {
            disk.next_snapshot.clear();
        }
        let vote = batch.hard_state().and_then(|(_, vote)| vote);
        disk.last_vote = vote.or(disk.last_vote);
        self.write_rows(disk, batch)
    }

    fn write_chunk(&self, disk: &mut Disk, offset: usize, bytes: &[u8]) {
        let file = &mut disk.next_snapshot;
        match self.bug {
            Some(Bug::AppendsRepeatedChunks) => file.extend(bytes),
            Some(Bug::KeepsTheTailOfAnInterruptedSnapshot) => {
                file.resize(file.len().max(offset + bytes.len()), 0);
                file[offset..][..bytes.len()].copy_from_slice(bytes);
            }
            _ => {
                file.truncate(offset);
                file.extend(bytes);
            }
        }
        if self.has(Bug::ReceivesIntoTheCurrentSnapshot) {
            disk.current_snapshot = file.clone();
        }
    }

    fn write_rows(&self, disk: &mut Disk, batch: &Batch<Vec<u8>>) -> Result<()> {
        let mut before = Stored::<Vec<u8>>::default();
        if let Some(state) = disk.rows.get(&STATE_KEY) {
            before.load(STATE_KEY, state)?;
        }
        let has_same_term = batch
            .hard_state()
            .is_some_and(|(term, _)| term == before.current_term);
        let first_record = batch.records().next().map(|record| record.index().get());
        let skips_vote = batch.snapshot().is_none()
            && match self.bug {
                Some(Bug::SkipsTheVoteBesideRecords) => first_record.is_some(),
                Some(Bug::SkipsTheVoteBesideAChunk) => batch.chunk().is_some(),
                _ => false,
            };
        let skips_records =
            self.has(Bug::SkipsRecordsBesideASnapshot) && batch.snapshot().is_some();
        for change in batch.changes() {
            match change {
                Change::Remove(_) if self.has(Bug::IgnoresRemovals) => {}
                Change::Remove(_)
                    if self.has(Bug::IgnoresRemovalsAfterSnapshots)
                        && !disk.current_snapshot.is_empty() => {}
                Change::Remove(keys) => disk.rows.retain(|key, _| !keys.contains(key)),
                Change::Put(STATE_KEY, _) if self.has(Bug::IgnoresTheStateRow) => {}
                Change::Put(STATE_KEY, _)
                    if self.has(Bug::SavesVotesOnlyWithNewTerms) && has_same_term => {}
                Change::Put(key @ 1.., _)
                    if self.has(Bug::SavesOnlyTheFirstRecord) && Some(key) != first_record => {}
                Change::Put(STATE_KEY, _) if skips_vote => {}
                Change::Put(1.., _) if skips_records => {}
                Change::Put(key, value) => {
                    let mut bytes = Vec::new();
                    value.encode(&mut bytes)?;
                    if self.has(Bug::DamagesCommands) && bytes.ends_with(b"command 3") {
                        bytes.pop();
                    }
                    disk.rows.insert(key, bytes);
                }
            }
        }
        Ok(())
    }

    fn load(&mut self) -> Result<Stored<Vec<u8>>> {
        let mut disk = self.disk.borrow_mut();
        // With this bug, only a transfer that ends without a restart leaves bytes behind.
        if self.has(Bug::KeepsTheTailOfAnInterruptedSnapshot) {
            disk.next_snapshot.clear();
        }
        let mut keys: Vec<u64> = disk.rows.keys().copied().collect();
        match self.bug {
            Some(Bug::SortsKeysAsText) => keys.sort_by_key(u64::to_string),
            Some(Bug::SortsKeysLittleEndian) => keys.sort_by_key(|key| key.to_le_bytes()),
            _ => {}
        }
        let mut stored = Stored::default();
        for key in keys {
            stored.load(key, &disk.rows[&key])?;
        }
        stored.applied = LogIndex::new(disk.applied);
        match self.bug {
            Some(Bug::LoadsNoAppliedIndex) => stored.applied = LogIndex::ZERO,
            Some(Bug::LoadsNoVote) => stored.voted_for = None,
            Some(Bug::LoadsTheVoteAsAFloat) => {
                let round = |id: NodeId| NodeId::new(id.get() as f64 as u64);
                stored.voted_for = stored.voted_for.map(round);
            }
            Some(Bug::KeepsTheVoteOfAnOlderTerm) => stored.voted_for = disk.last_vote,
            Some(Bug::LoadsNoSnapshot) => stored.snapshot = None,
            Some(Bug::LoadsTheTermAsAByte) => {
                stored.current_term = Term::new(stored.current_term.get() % 256);
            }
            Some(Bug::ClaimsToHaveAState) => stored.applied = stored.last_position().index,
            _ => {}
        }
        Ok(stored)
    }

    fn write_snapshot(&mut self, position: LogPosition, bytes: &[u8]) -> Result<()> {
        let mut disk = self.disk.borrow_mut();
        if !(self.has(Bug::AppendsToAnInterruptedSnapshot) && disk.received == Some(position)) {
            disk.next_snapshot.clear();
        }
        disk.next_snapshot.extend(bytes);
        if self.has(Bug::WritesOverTheCurrentSnapshot) {
            disk.current_snapshot = bytes.to_vec();
        }
        Ok(())
    }

    fn read_snapshot(&mut self, _snapshot: &Snapshot) -> Result<Vec<u8>> {
        Ok(self.disk.borrow().current_snapshot.clone())
    }
}

type Verdict = std::result::Result<(), StoreFailure>;
type Functions<'a> = StoreFunctions<'a, Store, Vec<u8>, Box<dyn std::error::Error>>;

fn check(bug: Option<Bug>) -> Verdict {
    check_with(bug, check_store)
}

fn check_on_disk(bug: Option<Bug>) -> Verdict {
    check_with(bug, |functions| {
        check_store_on_disk(functions, |store, applied| {
            store.disk.borrow_mut().applied = applied.get();
            Ok(())
        })
    })
}

fn check_with(bug: Option<Bug>, check: fn(Functions<'_>) -> Verdict) -> Verdict {
    let mut disks = BTreeMap::<String, Rc<RefCell<Disk>>>::new();
    check(StoreFunctions {
        open: &mut |name| {
            let name = if bug == Some(Bug::SharesOneDisk) {
                ""
            } else {
                name
            };
            let disk = disks.entry(name.to_owned()).or_default();
            assert_eq!(Rc::strong_count(disk), 1, "the store is opened twice");
            let disk = disk.clone();
            Ok(Store { disk, bug })
        },
        save: Store::save,
        load: Store::load,
        write_snapshot: Store::write_snapshot,
        read_snapshot: Store::read_snapshot,
        command: |number| format!("command {number}").into_bytes(),
    })
}

#[test]
fn a_correct_store_passes() {
    assert_eq!(check(None), Ok(()));
    assert_eq!(check_on_disk(None), Ok(()));
}

#[test]
fn bugs_with_a_state_on_disk_are_found_in_that_mode_only() {
    for (bug, loss) in [
        (Bug::NeedsAFileForAMarker, "no file to rename"),
        (Bug::DeletesTheCopyWithItsMarker, "from `write_snapshot`"),
        (Bug::LoadsNoAppliedIndex, "lost the applied index"),
    ] {
        assert_eq!(check(Some(bug)), Ok(()));
        let text = check_on_disk(Some(bug)).unwrap_err().to_string();
        assert!(text.contains(loss), "{bug:?}: {text}");
    }
}

#[test]
fn each_bug_is_found_and_its_loss_is_named() {
    for (bug, scenario, loss) in [
        (Bug::IgnoresChunks, "received-snapshot", "`Batch::chunk`"),
        (Bug::IgnoresRemovals, "truncation", "`Change::Remove`"),
        (
            Bug::IgnoresRemovalsAfterSnapshots,
            "conflicting-snapshot",
            "`Change::Remove`",
        ),
        (Bug::IgnoresTheStateRow, "appends", "lost the vote"),
        (Bug::LoadsNoVote, "appends", "lost the vote"),
        (Bug::LoadsTheVoteAsAFloat, "seal", "the 64-bit vote `SEAL`"),
        (Bug::SavesVotesOnlyWithNewTerms, "appends", "lost the vote"),
        (
            Bug::KeepsTheVoteOfAnOlderTerm,
            "votes",
            "but no vote was saved",
        ),
        (
            Bug::LoadsNoSnapshot,
            "own-snapshots",
            "lost the current snapshot",
        ),
        (
            Bug::SavesOnlyTheFirstRecord,
            "appends",
            "lost the log entries",
        ),
        (Bug::DamagesCommands, "appends", "lost the command"),
        (Bug::SortsKeysAsText, "appends", "`load` failed"),
        (
            Bug::SortsKeysLittleEndian,
            "received-snapshot",
            "`load` failed",
        ),
        (
            Bug::AppendsRepeatedChunks,
            "received-snapshot",
            "bytes instead of",
        ),
        (
            Bug::KeepsTheTailOfAnInterruptedSnapshot,
            "interrupted-snapshot",
            "bytes instead of",
        ),
        (
            Bug::ReceivesIntoTheCurrentSnapshot,
            "received-snapshot",
            "lost the bytes",
        ),
        (
            Bug::WritesOverTheCurrentSnapshot,
            "own-snapshots",
            "lost the bytes",
        ),
        (
            Bug::DeletesTheCurrentSnapshot,
            "own-snapshots",
            "from `write_snapshot`",
        ),
        (Bug::RefusesEmptyBatches, "appends", "for an empty batch"),
        (Bug::SharesOneDisk, "appends", "a new store is not empty"),
        (Bug::LoadsTheTermAsAByte, "votes", "lost the term"),
        (Bug::ClaimsToHaveAState, "appends", "`Stored::applied`"),
        (
            Bug::SkipsRecordsBesideASnapshot,
            "busy-own-snapshots",
            "lost the log entries",
        ),
        (
            Bug::SkipsTheSnapshotBesideAVote,
            "busy-own-snapshots",
            "lost the bytes",
        ),
        (
            Bug::IgnoresTheLastChunkBesideAVote,
            "vote-beside-last-chunk",
            "lost the bytes",
        ),
        (Bug::SkipsTheVoteBesideRecords, "votes", "vote"),
        (
            Bug::SkipsTheVoteBesideAChunk,
            "vote-beside-middle-chunk",
            "vote",
        ),
        (
            Bug::DropsTheTransferAtAVote,
            "vote-beside-middle-chunk",
            "lost the bytes",
        ),
        (
            Bug::AppendsToAnInterruptedSnapshot,
            "own-after-interrupted-snapshot",
            "from `write_snapshot`",
        ),
        (Bug::RunsFull, "random", "`save` failed"),
    ] {
        let Err(failure) = check(Some(bug)) else {
            panic!("{bug:?} is not found");
        };
        let text = failure.to_string();
        let first_line = text.lines().next().unwrap();
        assert!(first_line.contains(loss), "{bug:?}: {text}");
        assert!(text.contains(&format!("\"{scenario}-")), "{bug:?}: {text}");
    }
}

#[test]
fn a_failure_ends_with_the_write_that_was_lost() {
    let text = check(Some(Bug::IgnoresRemovals)).unwrap_err().to_string();
    let calls: Vec<_> = text.lines().rev().take(2).map(str::trim).collect();
    let lost = "save: remove the entries from 7 on, entries 7 to 8";
    assert_eq!(calls, ["open, load", lost]);
}
