//! A cluster in the browser: the visualizer shows what the nodes do, and its buttons act on them.
//!
//! The page is served on 127.0.0.1 only. Its URL contains a token, so that no other website can control the nodes.

use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;

use tokio::net::TcpListener;
use tokio::sync::mpsc::{Receiver, channel};

use crate::util::failure::Failure;

mod feed;
mod http;
mod page;
mod site;
mod tap;

pub(crate) use feed::Feed;
pub(crate) use site::{Act, Verb};
pub(crate) use tap::Tap;

use site::Site;

/// Starts serving the page. Returns its URL, and a receiver for the actions of its buttons.
///
/// Builds the visualizer first if it is missing.
pub(crate) async fn serve(feed: Arc<Feed>) -> Result<(String, Receiver<Act>), Failure> {
    let cannot = |error| Failure::failed(format!("cannot serve the visualizer: {error}"));
    let html = page::read_or_build().await?;
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.map_err(cannot)?;
    let port = listener.local_addr().map_err(cannot)?.port();
    let random = RandomState::new();
    let token = format!("{:016x}{:016x}", random.hash_one(0), random.hash_one(1));
    let address = format!("http://127.0.0.1:{port}/#watch={token}");
    let (acts, pressed) = channel(16);
    let site = Site {
        html,
        port,
        token,
        feed,
        acts,
    };
    tokio::spawn(site.serve(listener));
    Ok((address, pressed))
}
