//! The file formats in which users install a firmware.

use super::{
    elf, hex,
    uf2::{self, Family},
};
use anyhow::{Context, Result};
use std::path::{Path, PathBuf};

#[derive(Debug, Clone, Copy)]
pub(crate) enum ImageFormat {
    /// For Espressif's tool.
    Elf,
    /// For the programmer on the board.
    Hex,
    /// For the boot loader.
    Uf2(Family),
}

impl ImageFormat {
    /// Returns the path of the image in this format, beside the ELF file.
    pub(crate) fn file(self, elf: &Path) -> PathBuf {
        let extension = match self {
            Self::Elf => "elf",
            Self::Hex => "hex",
            Self::Uf2(_) => "uf2",
        };
        let old = elf.extension().unwrap_or_default().to_string_lossy();
        // The end of a version number is not an extension: `fw-1.2` and `fw-1.3` need different images.
        match old.starts_with(|it: char| it.is_ascii_digit()) {
            true => elf.with_extension(format!("{old}.{extension}")),
            false => elf.with_extension(extension),
        }
    }

    /// Returns the content of the image in this format.
    pub(crate) fn bytes(self, elf: &[u8]) -> Result<Vec<u8>> {
        let segments = elf::segments(elf).context("the program is not an ELF file")?;
        Ok(match self {
            Self::Elf => elf.to_vec(),
            Self::Hex => hex::file(&segments).into_bytes(),
            Self::Uf2(family) => uf2::file(&segments, family),
        })
    }

    pub(crate) const fn usage(self) -> &'static str {
        match self {
            Self::Elf => "install it with `espflash`, see docs/guides/hardware.md",
            Self::Hex => "copy it to the drive of the programmer on the board",
            Self::Uf2(_) => "hold BOOTSEL while you plug the board in, then copy it to its drive",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_image_keeps_the_version_in_its_name() {
        for (elf, image) in [
            ("fw", "fw.hex"),
            ("fw-1.2", "fw-1.2.hex"),
            ("fw-1.2.elf", "fw-1.2.hex"),
        ] {
            assert_eq!(ImageFormat::Hex.file(Path::new(elf)), Path::new(image));
        }
    }
}
