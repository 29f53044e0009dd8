//! `cargo xtask targets`: the core with `defmt` for microcontrollers and WebAssembly, and the simulator, which runs there
//! too.

use crate::{
    setup::toolchain::Toolchain,
    util::process::{run, target_dir},
};
use anyhow::Result;

/// The targets of the core: Cortex-M0, M3, M4F, 32-bit RISC-V without atomics, and browsers.
pub(crate) const TARGETS: [&str; 5] = [
    "thumbv6m-none-eabi",
    "thumbv7m-none-eabi",
    "thumbv7em-none-eabihf",
    "riscv32imc-unknown-none-elf",
    "wasm32-unknown-unknown",
];

/// Checks both for the strictest target, which has no atomic operations.
pub(crate) fn strictest() -> Result<()> {
    build(&TARGETS[..1])
}

/// Checks both for each of `targets`, in one folder away from the host's builds. The firmware of the boards and the npm
/// package link them.
pub(crate) fn build(targets: &[impl AsRef<str>]) -> Result<()> {
    for target in targets {
        run(Toolchain::for_target(target.as_ref())?
            .cargo("check")
            .args(["--locked", "--lib", "-p", "raftbare", "-p", "raftbare-sim"])
            .args(["--features", "raftbare/defmt", "--target-dir"])
            .arg(target_dir().join("cross")))?;
    }
    Ok(())
}
