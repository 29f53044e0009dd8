//! Captures the serial traffic between boards, for the firmware's `decode` example.

use std::fs::File;
use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context as _, Result, ensure};
use raftbare_embedded::link::frame::MAX_WIRE;
use raftbare_embedded::link::{Frame, Kind};

use crate::programs::Programs;

/// The interval between two lines of the capture, in microseconds.
const PACE: u64 = 1_000;

#[derive(Default)]
pub(crate) struct Wires {
    lines: String,
    count: u16,
}

impl Wires {
    fn note(&mut self, what: &str) {
        self.count += 1;
        let at = u64::from(self.count) * PACE;
        self.lines += &format!("{at} {what}\n");
    }

    /// The power of a board is switched on or off.
    pub(crate) fn power(&mut self, id: u64, what: &str) {
        self.note(&format!("power {id} {what}"));
    }

    /// Records that board `from` sends an envelope. Board `to` receives it only if `arrives` is set.
    pub(crate) fn carry(
        &mut self,
        from: u64,
        to: u64,
        envelope: &[u8],
        arrives: bool,
    ) -> Result<()> {
        let frame = Frame {
            to: to.try_into()?,
            from: from.try_into()?,
            hops_left: 1,
            kind: Kind::Raft,
            number: self.count,
            payload: heapless::Vec::from_slice(envelope)?,
        };
        let mut wire = [0; MAX_WIRE];
        let len = frame.encode(&mut wire);
        let hex: String = wire[..len]
            .iter()
            .map(|byte| format!("{byte:02x}"))
            .collect();
        let what = if arrives { "wire" } else { "cut" };
        self.note(&format!("{what} {from} {to} {hex}"));
        Ok(())
    }

    /// Decodes the captured traffic into a recording in `file`.
    pub(crate) fn decode(&self, programs: &Programs, file: &Path) -> Result<()> {
        let mut decode = Command::new(&programs.decode);
        decode.stdin(Stdio::piped()).stdout(File::create(file)?);
        let mut child = decode.spawn()?;
        let mut input = child.stdin.take().context("it has an input")?;
        input.write_all(self.lines.as_bytes())?;
        drop(input);
        ensure!(child.wait()?.success(), "the wires cannot be decoded");
        Ok(())
    }
}
