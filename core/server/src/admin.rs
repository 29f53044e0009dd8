//! Administration below a running node: the admin protocol and its socket, recovery from quorum loss, and restoring a
//! backup. `admin_server` answers the requests, and `ctl` sends them.
//!
//! May import `doctor` and the modules before it in `lib.rs`.

pub(crate) mod observe;
pub(crate) mod protocol;
pub(crate) mod recover;
pub(crate) mod restore;
pub(crate) mod socket;
#[cfg(feature = "ctl")]
pub(crate) mod verify;
pub(crate) mod waiting;
