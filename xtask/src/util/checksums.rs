//! Checksums of release files, in the format of `sha256sum -c`.

use anyhow::{Context, Result};
use sha2::{Digest, Sha256};
use std::{fs, path::Path};

/// The name of the file with the checksums.
pub(crate) const SUMS: &str = "SHA256SUMS";

/// Writes the checksums of these files into their directory.
pub(crate) fn write(
    directory: &Path,
    names: impl IntoIterator<Item = impl AsRef<str>>,
) -> Result<()> {
    let mut sums = String::new();
    for name in names {
        let name = name.as_ref();
        let bytes =
            fs::read(directory.join(name)).with_context(|| format!("cannot read {name}"))?;
        sums += &format!("{}  {name}\n", sha256(&bytes));
    }
    fs::write(directory.join(SUMS), sums).context("cannot write the checksums")
}

pub(crate) fn sha256(bytes: &[u8]) -> String {
    let sum = Sha256::digest(bytes);
    sum.iter().map(|byte| format!("{byte:02x}")).collect()
}
