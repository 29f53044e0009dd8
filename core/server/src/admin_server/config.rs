//! [`AdminConfig`]: the settings of the admin server.

use std::path::PathBuf;

#[derive(Debug, Clone)]
pub(crate) struct AdminConfig {
    pub(crate) socket: PathBuf,
    /// Whether tools may connect to the node's port.
    pub(crate) is_remote: bool,
    /// The addresses of servers in the settings, which need not be members.
    pub(crate) configured: Vec<String>,
    /// The peer list, if the node has one.
    pub(crate) peers: Vec<String>,
}
