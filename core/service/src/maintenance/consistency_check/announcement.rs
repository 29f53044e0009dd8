//! [`Announcement`]: repeats a server's newest checksum and its verdicts, for members that have missed or forgotten them.

use alloc::vec::Vec;

use raftbare::NodeId;
use raftbare::replica::Payload;
use serde::{Deserialize, Serialize};

use super::ConsistencyCheck;
use super::checksums::{Point, Sample};
use crate::codec::format;
use crate::engine::Engine;
use crate::peer_frame::PeerFrame;
use crate::raw::RawMachine;

const PERIOD_MS: u64 = 1_000;

/// The order of the fields is a wire format. A `bool` follows once the sender knows whether its storage is intact. Later releases
/// can append more after that.
#[derive(Serialize, Deserialize)]
struct Announcement {
    /// The version of the sender's binary.
    version: u32,
    /// The sender's newest checksum.
    checksum: Option<Sample>,
    has_diverged: bool,
    is_unstable: bool,
    /// The point of the sender's newest evidence about itself.
    judged_at: Point,
    /// Where the sender has seen the receiver differ from a majority.
    receiver_differs_at: Option<Point>,
    /// Whether the sender's state is an unconfirmed copy.
    is_copy: bool,
    /// The digest of the state that `checksum` describes.
    digest: Option<u64>,
}

impl ConsistencyCheck {
    pub(super) fn announce_soon(&mut self) {
        self.next_announcement_ms = Some(0);
    }

    pub(super) fn announce<M: RawMachine, P: Payload>(
        &mut self,
        engine: &mut Engine<M, P>,
        now_ms: u64,
    ) {
        if self.next_announcement_ms.is_none_or(|it| now_ms < it) {
            return;
        }
        self.next_announcement_ms = Some(now_ms.saturating_add(PERIOD_MS));
        let newest = self.own.checksums.newest();
        let checksum = newest.map(|(at, hashes)| Sample {
            at,
            value: hashes.checksum,
        });
        let digest = newest.and_then(|(_, hashes)| hashes.digest);
        for to in engine.replica().servers().collect::<Vec<_>>() {
            let verdict = self.members.get(&to).map(|it| &it.verdict);
            let announcement = Announcement {
                version: engine.own_version(),
                checksum,
                has_diverged: self.own.verdict.has_diverged(),
                is_unstable: self.own.verdict.is_unstable,
                judged_at: self.own.verdict.at,
                receiver_differs_at: verdict
                    .filter(|it| it.differs && !it.is_unstable)
                    .map(|it| it.at),
                is_copy: self.own.is_copy,
                digest,
            };
            let mut bytes = PeerFrame::ANNOUNCEMENT.to_vec();
            if format::write(&announcement, &mut bytes).is_ok() {
                bytes.extend(self.own.is_intact.map(u8::from));
                engine.frames.push((to, bytes));
            }
        }
    }

    /// Call this for each packet from another node.
    pub fn on_packet<M: RawMachine, P: Payload>(
        &mut self,
        engine: &Engine<M, P>,
        from: NodeId,
        bytes: &[u8],
    ) {
        if let Some((_, snapshot)) = engine.replica().snapshot_in(bytes)
            && snapshot.position().index > engine.replica().delivered_index()
        {
            self.expect_copy(snapshot.position().index.get());
        }
        let PeerFrame::Announcement(body) = PeerFrame::decode(bytes) else {
            return;
        };
        let Ok((theirs, rest)) = postcard::take_from_bytes::<Announcement>(body) else {
            return;
        };
        if !engine.replica().node().config().contains(from) {
            return;
        }
        if let Some(at) = theirs
            .receiver_differs_at
            .filter(|at| *at > self.own.verdict.at)
        {
            self.own.verdict.update(at, true);
            self.next_announcement_ms.get_or_insert(0);
        }
        // The flag precedes the checksum, so that the checksum of a copy never counts towards a majority.
        let member = self.members.entry(from).or_default();
        member.is_copy = theirs.is_copy;
        member.is_intact = postcard::from_bytes(rest).ok();
        if let Some(Sample { at, value }) = theirs
            .checksum
            .filter(|_| theirs.version == engine.own_version())
        {
            self.record_member(engine, from, at, self.hashes(value, theirs.digest));
        }
        let verdict = &mut self.members.entry(from).or_default().verdict;
        verdict.is_admitted = theirs.has_diverged;
        verdict.is_unstable = theirs.is_unstable;
        verdict.update(theirs.judged_at, theirs.has_diverged);
    }
}
