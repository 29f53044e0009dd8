//! [`Note`]: records what a node is doing with its state machine, so that the next boot knows what caused a panic.
//!
//! Imports no other module of this crate.

/// Maximum length of a command in bytes.
const MAX_COMMAND: usize = 64;

/// The bytes of a command.
pub(crate) type Command = heapless::Vec<u8, MAX_COMMAND>;

/// A crash record that survives a reset: see [`Board::leave_note`](crate::Board::leave_note). Any bytes are a valid
/// note.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[repr(transparent)]
#[doc(alias = "breadcrumb")]
pub struct Note(pub [u8; 2 + MAX_COMMAND]);

/// The operation during which a board has crashed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Work {
    /// Applying the entry at this index, or loading, saving or publishing the state at this index.
    State(u64),
    /// Copying a state of this many bytes, to measure it or for a dry run.
    Copy(usize),
    /// The dry run of this command, which is not in the log.
    DryRun(Command),
    /// Checking the types of a new firmware.
    Types,
}

impl Note {
    /// The node is doing nothing with the state.
    pub const EMPTY: Self = Self([0; _]);

    pub(crate) const TYPES: Self = {
        let mut note = Self::EMPTY;
        note.0[0] = Self::TRACE;
        note
    };

    const COPY: u8 = 0x43;
    const STATE: u8 = 0x53;
    const DRY_RUN: u8 = 0x54;
    const TRACE: u8 = 0x59;

    fn new(kind: u8, content: &[u8]) -> Self {
        let mut note = Self::EMPTY;
        let start = [kind, content.len() as u8];
        let bytes = start.iter().chain(content);
        note.0
            .iter_mut()
            .zip(bytes)
            .for_each(|(to, byte)| *to = *byte);
        note
    }

    pub(crate) fn state(index: u64) -> Self {
        Self::new(Self::STATE, &index.to_le_bytes())
    }

    pub(crate) fn copy(len: usize) -> Self {
        Self::new(Self::COPY, &len.to_le_bytes())
    }

    pub(crate) fn dry_run(command: &[u8]) -> Self {
        Self::new(Self::DRY_RUN, command)
    }

    pub(crate) fn read(&self) -> Option<Work> {
        let [kind, len, rest @ ..] = &self.0;
        let content = rest.get(..usize::from(*len))?;
        match *kind {
            Self::STATE => Some(Work::State(u64::from_le_bytes(content.try_into().ok()?))),
            Self::COPY => Some(Work::Copy(usize::from_le_bytes(content.try_into().ok()?))),
            Self::DRY_RUN => Command::from_slice(content).ok().map(Work::DryRun),
            Self::TRACE => Some(Work::Types),
            _ => None,
        }
    }
}
