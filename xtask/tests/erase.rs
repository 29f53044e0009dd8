//! `cargo xtask firmware erase`, with scripts in place of probe-rs and espflash.
#![cfg(unix)]

use std::fs::{self, File};
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

#[test]
fn a_board_is_erased_only_after_a_confirmation() {
    let directory = tempfile::tempdir().unwrap();
    let [calls, input] = ["calls", "input"].map(|name| directory.path().join(name));
    for tool in ["probe-rs", "espflash"] {
        let script = format!("#!/bin/sh\necho {tool} \"$@\" >>\"$CALLS\"\n");
        let path = directory.path().join(tool);
        fs::write(&path, script).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    }
    #[rustfmt::skip]
    let cases = [
        ("nucleo-g474re", "", ""),
        ("nucleo-g474re", "y\n", ""),
        ("esp32-c3", "no\n", ""),
        ("qemu-mps2 --yes", "", ""),
        ("nucleo-g474re", " Yes\r\n", "probe-rs erase --chip STM32G474RETx"),
        ("nrf52840-dk-witness --yes", "", "probe-rs erase --chip nRF52840_xxAA --allow-erase-all"),
        ("pico2 --probe", "yes\n", "probe-rs erase --chip RP235x"),
        ("esp32-c3", "yes\n", "espflash erase-flash"),
    ];
    for (arguments, typed, expected) in cases {
        fs::write(&calls, "").unwrap();
        fs::write(&input, typed).unwrap();
        let output = Command::new(env!("CARGO_BIN_EXE_xtask"))
            .args(["firmware", "erase"])
            .args(arguments.split(' '))
            .env("PATH", directory.path())
            .env("CALLS", &calls)
            .stdin(File::open(&input).unwrap())
            .output()
            .unwrap();
        assert_eq!(
            fs::read_to_string(&calls).unwrap().trim(),
            expected,
            "{output:?}"
        );
        assert_eq!(output.status.success(), !expected.is_empty(), "{output:?}");
    }
}
