//! Tells the linker where `store.x` and `fault.x` are.

fn main() {
    let dir = std::env::var("CARGO_MANIFEST_DIR").expect("cargo sets it");
    println!("cargo:rustc-link-search={dir}");
    println!("cargo:rerun-if-changed=store.x");
    println!("cargo:rerun-if-changed=fault.x");
}
