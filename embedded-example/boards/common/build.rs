//! Tells the linker where the scripts of this package are.

fn main() {
    let dir = std::env::var("CARGO_MANIFEST_DIR").expect("cargo sets it");
    println!("cargo:rustc-link-search={dir}");
    println!("cargo:rerun-if-changed=store.x");
    println!("cargo:rerun-if-changed=fault.x");
    println!("cargo:rerun-if-changed=stack.x");
}
