//! Runs the Rust blocks of the README and the manual as doctests.
//!
//! `cargo xtask tutorials` runs the tutorials. The simulator's guide is tested by its own crate.
#![cfg(doctest)]

macro_rules! pages {
    ($($module:ident $path:literal)*) => {
        $(#[doc = include_str!(concat!("../../../", $path))] mod $module {})*
    };
}

pages! {
    readme "README.md"
    core_readme "core/README.md"
    boards "docs/guides/boards.md"
    clients "docs/guides/clients.md"
    core_guide "docs/guides/core.md"
    databases_guide "docs/guides/databases.md"
    embedding "docs/guides/embedding.md"
    json_api "docs/guides/json-api.md"
    leases "docs/guides/leases.md"
    production "docs/guides/production.md"
    sqlite "docs/guides/sqlite.md"
    witness "docs/guides/witness.md"
}
