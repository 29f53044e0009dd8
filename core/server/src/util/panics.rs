//! Catches panics, and extracts their messages.

use std::any::Any;
use std::cell::Cell;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Once;

/// Ignores a panic of `work`, and hides it from the application's panic hook, which may raise an alarm or end the process.
pub(crate) fn catch_quietly(work: impl FnOnce()) {
    thread_local!(static IS_QUIET: Cell<bool> = const { Cell::new(false) });
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let next = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            if !IS_QUIET.get() {
                next(panic);
            }
        }));
    });
    IS_QUIET.set(cfg!(panic = "unwind"));
    let _ = panic::catch_unwind(AssertUnwindSafe(work));
    IS_QUIET.set(false);
}

pub(crate) fn text_of(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
    text.unwrap_or("no reason is given")
}
