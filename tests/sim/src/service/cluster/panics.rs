//! Catches the panics of a state machine.

use alloc::string::String;
use core::any::Any;
use core::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind};

std::thread_local! {
    /// A guard is a function pointer, so it has no other way to report.
    pub(super) static PANIC: Cell<Option<(u64, String)>> = const { Cell::new(None) };
}

/// Applies the command at `index`. A panic leaves that index and its message in [`PANIC`].
pub(super) fn guard(index: u64, apply: &mut dyn FnMut()) {
    if let Err(panic) = catch_unwind(AssertUnwindSafe(apply)) {
        PANIC.set(Some((index, panic_message(&*panic).into())));
    }
}

pub(crate) fn panic_message(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    let text = text.or_else(|| panic.downcast_ref::<&str>().copied());
    text.unwrap_or("no message")
}
