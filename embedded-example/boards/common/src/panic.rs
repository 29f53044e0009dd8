//! The panic handler, unless the application has its own. It logs the message, and resets the board.

use core::fmt::{self, Display};
use core::sync::atomic::{AtomicBool, Ordering::Relaxed};

use crate::reset;

#[cfg(not(feature = "custom-panic-handler"))]
#[panic_handler]
fn panic(info: &core::panic::PanicInfo<'_>) -> ! {
    let Some(location) = info.location() else {
        report(format_args!("panic"), info)
    };
    // A search by bytes takes less code than one by characters.
    let path = location.file();
    let separator = path.bytes().rposition(|it| matches!(it, b'/' | b'\\'));
    let file = separator.and_then(|at| path.get(at + 1..)).unwrap_or(path);
    report(format_args!("panic:{file}:{}", location.line()), info)
}

/// `fault.x` installs this for the macros of defmt. They have logged their message and location, and pass on neither.
#[unsafe(no_mangle)]
fn board_logged_panic() -> ! {
    const MESSAGE: &str = "panicked in a defmt macro";
    if cfg!(feature = "custom-panic-handler") {
        panic!("{}", MESSAGE);
    }
    report(format_args!("panic:defmt"), &MESSAGE)
}

fn report(reason: fmt::Arguments<'_>, message: &impl Display) -> ! {
    static HAS_PANICKED: AtomicBool = AtomicBool::new(false);
    // Logging panics too if the first panic has interrupted the logger. The first reason is the one to keep.
    if !HAS_PANICKED.load(Relaxed) {
        HAS_PANICKED.store(true, Relaxed);
        reset::record(reason);
        raftbare_embedded::log_panic(message);
    }
    reset::reset_chip()
}
