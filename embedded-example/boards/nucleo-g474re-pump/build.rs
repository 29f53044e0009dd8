//! Passes the linker its scripts. The memory map is that of a package from `cargo xtask firmware new`.

use std::{env, fs, path::Path};

fn main() {
    let directory = env::var("OUT_DIR").expect("cargo sets it");
    let map = include_str!("../nucleo-g474re/lights.x");
    fs::write(Path::new(&directory).join("memory.x"), map).expect("OUT_DIR is writable");
    println!("cargo:rustc-link-search={directory}");
    println!("cargo:rerun-if-changed=build.rs");
    for argument in ["--nmagic", "-Tlink.x"] {
        println!("cargo:rustc-link-arg-bins={argument}");
    }
}
