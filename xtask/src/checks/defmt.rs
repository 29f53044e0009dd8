//! Checks that each public type of a crate implements `defmt::Format`. The list of types is that of rustdoc.

use anyhow::{Context, Result, ensure};
use std::{fs, path::Path};

/// `docs` is the directory with the crate's rustdoc, built with the feature `defmt`.
pub(super) fn check(docs: &Path) -> Result<()> {
    let read = |page: &str| {
        let path = docs.join(page);
        fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))
    };
    let index = read("all.html")?;
    let is_type = |link: &&str| link.contains("struct.") || link.contains("enum.");
    let mut public_types = 0;
    let mut missing = Vec::new();
    for link in index.split('"').filter(is_type) {
        let page = read(link)?;
        // The lint `unreachable_pub` gives all other types a narrower visibility.
        if page.contains(">pub struct ") || page.contains(">pub enum ") {
            public_types += 1;
            if !page.contains("id=\"impl-Format-for-") {
                missing.push(link);
            }
        }
    }
    let docs = docs.display();
    ensure!(
        public_types > 0,
        "{docs} shows no public type: adapt this check to rustdoc's HTML"
    );
    ensure!(
        missing.is_empty(),
        "implement `defmt::Format` for these public types in {docs}: {missing:#?}"
    );
    Ok(())
}
