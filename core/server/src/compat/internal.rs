//! Parts that the key-value server of this repository uses, too. They can change in every version.

pub mod accept {
    pub use crate::net::accept::*;

    #[deprecated = "renamed to `ConnectionPermit`"]
    pub type Place = ConnectionPermit;
}

pub mod checksum {
    pub use crate::util::checksum::*;
}

pub mod disk {
    pub use crate::storage::disk::*;
}

pub mod folder {
    pub use crate::storage::data_dir::*;
}

pub mod frames {
    pub use crate::net::frames::*;
}

pub mod links {
    pub use crate::net::links::*;
}

pub mod listen {
    pub use crate::net::listen::*;
}

pub mod record {
    pub use crate::telemetry::recorder::*;
}

pub mod store {
    pub use crate::storage::log::*;
}

pub mod stream {
    pub use crate::net::stream::*;
}

pub mod tls {
    pub use crate::net::tls::*;
}
