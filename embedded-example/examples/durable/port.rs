//! A UART to one other board, which carries envelopes in frames with a checksum.
//!
//! Unlike the library's `Link`, a port has no queues and forwards nothing, so it needs no heap.

use embassy_futures::yield_now;
use embedded_io_async::{Read, Write};
use raftbare::codec::NoRoom;
use raftbare_embedded::link::frame::MAX_WIRE;
use raftbare_embedded::link::{Frame, Kind, MAX_PAYLOAD, Receiver};

/// Writes an envelope, and returns its length. Not generic, so that the firmware holds the code for sending once.
type Encode<'a> = &'a dyn Fn(&mut &mut [u8]) -> Result<usize, NoRoom>;

/// Both directions of a UART.
pub(crate) struct Port<R, W> {
    reader: R,
    writer: W,
    receiver: Receiver,
    own: u8,
    peer: u8,
}

impl<R: Read, W: Write> Port<R, W> {
    /// Creates the port of node `own` whose wires lead to node `peer`.
    ///
    /// The UART must receive into a buffer while the node is busy, as a `BufferedUart` of embassy does: 256 bytes are
    /// enough. Its `read` must be cancel-safe. Do not use flow control, or a board without power would block the node.
    pub(crate) fn new((reader, writer): (R, W), own: u8, peer: u8) -> Self {
        Self {
            reader,
            writer,
            receiver: Receiver::new(),
            own,
            peer,
        }
    }

    pub(crate) fn peer(&self) -> u8 {
        self.peer
    }

    /// Waits for a frame from the peer to this node. This is cancel-safe, because the receiver keeps a partial frame.
    pub(crate) async fn receive(&mut self) -> Frame {
        loop {
            let mut byte = [0];
            if !matches!(self.reader.read(&mut byte).await, Ok(1)) {
                self.receiver.note_gap();
                // A UART that keeps failing must not starve the other inputs.
                yield_now().await;
            } else if let Some(frame) = self.receiver.push(byte[0])
                // With swapped wires, a vote could otherwise count for the wrong candidate.
                && (frame.from, frame.to) == (self.peer, self.own)
            {
                return frame;
            }
        }
    }

    /// Sends what `encode` writes. The frame may get lost: the replica sends its content again.
    pub(crate) async fn send(&mut self, encode: Encode<'_>) {
        let mut wire = [0; MAX_WIRE];
        if let Ok(len) = self.frame(encode, &mut wire) {
            let _ = self.writer.write_all(&wire[..len]).await;
        }
    }

    /// Encodes a frame, and returns its length on the wire.
    // Not inlined, so that the frame is on the stack only during this call.
    #[inline(never)]
    fn frame(&self, encode: Encode<'_>, wire: &mut [u8; MAX_WIRE]) -> Result<usize, NoRoom> {
        let mut frame = Frame {
            to: self.peer,
            from: self.own,
            hops_left: 0,
            kind: Kind::Raft,
            number: 0,
            payload: heapless::Vec::from_array([0; MAX_PAYLOAD]),
        };
        let len = encode(&mut frame.payload.as_mut_slice())?;
        frame.payload.truncate(len);
        Ok(frame.encode(wire))
    }
}
