//! [`guard`]: survives a panic of the state machine, or leaves a note for the next start if it ends the process.
//!
//! The note is the file `panicked-INDEX` in the store. It names the executable, so that a corrected one tries the command again.

use std::any::Any;
use std::cell::{Cell, OnceCell};
use std::panic::{self, AssertUnwindSafe};
use std::path::{Path, PathBuf};
use std::sync::{LazyLock, Once};
use std::{env, fs};

use tracing::error;

const NOTE: &str = "panicked-";

/// The size and the age of the executable.
static PROGRAM: LazyLock<String> = LazyLock::new(|| {
    let file = env::current_exe().and_then(fs::metadata).ok();
    format!("{:?}", file.map(|it| (it.len(), it.modified().ok())))
});

thread_local! {
    /// The store of the node on this thread.
    static STORE: OnceCell<PathBuf> = const { OnceCell::new() };
    /// The index of the command that it applies, until a note is written.
    static APPLYING: Cell<Option<u64>> = const { Cell::new(None) };
}

/// Prepares the thread of a node. Returns the commands after this index that have ended earlier runs of this program.
pub(crate) fn prepare(store: &Path, after: u64) -> Vec<u64> {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        // Now, because the file can be replaced while it runs.
        LazyLock::force(&PROGRAM);
        let next = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            // If the note gets lost, the next start writes it again.
            let _ = APPLYING
                .take()
                .and_then(note)
                .map(|path| fs::write(path, &*PROGRAM));
            next(panic);
        }));
    });
    let _ = STORE.with(|it| it.set(store.to_owned()));
    let files = fs::read_dir(store).into_iter().flatten().flatten();
    let read = |file: fs::DirEntry| {
        let index = file
            .file_name()
            .to_str()?
            .strip_prefix(NOTE)?
            .parse()
            .ok()?;
        let holds = index > after && fs::read_to_string(file.path()).is_ok_and(|it| it == *PROGRAM);
        if !holds {
            let _ = fs::remove_file(file.path());
        }
        holds.then_some(index)
    };
    files.filter_map(read).collect()
}

fn note(index: u64) -> Option<PathBuf> {
    STORE.with(|store| Some(store.get()?.join(format!("{NOTE}{index}"))))
}

/// Applies the command at this index.
pub(crate) fn guard(index: u64, apply: &mut dyn FnMut()) {
    APPLYING.set(Some(index));
    let result = panic::catch_unwind(AssertUnwindSafe(apply));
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

pub(crate) fn text_of(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
    text.unwrap_or("no reason is given")
}
