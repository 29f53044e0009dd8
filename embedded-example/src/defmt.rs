//! `defmt::Format` for the public types that do not derive it. Errors keep the text of `Display`, which has the remedy.
//!
//! May import every other module of this crate.

use core::fmt::{Debug, Display};

use defmt::{Debug2Format, Display2Format, Format, Formatter};

use crate::{app, console, link, service, store, witness};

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
    [] app::Command<'_>,
    [] app::Outcome,
    [] console::Usage,
    [] link::LinkState,
    [] link::NodeSet,
    [] service::BackgroundError,
    [] service::Error,
    [] service::Members,
    [] service::Panic,
    [] service::Refused,
    [] service::Status,
    [] service::Stop,
    [] service::Usage,
    [] service::VersionProblem,
    [] service::Waiting,
    [] store::OpenError,
    [] store::StoreError,
    [] witness::WitnessError,
}

format_through! {
    Debug2Format, Debug:
    [] app::Settings,
    [] console::LineReader,
    [] link::Bus,
    [] link::Receiver,
    [] link::Wiring,
    [const PORTS: usize] link::Router<PORTS>,
    [M] service::Service<M>,
    [M] service::Watcher<'_, M>,
}
