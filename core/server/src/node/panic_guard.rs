//! [`guard`]: catches a panic of the state machine, or leaves a marker for the next start if the panic aborts the process.
//!
//! The marker is the file `panicked-INDEX` in the store. It identifies the binary, so that a corrected binary retries the
//! command. If neither this process nor an earlier process of this node can have applied the command, the marker says so. The
//! cluster needs that evidence to skip the command automatically, because a command that was applied may have been
//! acknowledged.

use std::cell::{Cell, OnceCell};
use std::panic::{self, AssertUnwindSafe};
use std::path::{Path, PathBuf};
use std::sync::{LazyLock, Once};
use std::{env, fs, io};

use tracing::error;

use crate::storage::data_dir;
use crate::storage::type_record::SEAL;
use crate::util::panics::text_of;
use crate::util::progress;

const MARKER_PREFIX: &str = "panicked-";

/// Identifies the running binary by its size and modification time.
static BINARY: LazyLock<String> = LazyLock::new(|| {
    let file = env::current_exe().and_then(fs::metadata).ok();
    format!(
        "{:?}",
        file.map(|metadata| (metadata.len(), metadata.modified().ok()))
    )
});

/// The suffix of a marker whose command no process of this node has applied.
const NEVER_APPLIED: &str = "\nnever applied";

thread_local! {
    /// The store of the node on this thread.
    static STORE: OnceCell<PathBuf> = const { OnceCell::new() };
    /// The index of the command that this thread is applying. The panic hook takes the index when it writes a marker.
    static APPLYING: Cell<Option<u64>> = const { Cell::new(None) };
    /// The highest index that this or an earlier process can have applied.
    static TRIED: Cell<u64> = const { Cell::new(u64::MAX) };
}

/// The indexes of the commands that have aborted earlier runs of this binary.
#[derive(Debug, Default)]
pub(crate) struct Markers {
    pub(crate) panicked: Vec<u64>,
    /// The subset that no process of this node has applied.
    pub(crate) never_applied: Vec<u64>,
}

/// Installs the panic hook, and prepares the thread of a node whose log has the entries after `snapshot`, up to `last`.
/// Returns the markers for these entries, and deletes outdated markers.
pub(crate) fn prepare(store: &Path, snapshot: u64, last: u64) -> io::Result<Markers> {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        // Read the metadata now, because an upgrade can replace the binary while it runs.
        LazyLock::force(&BINARY);
        let next = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            // If the marker is lost, the next start panics again, and writes a marker without the evidence.
            let _ = APPLYING.take().map(write_marker);
            next(panic);
        }));
    });
    let _ = STORE.with(|it| it.set(store.to_owned()));
    TRIED.set(last);
    let mut markers = Markers::default();
    for file in fs::read_dir(store)? {
        let path = file?.path();
        let Some(index) = index_of(&path).filter(|_| !path.ends_with(SEAL)) else {
            continue;
        };
        let text = fs::read_to_string(&path).unwrap_or_default();
        match text.strip_prefix(&*BINARY).filter(|_| index > snapshot) {
            Some("") => markers.panicked.push(index),
            Some(NEVER_APPLIED) => {
                markers.panicked.push(index);
                markers.never_applied.push(index);
            }
            // This process may apply the command, so the marker must not reappear after a power failure.
            _ => fs::remove_file(&path).and_then(|()| data_dir::sync(store))?,
        }
    }
    Ok(markers)
}

fn index_of(marker: &Path) -> Option<u64> {
    marker
        .file_name()?
        .to_str()?
        .strip_prefix(MARKER_PREFIX)?
        .parse()
        .ok()
}

fn write_marker(index: u64) -> Option<()> {
    let evidence = match index > TRIED.get() {
        true => NEVER_APPLIED,
        false => "",
    };
    fs::write(marker(index)?, format!("{}{evidence}", *BINARY)).ok()
}

fn marker(index: u64) -> Option<PathBuf> {
    STORE.with(|store| Some(store.get()?.join(format!("{MARKER_PREFIX}{index}"))))
}

/// Applies the command at this index, and catches and logs a panic. A process that survives needs no marker.
pub(crate) fn guard(index: u64, apply: &mut dyn FnMut()) {
    APPLYING.set(Some(index));
    let result = panic::catch_unwind(AssertUnwindSafe(apply));
    progress::step();
    TRIED.set(TRIED.get().max(index));
    if APPLYING.take().is_none() {
        let _ = marker(index).map(fs::remove_file);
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
            let mut markers = prepare(store.path(), 2, 5).unwrap();
            markers.panicked.sort_unstable();
            (markers.panicked, markers.never_applied)
        };
        assert_eq!(restart(), (vec![], vec![]));
        // The snapshot covers command 2, and command 5 was in the log at the start.
        assert_eq!([2, 5].map(write_marker), [Some(()); 2]);
        guard(6, &mut || ());
        assert_eq!([6, 7].map(write_marker), [Some(()); 2]);
        let other = marker(8).unwrap();
        fs::write(&other, format!("another executable{NEVER_APPLIED}")).unwrap();
        assert_eq!(restart(), (vec![5, 6, 7], vec![7]));
        assert!(!other.exists());
    }
}
