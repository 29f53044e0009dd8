//! `cargo xtask targets`: checks the core (with `defmt`) and the simulator for microcontrollers and WebAssembly.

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

/// Checks the core and the simulator for the strictest target, which has no atomic operations.
pub(crate) fn strictest() -> Result<()> {
    build(&TARGETS[..1])
}

/// Checks the core and the simulator for each of `targets`, in a separate target directory. Linking is tested by the firmware
/// and the npm package.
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
