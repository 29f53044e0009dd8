//! The listening sockets of a node. Wraps the server crate's listener, so that errors name this binary's flags.

use raftbare_server::internal::listen::{self, Settings};
use tokio::net::TcpListener;

use crate::util::failure::{Failure, LOOPBACK_ONLY};

/// Binds the sockets for the advertised `address`, or for `chosen` if it is given. Any address other than loopback needs a
/// trusted network.
pub async fn listen(
    address: &str,
    chosen: Option<&str>,
    is_network_trusted: bool,
) -> Result<Vec<TcpListener>, Failure> {
    let settings = Settings {
        id: "`--id`",
        listen: "--listen",
        loopback_only: (!is_network_trusted).then_some(LOOPBACK_ONLY),
    };
    Ok(listen::listen(address, chosen, settings).await?)
}
