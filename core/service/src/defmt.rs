//! `defmt::Format` for the public types that do not derive it. Errors keep the text of `Display`, which has the remedy.
//!
//! May import every other module of this crate.

use core::fmt::{Debug, Display};

use defmt::{Debug2Format, Display2Format, Format, Formatter};

use crate::{Difference, FormatError, driver, engine, witness};

/// Implements `Format` through an adapter for `core::fmt`.
macro_rules! format_through {
    ($adapter:ident, $bound:ident: $([$($generics:tt)*] $type:ty,)*) => {$(
        impl<$($generics)*> Format for $type
        where
            Self: $bound,
        {
            fn format(&self, f: Formatter<'_>) {
                defmt::write!(f, "{}", $adapter(self));
            }
        }
    )*};
}

format_through! {
    Display2Format, Display:
    [] Difference,
    [] FormatError,
    [] driver::Fault,
    [] driver::Stop,
    [] engine::Error,
    [] engine::LeaderChange,
    [] engine::Refused,
}

format_through! {
    Debug2Format, Debug:
    [S, P] driver::Done<S, P>,
    [S, P] driver::Driver<S, P>,
    [S: driver::ReplicatedState, P] driver::Event<'_, S, P>,
    [] driver::GracefulShutdown,
    [P] driver::Job<P>,
    [] driver::Options,
    [] engine::Ahead,
    [] engine::ConsistencyCheck,
    [] engine::Diagnostics,
    [M, P] engine::Engine<M, P>,
    [] engine::History,
    [] engine::Maintenance,
    [] engine::Membership,
    [] engine::MetadataRows,
    [] engine::Options,
    [P] engine::Output<'_, P>,
    [P] engine::Packet<'_, P>,
    [] engine::PoisonRecovery,
    [M, P] engine::Proposal<'_, M, P>,
    [P] engine::Replay<P>,
    [M] engine::Replicated<M>,
    [] engine::ResyncError,
    [] engine::SessionExpiry,
    [] engine::SessionRow,
    [] engine::WitnessPolicy,
    [] witness::Engine,
    [] witness::Frame,
    [] witness::Reader,
    [] witness::Sealed,
}
