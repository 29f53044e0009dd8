//! [`guard`]: survives a panic of the state machine, or leaves a note for the next start if it ends the process.
//!
//! The note is the file `panicked-INDEX` in the store. It names the executable, so that a corrected one tries the command again.
//! It also says whether the process had received the command itself, which is the evidence for an automatic skip.

use std::cell::{Cell, OnceCell};
use std::panic::{self, AssertUnwindSafe};
use std::path::{Path, PathBuf};
use std::sync::{LazyLock, Once};
use std::{env, fs, io};

use tracing::error;

use crate::storage::data_dir;
use crate::util::panics::text_of;

const NOTE: &str = "panicked-";

/// The size and the age of the executable.
static PROGRAM: LazyLock<String> = LazyLock::new(|| {
    let file = env::current_exe().and_then(fs::metadata).ok();
    format!("{:?}", file.map(|it| (it.len(), it.modified().ok())))
});

/// Ends a note if no process of this node has applied the command.
const NEVER_APPLIED: &str = "\nnever applied";

thread_local! {
    /// The store of the node on this thread.
    static STORE: OnceCell<PathBuf> = const { OnceCell::new() };
    /// The index of the command that it applies, until a note is written.
    static APPLYING: Cell<Option<u64>> = const { Cell::new(None) };
    /// The highest index that this or an earlier process can have applied.
    static TRIED: Cell<u64> = const { Cell::new(u64::MAX) };
}

/// The commands that have ended earlier runs of this executable.
#[derive(Debug, Default)]
pub(crate) struct Notes {
    pub(crate) panicked: Vec<u64>,
    /// The subset that no process of this node has applied.
    pub(crate) never_applied: Vec<u64>,
}

/// Prepares the thread of a node whose log has the entries after `snapshot`, up to `last`. Returns the notes about them.
pub(crate) fn prepare(store: &Path, snapshot: u64, last: u64) -> io::Result<Notes> {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        // Now, because the file can be replaced while it runs.
        LazyLock::force(&PROGRAM);
        let next = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            // If the note gets lost, the next start writes one without the evidence.
            let _ = APPLYING.take().map(write_note);
            next(panic);
        }));
    });
    let _ = STORE.with(|it| it.set(store.to_owned()));
    TRIED.set(last);
    let mut notes = Notes::default();
    // A custom store need not be a directory.
    for file in fs::read_dir(store).into_iter().flatten() {
        let path = file?.path();
        let Some(index) = index_of(&path) else {
            continue;
        };
        let text = fs::read_to_string(&path).unwrap_or_default();
        match text.strip_prefix(&*PROGRAM).filter(|_| index > snapshot) {
            Some("") => notes.panicked.push(index),
            Some(NEVER_APPLIED) => {
                notes.panicked.push(index);
                notes.never_applied.push(index);
            }
            // This process may apply the command, so the note must not come back after a power failure.
            _ => fs::remove_file(&path).and_then(|()| data_dir::sync(store))?,
        }
    }
    Ok(notes)
}

fn index_of(note: &Path) -> Option<u64> {
    note.file_name()?.to_str()?.strip_prefix(NOTE)?.parse().ok()
}

fn write_note(index: u64) -> Option<()> {
    let evidence = match index > TRIED.get() {
        true => NEVER_APPLIED,
        false => "",
    };
    fs::write(note(index)?, format!("{}{evidence}", *PROGRAM)).ok()
}

fn note(index: u64) -> Option<PathBuf> {
    STORE.with(|store| Some(store.get()?.join(format!("{NOTE}{index}"))))
}

/// Applies the command at this index.
pub(crate) fn guard(index: u64, apply: &mut dyn FnMut()) {
    APPLYING.set(Some(index));
    let result = panic::catch_unwind(AssertUnwindSafe(apply));
    TRIED.set(TRIED.get().max(index));
    if APPLYING.take().is_none() {
        let _ = note(index).map(fs::remove_file);
    }
    if let Err(panic) = result {
        error!(
            index,
            reason = text_of(&*panic),
            "the state machine has panicked"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_attempt_at_a_new_command_leaves_evidence() {
        let store = tempfile::tempdir().unwrap();
        let restart = || {
            let mut notes = prepare(store.path(), 2, 5).unwrap();
            notes.panicked.sort_unstable();
            (notes.panicked, notes.never_applied)
        };
        assert_eq!(restart(), (vec![], vec![]));
        // The snapshot covers command 2, and command 5 was in the log at the start.
        assert_eq!([2, 5].map(write_note), [Some(()); 2]);
        guard(6, &mut || ());
        assert_eq!([6, 7].map(write_note), [Some(()); 2]);
        let other = note(8).unwrap();
        fs::write(&other, format!("another executable{NEVER_APPLIED}")).unwrap();
        assert_eq!(restart(), (vec![5, 6, 7], vec![7]));
        assert!(!other.exists());
    }
}
