//! The panic handler, unless the application has its own. It logs the message, and resets the board.
//!
//! With `defmt`, the board first waits until the probe has read the message. On a Pico, the reset then disconnects the
//! probe. If you have unplugged the probe since the boot, the outputs stay on until the watchdog resets the board.
//!
//! The feature `custom-panic-handler` leaves this handler out. `panic-probe` ends in a `HardFault`, so the board still
//! resets and recovers, but the reason is `hardfault`, without the line of the panic. End a handler of your own with a
//! fault too, such as `cortex_m::asm::udf()`: after a plain reset, the board does not know that it has crashed.
//! Without `--no-catch-hardfault`, `probe-rs run` halts at a `HardFault` with the outputs on, and prints a stack trace. The
//! runners of the Picos lack that flag.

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
    let separator = path.bytes().rposition(|byte| matches!(byte, b'/' | b'\\'));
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
