//! The allocator and the panic handler, in place of the standard library's.
//!
//! Without the standard library, the module is half as large.

#[global_allocator]
static ALLOCATOR: rlsf::SmallGlobalTlsf = rlsf::SmallGlobalTlsf::new();

/// The core does not panic unless it has a bug. The exception then contains the message.
#[cfg(feature = "messages")]
#[panic_handler]
fn panic(info: &core::panic::PanicInfo<'_>) -> ! {
    wasm_bindgen::throw_str(&alloc::string::ToString::to_string(info))
}

/// The core panics only if it has a bug. A trap becomes an exception without a message; the feature `messages` adds
/// one.
#[cfg(not(feature = "messages"))]
#[panic_handler]
fn panic(_: &core::panic::PanicInfo<'_>) -> ! {
    core::arch::wasm32::unreachable()
}
