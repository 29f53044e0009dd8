//! The sockets of a node: see `raftbare_server::internal::listen`.

use raftbare_server::internal::listen::{self, Settings};
use tokio::net::TcpListener;

use crate::util::failure::Failure;

const SETTINGS: Settings = Settings {
    id: "`--id`",
    listen: "--listen",
    has_tls: false,
};

/// Opens the sockets of the node that others reach at `address`, or those at `chosen`, if it is given.
pub async fn listen(address: &str, chosen: Option<&str>) -> Result<Vec<TcpListener>, Failure> {
    Ok(listen::listen(address, chosen, SETTINGS).await?)
}
