//! [`NewestMarker`]: an empty file whose name says how far the log reaches.
//!
//! Records only refer to earlier records, so a log that has lost its newest file looks like a complete, shorter log.

use std::io;

use crate::storage::log::Directory;

const PREFIX: &str = "newest-segment-";

/// The segment number in the marker's name, or `None` if the store has no marker.
///
/// The marker never names a segment before that segment is durable. It can lag: after a power failure, because it is not
/// fsynced, and after a version before 0.1.5 has appended to the log.
#[derive(Debug, Default)]
pub(super) struct NewestMarker(Option<u32>);

impl NewestMarker {
    /// Finds the marker among the file names of a store.
    pub(super) fn find(names: &[String]) -> Self {
        let number = |name: &String| name.strip_prefix(PREFIX)?.parse().ok();
        Self(names.iter().filter_map(number).max())
    }

    /// Returns a segment that the log is known to have reached. A store is created with segment 1, which needs no marker.
    pub(super) fn segment(&self) -> u32 {
        self.0.unwrap_or(1)
    }

    /// Records that the first record of `segment` is durable.
    pub(super) fn advance(&mut self, dir: &dyn Directory, segment: u32) -> io::Result<()> {
        if segment == self.segment() {
            return Ok(());
        }
        let name = |segment| format!("{PREFIX}{segment}");
        match self.0 {
            Some(old) => dir.rename(&name(old), &name(segment))?,
            None => drop(dir.create(&name(segment))?),
        }
        self.0 = Some(segment);
        Ok(())
    }
}
