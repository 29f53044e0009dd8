//! The wires between the machines: bytes that leave one serial link arrive at the other, unless the wire is cut.

use anyhow::{Context, Result};
use std::{
    collections::{HashMap, HashSet},
    fs::File,
    io::{LineWriter, Read, Write},
    os::unix::net::UnixStream,
    path::Path,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    thread,
    time::{Duration, Instant},
};

/// State that all wires share.
#[derive(Debug, Default)]
struct State {
    /// The socket of each link, by its node and the node at the other end.
    ends: HashMap<(usize, usize), UnixStream>,
    cut: HashSet<(usize, usize)>,
    bytes: u64,
    /// The file for recorded traffic, and the start of the recording.
    tap: Option<(LineWriter<File>, Instant)>,
}

impl State {
    fn record(&mut self, what: &str) {
        if let Some((file, start)) = &mut self.tap {
            // After an error, the recording is incomplete, but the cluster continues.
            let _ = writeln!(file, "{} {what}", start.elapsed().as_micros());
        }
    }
}

/// The wires of a cluster.
#[derive(Debug, Clone, Default)]
pub(crate) struct Wires(Arc<Mutex<State>>);

impl Wires {
    /// Creates wires that record their traffic, in the format that `embedded-example/examples/decode.rs` reads.
    pub(crate) fn tapped(path: &Path) -> Result<Self> {
        let file =
            File::create(path).with_context(|| format!("cannot write {}", path.display()))?;
        let wires = Self::default();
        wires.state().tap = Some((LineWriter::new(file), Instant::now()));
        Ok(wires)
    }

    /// Adds an event to the recording, if there is a recording.
    pub(crate) fn record(&self, what: &str) {
        self.state().record(what);
    }

    /// Connects the link from a node to a peer.
    pub(crate) fn plug(&self, node: usize, peer: usize, stream: UnixStream) -> Result<()> {
        // A peer that does not read must not stop the others.
        stream.set_write_timeout(Some(Duration::from_millis(100)))?;
        let mut reader = stream.try_clone()?;
        self.state().ends.insert((node, peer), stream);
        let wires = self.clone();
        thread::spawn(move || {
            let mut bytes = [0; 512];
            while let Ok(len @ 1..) = reader.read(&mut bytes) {
                wires.carry(node, peer, &bytes[..len]);
            }
        });
        Ok(())
    }

    /// Cuts or reconnects the wire between two nodes. The lower node ID comes first.
    pub(crate) fn set_cut(&self, ends: (usize, usize), is_cut: bool) {
        let cut = &mut self.state().cut;
        match is_cut {
            true => cut.insert(ends),
            false => cut.remove(&ends),
        };
    }

    /// Returns the number of bytes that all links have sent.
    pub(crate) fn bytes(&self) -> u64 {
        self.state().bytes
    }

    fn carry(&self, from: usize, to: usize, bytes: &[u8]) {
        let mut state = self.state();
        state.bytes += bytes.len() as u64;
        let is_cut = state.cut.contains(&(from.min(to), from.max(to)));
        if state.tap.is_some() {
            let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
            let kind = if is_cut { "cut" } else { "wire" };
            state.record(&format!("{kind} {from} {to} {hex}"));
        }
        if is_cut {
            return;
        }
        // To a node without power, bytes are lost.
        if let Some(end) = state.ends.get_mut(&(to, from)) {
            let _ = end.write_all(bytes);
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
