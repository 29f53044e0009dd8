//! Shows the linker where `store.x` and `fault.x` are.

fn main() {
    let folder = std::env::var("CARGO_MANIFEST_DIR").expect("cargo sets it");
    println!("cargo:rustc-link-search={folder}");
    println!("cargo:rerun-if-changed=store.x");
    println!("cargo:rerun-if-changed=fault.x");
}
