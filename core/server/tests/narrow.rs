//! Long commands over narrow links: real sockets, with a throttling proxy in front of each node.
//!
//! To see the times, run this with `-- --nocapture`. Only the simulator asserts them.

mod common;

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use raftbare_server::{Context, Service, StateMachine};
use serde::{Deserialize, Serialize};
use tokio::io::{self, AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, sleep, sleep_until};

/// The total length of all commands.
#[derive(Default, Serialize, Deserialize)]
struct Length(usize);

impl StateMachine for Length {
    type Command = String;
    type Answer = ();

    fn apply(&mut self, text: String, _context: &Context) {
        self.0 += text.len();
    }
}

/// Forwards connections to a node, each at a limited rate.
struct Proxy {
    to: String,
    bytes_per_ms: usize,
    /// Number of bytes that the node was sent.
    bytes: AtomicUsize,
}

impl Proxy {
    async fn run(self: Arc<Self>, listener: TcpListener) {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(self.clone().forward(stream));
        }
    }

    async fn forward(self: Arc<Self>, mut caller: TcpStream) -> io::Result<()> {
        let mut node = TcpStream::connect(&self.to).await?;
        node.set_nodelay(true)?;
        let (mut from_caller, mut to_caller) = caller.split();
        let (mut from_node, mut to_node) = node.split();
        let throttled = async {
            let mut buffer = vec![0; 20 * self.bytes_per_ms];
            while let len @ 1.. = from_caller.read(&mut buffer).await? {
                let micros = len * 1_000 / self.bytes_per_ms;
                let end = Instant::now() + Duration::from_micros(micros as u64);
                self.bytes.fetch_add(len, Ordering::Relaxed);
                to_node.write_all(&buffer[..len]).await?;
                sleep_until(end).await;
            }
            Ok(())
        };
        tokio::select! {
            result = throttled => result,
            result = io::copy(&mut from_node, &mut to_caller) => result.map(drop),
        }
    }
}

/// Writes two commands, one after the other, at the leader or at a follower. Returns `false` if the leader has changed.
async fn write_twice(bytes_per_ms: usize, len: usize, at_leader: bool) -> bool {
    let folder = tempfile::tempdir().unwrap();
    let (mut nodes, mut proxies, mut services) = (Vec::new(), Vec::new(), Vec::new());
    for (id, to) in common::nodes(3) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        nodes.push((id, listener.local_addr().unwrap().to_string()));
        let bytes = AtomicUsize::new(0);
        let proxy = Arc::new(Proxy {
            to,
            bytes_per_ms,
            bytes,
        });
        tokio::spawn(proxy.clone().run(listener));
        proxies.push(proxy);
    }
    for (id, proxy) in (1..).zip(&proxies) {
        let builder = Service::<Length>::builder(id, folder.path().join(id.to_string()))
            .first_nodes(nodes.clone())
            .listen(&proxy.to)
            .timeout(Duration::from_secs(60));
        services.push(builder.start().await.unwrap());
    }
    for service in &services {
        service.write(String::new()).await.unwrap();
    }
    let writer = loop {
        match services
            .iter()
            .find(|it| it.status().role.is_leader() == at_leader)
        {
            Some(writer) => break writer,
            None => sleep(Duration::from_millis(20)).await,
        }
    };
    let (term, start) = (writer.status().term, Instant::now());
    for _ in 0..2 {
        writer.write("x".repeat(len)).await.unwrap();
    }
    let time = start.elapsed();
    // A read ends only after all bytes that were sent to its node before.
    for service in &services {
        assert_eq!(service.read(|it| it.0).await, Ok(2 * len));
    }
    let terms = writer.status().term - term;
    let bytes = proxies.iter().map(|it| it.bytes.load(Ordering::Relaxed));
    let ratio = bytes.max().unwrap() as f64 / (2 * len) as f64;
    println!(
        "2 x {len} B at {bytes_per_ms} kB/s, at the leader: {at_leader}: \
         {time:.2?}, {terms} new terms, {ratio:.2} times the bytes"
    );
    assert!(terms > 0 || ratio <= 1.2, "{ratio} times the bytes");
    terms == 0
}

/// A busy machine can pause a node for an election timeout, so a run with an election is repeated, twice at most.
async fn check(bytes_per_ms: usize, len: usize, at_leader: bool) {
    let run = || write_twice(bytes_per_ms, len, at_leader);
    assert!(
        run().await || run().await || run().await,
        "the leader has changed"
    );
}

#[tokio::test]
async fn long_commands_are_sent_once_and_cause_no_election() {
    tokio::join!(
        check(1_000, 900_000, true),
        check(125, 100_000, true),
        check(125, 100_000, false),
    );
}
