//! [`PeerFrame`]: tells the kinds of frames between servers apart. Each tag is defined here, and is a wire format.

/// The first byte of every frame that is not a Raft message. No envelope of a replica begins with this byte.
pub(crate) const TAG: u8 = 0x27;

/// A frame from a peer, sorted by its receiver.
///
/// The byte after the tag 0x27 is a variant of the engine's own frames, which count up from 0. The other kinds count up from
/// 0x40. The engine of every release drops a variant that it does not know, so a new kind needs no new version.
///
/// Each kind but [`Engine`](Self::Engine) holds the bytes after its prefix, which its receiver decodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PeerFrame<'a> {
    /// A whole packet for [`Engine::receive`](crate::engine::Engine::receive): a Raft message, a frame of the engine, or
    /// something unknown.
    Engine(&'a [u8]),
    /// A health report, for the diagnostics.
    Health(&'a [u8]),
    /// The working links of a server, from which the leader assesses the fault tolerance.
    FaultTolerance(&'a [u8]),
    /// The checksums of single tables, for a runtime whose state is a database.
    TableChecksums(&'a [u8]),
    /// A checksum with the sender's verdicts, for the consistency check.
    Announcement(&'a [u8]),
}

impl<'a> PeerFrame<'a> {
    /// The prefix of [`Health`](Self::Health).
    pub const HEALTH: [u8; 2] = [TAG, 0x40];
    /// The prefix of [`FaultTolerance`](Self::FaultTolerance).
    pub const FAULT_TOLERANCE: [u8; 2] = [TAG, 0x41];
    /// The prefix of [`TableChecksums`](Self::TableChecksums).
    pub const TABLE_CHECKSUMS: [u8; 2] = [TAG, 0x42];
    /// The prefix of [`Announcement`](Self::Announcement).
    pub const ANNOUNCEMENT: [u8; 2] = [TAG, 0x43];

    /// Sorts a frame by its prefix.
    #[must_use]
    pub fn decode(bytes: &'a [u8]) -> Self {
        match bytes.split_first_chunk() {
            Some((&Self::HEALTH, body)) => Self::Health(body),
            Some((&Self::FAULT_TOLERANCE, body)) => Self::FaultTolerance(body),
            Some((&Self::TABLE_CHECKSUMS, body)) => Self::TableChecksums(body),
            Some((&Self::ANNOUNCEMENT, body)) => Self::Announcement(body),
            _ => Self::Engine(bytes),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn released_frame_prefixes_are_unchanged() {
        for (bytes, frame) in [
            ([0x27, 0x40, 7], PeerFrame::Health(&[7])),
            ([0x27, 0x41, 7], PeerFrame::FaultTolerance(&[7])),
            ([0x27, 0x42, 7], PeerFrame::TableChecksums(&[7])),
            ([0x27, 0x43, 7], PeerFrame::Announcement(&[7])),
        ] {
            assert_eq!(PeerFrame::decode(&bytes), frame);
        }
    }

    #[test]
    fn frames_without_a_known_prefix_go_to_the_engine() {
        for bytes in [
            &[][..],
            &[0x27],
            &[0x27, 2, 7],
            &[0x27, 0x44],
            &[0x23, 0x40],
        ] {
            assert_eq!(PeerFrame::decode(bytes), PeerFrame::Engine(bytes));
        }
    }
}
