//! Runs the emulated witness interactively: prints its devices, and reads commands from the keyboard.

use anyhow::Result;
use std::{io, path::Path};

use super::Witness;

const HELP: &str =
    "Type `status` or `format yes` for its console, `off` or `on` for its power, or `quit`.";

/// Runs a witness until the input ends.
pub(crate) fn run(firmware: &Path, dir: &Path) -> Result<()> {
    let mut witness = Witness::start(firmware, dir)?;
    println!("A witness runs, with its flash in {}.", dir.display());
    for (server, device) in ["first", "second"].into_iter().zip(witness.devices()) {
        println!("Device for the {server} server: {}", device.display());
    }
    println!("{HELP}");
    for line in io::stdin().lines() {
        match line?.trim() {
            "" => {}
            "off" => witness.power_off(),
            "on" => witness.power_on()?,
            "quit" => break,
            command @ ("status" | "format" | "format yes") => match witness.ask(command) {
                Ok(answer) => println!("{answer}"),
                Err(error) => println!("error {error}"),
            },
            _ => println!("{HELP}"),
        }
    }
    Ok(())
}
