//! Passes the linker the memory map of each binary: a chip with this much flash and RAM.

use std::{env, fs, path::Path};

const CHIPS: [(&str, &str, &str); 5] = [
    ("service", "256K", "64K"),
    ("minimal", "256K", "32K"),
    ("boot", "512K", "256K"),
    ("full-state", "512K", "256K"),
    match cfg!(feature = "smallest-chip") {
        // The store takes the other 7K of the chip's 128K.
        true => ("durable", "121K", "20K"),
        false => ("durable", "256K", "32K"),
    },
];

fn main() {
    let dir = env::var("OUT_DIR").expect("cargo sets it");
    for (program, flash, ram) in CHIPS {
        let dir = Path::new(&dir).join(program);
        let map = format!(
            "MEMORY {{ FLASH : ORIGIN = 0, LENGTH = {flash}  RAM : ORIGIN = 0x20000000, LENGTH = {ram} }}\n\
             _ram_start = ORIGIN(RAM);\n"
        );
        fs::create_dir_all(&dir).expect("OUT_DIR is writable");
        fs::write(dir.join("memory.x"), map).expect("OUT_DIR is writable");
        println!("cargo:rustc-link-arg-bin={program}=-L{}", dir.display());
    }
    for argument in ["--nmagic", "-Tlink.x"] {
        println!("cargo:rustc-link-arg-bins={argument}");
    }
    println!("cargo:rerun-if-changed=build.rs");
}
