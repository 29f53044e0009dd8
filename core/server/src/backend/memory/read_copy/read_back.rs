//! [`ReadBack`]: decodes the state that this binary has encoded, before anything relies on those bytes.
//!
//! Whether a state can be decoded depends on its values, so each snapshot, backup and transfer is checked. A small state is also
//! checked with each checksum, so that a developer learns of a defect within seconds.

use std::io::{self, ErrorKind};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::{Arc, Mutex};

use raftbare_service::engine::Replicated;
use raftbare_service::engine::round_trip::{Coverage, Defect, check_decoding, check_encoding};
use raftbare_service::{StateMachine, encode};
use tracing::warn;

use crate::protocol::encoding::{skim_state, write_snapshot};
use crate::storage::spool::Spool;
use crate::util::lock::lock;

/// Up to this length of a snapshot, a whole further copy of the state is decoded. A longer snapshot is skimmed.
const MAX_COPY_BYTES: u64 = 16 << 20;

/// The defect that the last check has found, if any. The node's thread reads it.
pub(super) type Verdict = Arc<Mutex<Option<Defect>>>;

pub(super) struct ReadBack {
    verdict: Verdict,
    spool_dir: Arc<Path>,
    /// Whether the log has said that large snapshots are checked only in part.
    has_warned: bool,
}

impl ReadBack {
    pub(super) fn new(verdict: Verdict, spool_dir: Arc<Path>) -> Self {
        Self {
            verdict,
            spool_dir,
            has_warned: false,
        }
    }

    /// Fills an empty spool with a checked snapshot. For a state with a defect, the error has the kind `InvalidData`.
    pub(super) fn snapshot<M: StateMachine>(
        &mut self,
        state: &Replicated<M>,
        is_for_new_cluster: bool,
        mut spool: Spool,
    ) -> io::Result<Spool> {
        let checked = match write_snapshot(state, is_for_new_cluster, &mut spool) {
            Err(error) if error.kind() != ErrorKind::InvalidData => return Err(error),
            Err(_) => check_encoding(state.machine()).and(Err(Defect::Unencodable)),
            // A predecessor has its own encoding.
            Ok(()) if state.is_inherited() => Ok(()),
            Ok(()) if spool.len() <= MAX_COPY_BYTES => check_whole(state.machine()),
            Ok(()) => self.skim(state, is_for_new_cluster, &spool),
        };
        *lock(&self.verdict) = checked.err();
        checked.map(|()| spool).map_err(|defect| {
            let text = format!("no binary could read a copy of this state, because {defect}");
            io::Error::new(ErrorKind::InvalidData, text)
        })
    }

    /// Returns whether no defect of the state is known, after a check if that is cheap or the last one has failed.
    /// `snapshot_len` is `None` if the state could not be encoded.
    pub(super) fn is_sound<M: StateMachine>(
        &mut self,
        state: &Replicated<M>,
        snapshot_len: Option<u64>,
    ) -> bool {
        let had_defect = lock(&self.verdict).is_some();
        match snapshot_len {
            Some(..=MAX_COPY_BYTES) if !state.is_inherited() => {
                let defect = check_whole(state.machine()).err();
                *lock(&self.verdict) = defect;
                defect.is_none()
            }
            Some(_) if !had_defect => true,
            _ => {
                let spool = Spool::new(self.spool_dir.clone());
                self.snapshot(state, false, spool).is_ok()
            }
        }
    }

    fn skim<M: StateMachine>(
        &mut self,
        state: &Replicated<M>,
        is_for_new_cluster: bool,
        spool: &Spool,
    ) -> Result<(), Defect> {
        check_encoding(state.machine())?;
        let mut head = Vec::new();
        let saved = state.save_head(is_for_new_cluster, &mut head);
        saved.map_err(|_| Defect::Unencodable)?;
        let skim = AssertUnwindSafe(|| skim_state::<M>(spool, head.len() as u64));
        // A conversion can also panic at a shortened collection.
        let coverage = catch_unwind(skim).unwrap_or(Ok(Coverage::Partial))?;
        if coverage == Coverage::Partial && !self.has_warned {
            self.has_warned = true;
            warn!(
                "this node cannot check all of a snapshot over 16 MiB, because a `Deserialize` implementation of the state \
                 rejects it when long collections are shortened: take a backup, and `verify` it with this binary"
            );
        }
        Ok(())
    }
}

fn check_whole<M: StateMachine>(machine: &M) -> Result<(), Defect> {
    check_encoding(machine)?;
    let bytes = encode(machine).ok_or(Defect::Unencodable)?;
    let decode = AssertUnwindSafe(|| check_decoding(machine, &bytes));
    catch_unwind(decode).unwrap_or(Err(Defect::Undecodable))
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::collections::BTreeMap;

    use raftbare_service::Context;
    use serde::de::DeserializeOwned;
    use serde::{Deserialize, Serialize};

    use super::*;

    #[derive(Default, Serialize, Deserialize)]
    struct Machine<T>(T);

    impl<T: Default + Serialize + DeserializeOwned + 'static> StateMachine for Machine<T> {
        type Command = ();
        type Answer = ();

        fn apply(&mut self, (): (), _: &Context) {}
    }

    /// Takes a large snapshot. Returns whether it was checked as a whole.
    fn is_covered<T: Default + Serialize + DeserializeOwned + 'static>(value: T) -> bool {
        let dir = tempfile::tempdir().unwrap();
        let mut read_back = ReadBack::new(Verdict::default(), dir.path().into());
        let spool = Spool::new(dir.path().into());
        let spool = read_back.snapshot(&Replicated::new(Machine(value)), false, spool);
        assert!(spool.unwrap().len() > MAX_COPY_BYTES);
        !read_back.has_warned
    }

    thread_local! {
        static LIVE: Cell<usize> = const { Cell::new(0) };
        static PEAK: Cell<usize> = const { Cell::new(0) };
    }

    /// Counts its instances.
    #[derive(Serialize, Deserialize)]
    #[serde(from = "String")]
    struct Page(String);

    impl From<String> for Page {
        fn from(text: String) -> Self {
            LIVE.set(LIVE.get() + 1);
            PEAK.set(PEAK.get().max(LIVE.get()));
            Self(text)
        }
    }

    impl Drop for Page {
        fn drop(&mut self) {
            LIVE.set(LIVE.get() - 1);
        }
    }

    fn pages() -> impl Iterator<Item = Page> {
        (0..200).map(|_| Page::from("x".repeat(100_000)))
    }

    #[test]
    fn a_large_state_is_decoded_without_a_further_copy() {
        let map = BTreeMap::from_iter(pages().enumerate());
        assert!(is_covered((Some(Vec::from_iter(pages())), map, [7_u8; 32])));
        assert!((401..440).contains(&PEAK.get()), "{}", PEAK.get());
    }

    #[test]
    fn a_type_that_misses_its_dropped_elements_has_no_defect() {
        #[derive(Default, Serialize, Deserialize)]
        #[serde(try_from = "Vec<Page>")]
        struct Book(Vec<Page>);

        impl TryFrom<Vec<Page>> for Book {
            type Error = &'static str;

            fn try_from(pages: Vec<Page>) -> Result<Self, Self::Error> {
                (pages.len() == 200).then_some(Self(pages)).ok_or("torn")
            }
        }
        assert!(!is_covered(Book(pages().collect())));
    }
}
