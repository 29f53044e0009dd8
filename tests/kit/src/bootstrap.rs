//! The cases of the bootstrap rule, and the scripted peers that a server meets in them.

mod cases;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use raftbare_server::internal::frames::{read_frame, write_value};
use tokio::net::TcpListener;
use tokio::task::JoinSet;

pub use cases::{Case, Outcome, Response};

use crate::ports;

const MAX_HANDSHAKE: usize = 1 << 16;
/// The server's `Details`, with each field empty.
const DETAILS: [u8; 8] = [0; 8];

/// The peers of a case. Each responds to a handshake as the case says, and then closes the connection.
#[derive(Debug)]
pub struct Peers {
    /// The addresses of the initial cluster, including a free one for the node under test.
    pub addresses: BTreeMap<u64, String>,
    handshakes: Vec<Arc<AtomicUsize>>,
    _tasks: JoinSet<()>,
}

impl Peers {
    /// Starts the peers. They stop when this value is dropped.
    pub async fn start(case: &Case) -> Self {
        let ids = case.initial_cluster().into_iter();
        let addresses = BTreeMap::from_iter(ids.map(|id| (id, ports::address())));
        let (mut handshakes, mut tasks) = (Vec::new(), JoinSet::new());
        for &(id, response) in &case.peers {
            let address = addresses[&id].clone();
            let listener = TcpListener::bind(&address).await.unwrap();
            let mut list = addresses.clone();
            if response == Response::Other {
                list.insert(9, ports::address());
            }
            // The server's `Welcome`: a `PeerInfo` (node ID, address, store ID, cluster ID, initial cluster), or
            // `Refusal::IdUsed`, which is variant 3.
            let welcome = match response {
                Response::Silent => None,
                Response::New | Response::Blank | Response::Other => {
                    Some(Ok((id, address, id, None, Some(list))))
                }
                Response::Member => Some(Ok((id, address, id, Some(7_u64), None))),
                Response::Knows => Some(Err((3_u8, case.id))),
            };
            let count = Arc::new(AtomicUsize::new(0));
            handshakes.push(count.clone());
            tasks.spawn(async move {
                while let Ok((mut stream, _)) = listener.accept().await {
                    let hello = read_frame(&mut stream, MAX_HANDSHAKE).await;
                    if let (Ok(_), Some(welcome)) = (hello, &welcome) {
                        let _ = write_value(&mut stream, &(welcome, DETAILS), MAX_HANDSHAKE).await;
                    }
                    count.fetch_add(1, Ordering::Relaxed);
                }
            });
        }
        Self {
            addresses,
            handshakes,
            _tasks: tasks,
        }
    }

    /// Returns whether the node has asked each peer so often that it must have acted on the first responses.
    pub fn were_asked_repeatedly(&self) -> bool {
        let mut counts = self.handshakes.iter();
        counts.all(|it| it.load(Ordering::Relaxed) >= 4)
    }
}
