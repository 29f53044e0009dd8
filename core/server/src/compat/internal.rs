//! The paths under which version 0.1.4 exported parts of the transport and the storage. The key-value server of this
//! repository uses them. They are not a stable API.
//!
//! Renamed items are re-exported under their released names. The compiler ignores `deprecated` on a re-export.

#![allow(
    missing_docs,
    reason = "only paths and aliases of items that are documented where they are defined"
)]

pub mod accept {
    pub use crate::net::accept::{
        ClientLimit as Clients, ConnectionPermit as Place, ConnectionPermit, accept,
        raise_file_limit,
    };
}

pub mod checksum {
    pub use crate::util::checksum::{Hasher, checksum};
}

pub mod disk {
    pub use crate::storage::disk::{Payload, SNAPSHOT_LOADED, StoreTimes};
}

pub mod folder {
    pub use crate::storage::data_dir::{
        check_name, create as make, create_private as make_private, is_in_memory, private_file,
        sync, sync_name,
    };
}

pub mod frames {
    pub use crate::net::frames::{
        Frame, buffered, read_frame, read_value, write_frame, write_value,
    };
}

pub mod links {
    pub use crate::net::links::{
        Handshaker as Greeter, LinkOptions, Links, MAX_HANDSHAKE as MAX_GREETING, connect,
    };
}

pub mod listen {
    pub use crate::net::listen::{Settings, listen};
}

#[cfg(feature = "log")]
pub mod log {
    pub use crate::telemetry::log::{EscapedFields, LEVELS, LevelFilter, parse_level, subscriber};
}

pub mod record {
    pub use crate::telemetry::recorder::{EventKind as Did, Recorder, line_about};
}

pub mod signals {
    pub use crate::util::signals::{StopSignals, ignore_hangup};
}

pub mod store {
    pub use crate::storage::log::{
        Cause, Directory as Folder, DiskDirectory as DiskFolder, LogStore, Owner, Payload,
        ReadSnapshot, Sizes, SnapshotFile, Store, StoreError, StoreFile, new_identity,
    };
}

pub mod stream {
    pub use crate::net::stream::{CONNECT_TIMEOUT as PATIENCE, Connection, Stream};
}

pub mod text {
    pub use crate::util::text::one_line;
}

pub mod tls {
    pub use crate::net::tls::Tls;
}
