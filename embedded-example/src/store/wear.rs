//! Estimates the endurance of a store.

use super::header;
use super::item::{Item, Kind, PIECE};
use super::layout::Layout;

/// Encoded length of a term, a vote and the metadata of a snapshot.
const STATE_LEN: u32 = 40;

impl Layout {
    /// Estimates how many entries can be committed until each sector was erased `endurance` times. For a store that is
    /// [spread](super::Store::spread_over) over more sectors, the result grows in proportion.
    ///
    /// `entry_len` is the length of an encoded entry, some 9 bytes more than its payload. `snapshot_after` and
    /// `snapshot_len` say how often a snapshot is taken, and how long it is.
    ///
    /// ```
    /// use raftbare_embedded::store::Layout;
    ///
    /// let layout = Layout { start: 0, sector_len: 4096, log_sectors: 4, snapshot_sectors: 2 };
    /// let entries = layout.lifetime_entries(100_000, 41, 80, 1000);
    /// let years = entries / (365 * 24 * 60); // one a minute
    /// assert!((130..150).contains(&years));
    /// ```
    #[must_use]
    pub fn lifetime_entries(
        &self,
        endurance: u32,
        entry_len: u32,
        snapshot_after: u32,
        snapshot_len: u32,
    ) -> u64 {
        let overhead = Item::new(Kind::Record, u32::MAX.into(), &[]).len(1);
        let item = (overhead + entry_len).next_multiple_of(4);
        let snapshot =
            snapshot_len + STATE_LEN + overhead * (1 + snapshot_len.div_ceil(PIECE as u32));
        let per_entry = item + snapshot.checked_div(snapshot_after).unwrap_or(0) + 1;
        let lap = self.sectors() * self.sector_len.saturating_sub(header::LEN + item / 2);
        u64::from(endurance) * u64::from(lap) / u64::from(per_entry)
    }
}
