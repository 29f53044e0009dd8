//! [`Layout`]: the location and the size of a store.

/// The sectors of a store: `1 + 2 * log_sectors + 2 * snapshot_sectors`. Log and snapshots share all of them, so they
/// must be adjacent and of equal size.
///
/// Keep `start` and `sector_len` in later firmware. You can raise the sector counts, but not before a store of version 0.1.3
/// or earlier has been converted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
pub struct Layout {
    /// The address of the first sector, in the address space of the flash driver.
    pub start: u32,
    /// The size of a sector, the smallest part that can be erased.
    pub sector_len: u32,
    /// The sectors that the longest log needs: at least two.
    pub log_sectors: u32,
    /// The sectors that the longest state needs: at least one.
    pub snapshot_sectors: u32,
}

impl Layout {
    /// Returns the total number of sectors.
    #[must_use]
    pub const fn sectors(&self) -> u32 {
        1 + 2 * self.log_sectors + 2 * self.snapshot_sectors
    }

    /// Returns the total size in bytes.
    #[must_use]
    pub const fn len(&self) -> u32 {
        self.sectors() * self.sector_len
    }

    /// Always `false`.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        false
    }

    /// A snapshot of this many bytes always fits. It is the limit for the state of a service.
    #[must_use]
    pub const fn max_snapshot(&self) -> u32 {
        self.snapshot_sectors * self.sector_len
    }
}
