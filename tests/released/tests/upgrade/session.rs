//! [`Session`]: a client of the key-value server that keeps its session across the upgrade from 0.1.13.
//!
//! No real client does that, so this one writes the frames of both protocols itself.

use std::time::Duration;

use raftbare_kit::wait::TIMEOUT;
use raftbare_kv::pairs::{Found, Outcome, Pairs, Query, Write};
use raftbare_server::StateMachine as _;
use raftbare_server::internal::frames::{read_frame, write_frame};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};

use crate::versions::Version::{self, Released, Today};

const MAX_FRAME: usize = 1 << 20;
/// A node without a leader keeps a request for long.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);
const RETRY_PAUSE: Duration = Duration::from_millis(20);

pub(crate) struct Session {
    pub(crate) id: u64,
    /// The first one gets the next attempt.
    addresses: Vec<String>,
    connection: Option<(Version, TcpStream)>,
}

impl Session {
    /// Opens a session at servers of 0.1.13.
    pub(crate) async fn open(addresses: Vec<String>) -> Self {
        let mut session = Self::resume(0, addresses);
        let opened = |_, response: &[u8]| match response {
            [0, 0, id @ ..] => Some(decode(id)),
            _ => None,
        };
        session.id = session.ask(|_| vec![0], opened).await;
        session
    }

    pub(crate) fn resume(id: u64, addresses: Vec<String>) -> Self {
        Self {
            id,
            addresses,
            connection: None,
        }
    }

    /// A client that only reads.
    pub(crate) fn reader(addresses: Vec<String>) -> Self {
        Self::resume(0, addresses)
    }

    /// Sends the write with this number, as 0.1.13 counts it, until a node answers.
    pub(crate) async fn write(&mut self, number: u64, write: &Write) -> Outcome {
        // A service also counts the request that has opened the session.
        let (id, seq) = (self.id, number + 1);
        let request = |version| match version {
            Released => encode(&(1_u8, id, number, write)),
            Today => encode(&(0_u8, id, seq, seq, encode(&Some(write)))),
        };
        let outcome = |version, response: &[u8]| match (version, response) {
            (Released, [0, outcome @ ..]) => Some(decode(outcome)),
            (Today, [0, answer @ ..]) => Some(decode(&decode::<Vec<u8>>(answer))),
            (Today, [5, ..]) => Some(Outcome::NoSession),
            _ => None,
        };
        self.ask(request, outcome).await
    }

    /// A linearizable read. Today's node answers it from its own state.
    pub(crate) async fn get(&mut self, key: &str) -> Option<String> {
        let request = |version| match version {
            Released => encode(&(2_u8, key)),
            Today => encode(&(3_u8, 0_u8, encode(&Query::Get(key.into())))),
        };
        let value = |version, response: &[u8]| match (version, response) {
            (Released, [1, value @ ..]) => Some(decode(value)),
            (Today, [7, found @ ..]) => match decode(&decode::<(u64, Vec<u8>)>(found).1) {
                Found::Value(value) => Some(value),
                keys => panic!("{keys:?}"),
            },
            _ => None,
        };
        self.ask(request, value).await
    }

    /// Tries the nodes in turn, until `result` accepts a response.
    async fn ask<T>(
        &mut self,
        request: impl Fn(Version) -> Vec<u8>,
        result: impl Fn(Version, &[u8]) -> Option<T>,
    ) -> T {
        let start = Instant::now();
        loop {
            let response = timeout(ATTEMPT_TIMEOUT, self.attempt(&request)).await;
            if let Ok(Some((version, bytes))) = &response
                && let Some(result) = result(*version, bytes)
            {
                return result;
            }
            assert!(start.elapsed() < TIMEOUT, "no node serves: {response:?}");
            self.connection = None;
            self.addresses.rotate_left(1);
            sleep(RETRY_PAUSE).await;
        }
    }

    async fn attempt(
        &mut self,
        request: impl Fn(Version) -> Vec<u8>,
    ) -> Option<(Version, Vec<u8>)> {
        if self.connection.is_none() {
            self.connection = connect_to_either(&self.addresses[0]).await;
        }
        let (version, stream) = self.connection.as_mut()?;
        let request = request(*version);
        write_frame(stream, &request, MAX_FRAME).await.ok()?;
        loop {
            let response = read_frame(stream, MAX_FRAME).await.ok()?;
            // An empty frame is a keepalive.
            if !response.is_empty() {
                return Some((*version, response));
            }
        }
    }
}

async fn connect_to_either(address: &str) -> Option<(Version, TcpStream)> {
    // No incarnation, members or survey before the version, and no types or `init` after the release.
    let details = (
        (Pairs::SERVICE_NAME, [0_u8; 3]),
        (Some(Pairs::VERSION), "0.1.13", [0_u8; 2]),
    );
    for (version, hello) in [(Released, vec![0]), (Today, encode(&(0_u8, details)))] {
        let mut stream = TcpStream::connect(address).await.ok()?;
        write_frame(&mut stream, &hello, MAX_FRAME).await.ok()?;
        if let Ok(welcome) = read_frame(&mut stream, MAX_FRAME).await
            // Only 0.1.13 accepts a connection with a single byte.
            && welcome.starts_with(&[0])
            && (welcome.len() == 1) == (version == Released)
        {
            return Some((version, stream));
        }
    }
    None
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    postcard::to_extend(value, Vec::new()).unwrap()
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> T {
    postcard::from_bytes(bytes).unwrap()
}
