//! The first sector of a store of version 0.1.3 or earlier: `raftbare`, the format 1, node ID, both sector counts, content, CRC-32.
//!
//! A firmware that cannot convert such a store must still recognize it.

use embedded_storage_async::nor_flash::NorFlash;
use raftbare::NodeId;

use super::area::Area;
use super::error::OpenError;
use super::header::{Content, has_checksum, u32_at};

/// Returns whether the area has the earlier format.
pub(super) async fn is_present<F: NorFlash>(
    area: &mut Area<F>,
    id: NodeId,
    content: Content,
) -> Result<bool, OpenError> {
    let layout = area.layout;
    let label = area.block(layout.start).await?;
    if !(label.starts_with(b"raftbare\x01") && has_checksum(&label)) {
        return Ok(false);
    }
    if cfg!(not(feature = "old-stores")) {
        return Ok(true);
    }
    let [low, high, log, snapshot] = [9, 13, 17, 21].map(|at| u32_at(&label, at));
    match NodeId::new(u64::from(high) << 32 | u64::from(low)) {
        other if other != id => Err(OpenError::OtherNode(other)),
        _ if (log, snapshot, label[25])
            == (layout.log_sectors, layout.snapshot_sectors, content as u8) =>
        {
            Ok(true)
        }
        _ => Err(OpenError::OtherLayout),
    }
}
