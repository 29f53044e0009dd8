//! Nodes with a peer list and no node IDs: the bootstrap, replacements, and the reasons to wait.

#[path = "../deployment/tls/authority.rs"]
mod authority;
mod bootstrap;
mod hosts;
mod replacement;
mod waiting;
