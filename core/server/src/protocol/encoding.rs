//! Streaming encoding and decoding, so that a large state's bytes need not be in memory all at once.

use std::cell::Cell;
use std::io::{self, BufWriter, Write};

use postcard::{de_flavors, ser_flavors};
use raftbare_service::driver::ReplicatedState as _;
use raftbare_service::engine::round_trip::{self, Coverage, Defect};
use raftbare_service::engine::{Fault, Replicated};
use raftbare_service::{FormatError, StateMachine};
use serde::Serialize;

use crate::storage::spool::Spool;

/// A writer that passes all bytes to a function.
pub(crate) struct Sink<F>(pub(crate) F);

impl<F: FnMut(&[u8]) -> io::Result<()>> Write for Sink<F> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0(bytes).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Encodes a value with postcard. If the value cannot be serialized, the error has the kind `InvalidData`.
pub(crate) fn write(value: &impl Serialize, to: &mut dyn Write) -> io::Result<()> {
    let output = Output {
        to: BufWriter::new(to),
        error: None,
    };
    let mut serializer = postcard::Serializer { output };
    match value.serialize(&mut serializer) {
        Ok(()) => serializer.output.to.flush(),
        Err(_) => Err(serializer
            .output
            .error
            .unwrap_or_else(|| invalid_data(FormatError))),
    }
}

fn invalid_data(error: FormatError) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

/// A postcard output that keeps the I/O error, which postcard's own writer discards.
struct Output<'a> {
    to: BufWriter<&'a mut dyn Write>,
    error: Option<io::Error>,
}

impl ser_flavors::Flavor for Output<'_> {
    type Output = ();

    #[inline]
    fn try_extend(&mut self, bytes: &[u8]) -> postcard::Result<()> {
        self.to.write_all(bytes).map_err(|error| {
            self.error = Some(error);
            postcard::Error::SerializeBufferFull
        })
    }

    #[inline]
    fn try_push(&mut self, byte: u8) -> postcard::Result<()> {
        self.try_extend(&[byte])
    }

    fn finalize(self) -> postcard::Result<()> {
        Ok(())
    }
}

/// Writes a state as a snapshot.
pub(crate) fn write_snapshot<M: StateMachine>(
    state: &Replicated<M>,
    is_for_new_cluster: bool,
    to: &mut dyn Write,
) -> io::Result<()> {
    let mut bytes = Vec::new();
    if state.is_inherited() {
        state.save(&mut bytes).map_err(invalid_data)?;
        return to.write_all(&bytes);
    }
    state
        .save_head(is_for_new_cluster, &mut bytes)
        .map_err(invalid_data)?;
    to.write_all(&bytes)?;
    write(state.machine(), to)
}

/// Decodes a snapshot. Falls back to reading it into memory if it has an older format, or types that borrow from the input.
pub(crate) fn read_snapshot<M: StateMachine>(
    spool: &Spool,
) -> io::Result<Result<Replicated<M>, Fault>> {
    if let Some(state) = Replicated::read(Input::new(spool, &Cell::new(0))) {
        return Ok(Ok(state));
    }
    let mut bytes = Vec::with_capacity(usize::try_from(spool.len()).unwrap_or(0));
    spool.copy_to(&mut bytes)?;
    let mut state = Replicated::default();
    Ok(state.load(&bytes).map(|()| state))
}

/// Checks in little memory that the rest of a spool, from `start` on, is a state.
pub(crate) fn skim_state<M: StateMachine>(spool: &Spool, start: u64) -> Result<Coverage, Defect> {
    let offset = Cell::new(start);
    round_trip::skim::<M, _>(Input::new(spool, &offset), &offset)
}

/// A postcard input that reads a spool through a sliding window.
struct Input<'a> {
    spool: &'a Spool,
    /// The offset in the spool at which the window ends.
    offset: &'a Cell<u64>,
    window: Vec<u8>,
    /// The number of bytes in the window that are consumed. At most `window.len()`.
    used: usize,
}

const END: postcard::Error = postcard::Error::DeserializeUnexpectedEnd;

impl<'a> Input<'a> {
    fn new(spool: &'a Spool, offset: &'a Cell<u64>) -> Self {
        Self {
            spool,
            offset,
            window: Vec::new(),
            used: 0,
        }
    }

    #[inline]
    fn take(&mut self, len: usize) -> postcard::Result<&[u8]> {
        while self.window.len() - self.used < len {
            // A misread length must not pull the whole rest into memory.
            if len as u64 > self.spool.len() {
                return Err(END);
            }
            self.refill()?;
        }
        self.used += len;
        Ok(&self.window[self.used - len..self.used])
    }

    fn refill(&mut self) -> postcard::Result<()> {
        let part = self
            .spool
            .part(self.offset.get())
            .ok()
            .filter(|it| !it.is_empty())
            .ok_or(END)?;
        self.offset.update(|it| it + part.len() as u64);
        self.window.drain(..std::mem::take(&mut self.used));
        self.window.extend_from_slice(&part);
        Ok(())
    }
}

impl<'de> de_flavors::Flavor<'de> for Input<'de> {
    type Remainder = ();
    type Source = ();

    #[inline]
    fn pop(&mut self) -> postcard::Result<u8> {
        Ok(self.take(1)?[0])
    }

    fn try_take_n(&mut self, _: usize) -> postcard::Result<&'de [u8]> {
        Err(postcard::Error::WontImplement)
    }

    #[inline]
    fn try_take_n_temp<'a>(&'a mut self, len: usize) -> postcard::Result<&'a [u8]>
    where
        'de: 'a,
    {
        self.take(len)
    }

    fn finalize(self) -> postcard::Result<()> {
        let is_at_end = self.used == self.window.len() && self.offset.get() == self.spool.len();
        is_at_end.then_some(()).ok_or(END)
    }
}
