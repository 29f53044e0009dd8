//! The target `codec` under libFuzzer: see `src/codec.rs`.
#![allow(unexpected_cfgs, reason = "cargo-fuzz sets `fuzzing`")]
#![cfg_attr(fuzzing, no_main)]

#[cfg(fuzzing)]
libfuzzer_sys::fuzz_target!(|bytes: &[u8]| raftbare_fuzz::codec::run(bytes, &mut |_| {}));

#[cfg(not(fuzzing))]
fn main() {
    panic!("run this target with `cargo xtask fuzz --seconds N`");
}
