//! The parts of the transport and the storage that this repository's binaries and tests use. They are not a stable API.

#![allow(
    missing_docs,
    reason = "only paths of items that are documented where they are defined"
)]

pub mod accept {
    pub use crate::net::accept::{accept, raise_file_limit};
}

pub mod checksum {
    pub use crate::util::checksum::checksum;
}

pub mod disk {
    pub use crate::storage::disk::SNAPSHOT_LOADED;
}

pub mod data_dir {
    pub use crate::storage::atomic_file::replace;
    pub use crate::storage::data_dir::{check_name, create, is_in_memory, sync_name};
}

pub mod frames {
    pub use crate::net::frames::{read_frame, write_frame, write_value};
}

#[cfg(feature = "log")]
pub mod log {
    pub use crate::telemetry::log::{LEVELS, LevelFilter, parse_level, subscriber};
}

pub mod peer_list {
    pub use crate::net::peer_list::parse;
}

pub mod recorder {
    pub use crate::telemetry::recorder::{EventKind, line_about};
    pub use crate::telemetry::watch_feed::WATCH_PORT;
}

pub mod signals {
    pub use crate::util::signals::{StopSignals, ignore_hangup};
}

pub mod store {
    pub use crate::storage::log::{
        Cause, Directory, LogStore, Owner, Payload, ReadSnapshot, Sizes, SnapshotFile, Store,
        StoreError, StoreFile, new_identity,
    };
}

pub mod text {
    pub use crate::util::text::one_line;
}

#[cfg(feature = "ctl")]
pub mod tls {
    pub use crate::ctl::TlsFlags;
}

pub mod witness {
    pub use crate::cluster::witness_links::record_at;
}
