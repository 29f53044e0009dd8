//! The listening sockets of a node. Wraps the server crate's listener, so that errors name this binary's flags.

use raftbare_server::internal::listen::{self, Settings};
use tokio::net::TcpListener;

use crate::util::failure::Failure;

const SETTINGS: Settings = Settings {
    id: "`--id`",
    listen: "--listen",
    has_tls: false,
};

/// Binds the sockets for the advertised `address`, or for `chosen` if it is given.
pub async fn listen(address: &str, chosen: Option<&str>) -> Result<Vec<TcpListener>, Failure> {
    Ok(listen::listen(address, chosen, SETTINGS).await?)
}
