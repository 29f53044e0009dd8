//! [`Connection`]: a client's connection to one node.

use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use std::{io, mem};

use tokio::io::{AsyncBufRead as _, AsyncRead, BufReader, ReadBuf};
use tokio::task::unconstrained;
use tokio::time::{Instant, Sleep, sleep, timeout};

use crate::net::frames::{buffered, read_frame, write_frame, write_value};
use crate::net::handshake::{Details, Hello, Refusal, decode, dial, encode, too_old};
use crate::net::links::MAX_HANDSHAKE;
use crate::net::stream::Stream;
use crate::net::tls::Tls;
use crate::protocol::{MAX_FRAME, Members, Request, Response};

/// The extra timeout for each byte of a command, which assumes a link of 1 Mbit/s.
const TIMEOUT_PER_BYTE: Duration = Duration::from_micros(8);

/// What the handshake says about the node of a connection.
#[derive(Debug, Clone, Copy)]
pub(super) struct Responder {
    /// See [`Details::incarnation`].
    pub(super) incarnation: u64,
    /// See [`Details::version`].
    pub(super) version: u32,
}

#[derive(Debug)]
pub(super) struct Connection {
    stream: BufReader<Stream>,
    pub(super) node: Responder,
    /// Whether a query has carried the client's types.
    has_sent_query: bool,
}

impl Connection {
    /// Connects and performs the handshake. An error of the kind `InvalidData` is a permanent refusal.
    pub(super) async fn open(
        address: &str,
        own: &Details,
        tls: Option<&Tls>,
    ) -> io::Result<(Self, Members)> {
        let (stream, welcome, details) = dial(address, &Hello::Client, own, tls).await?;
        let peer = welcome.map_err(|refusal| match refusal {
            Refusal::Full(_) => io::Error::other(refusal.to_string()),
            _ => io::Error::new(io::ErrorKind::InvalidData, refusal.to_string()),
        })?;
        let incarnation = details.incarnation;
        let version = details.version.ok_or_else(too_old)?;
        let members = Members {
            cluster: peer.cluster,
            nodes: details.nodes,
        };
        Ok((
            Self {
                stream: buffered(stream),
                node: Responder {
                    incarnation,
                    version,
                },
                has_sent_query: false,
            },
            members,
        ))
    }

    /// Returns whether the node has closed the connection while it was idle.
    pub(super) fn is_closed(&mut self) -> bool {
        let mut context = Context::from_waker(Waker::noop());
        Pin::new(&mut self.stream)
            .poll_fill_buf(&mut context)
            .is_ready()
    }

    /// Sends a request if the socket accepts it without blocking, then closes the connection.
    pub(super) fn send_oneway(mut self, request: &Request) {
        let write = unconstrained(write_value(&mut self.stream, request, MAX_FRAME));
        let _ = pin!(write).poll(&mut Context::from_waker(Waker::noop()));
    }

    /// Returns the response, and the members if they have changed. Fails if no byte arrives for `idle_timeout`.
    pub(super) async fn send_request(
        &mut self,
        request: &Request,
        query_types: &[u8],
        idle_timeout: Duration,
    ) -> io::Result<(Response, Option<Members>)> {
        let len = match request {
            Request::Write { command, .. } => u32::try_from(command.len()).unwrap_or(u32::MAX),
            _ => 0,
        };
        let first = idle_timeout.saturating_add(TIMEOUT_PER_BYTE * len);
        let deadline = pin!(sleep(first));
        let is_query = matches!(request, Request::Query { .. });
        if is_query && !mem::replace(&mut self.has_sent_query, true) {
            let frame = [&encode(request), query_types].concat();
            timeout(first, write_frame(&mut self.stream, &frame, MAX_FRAME)).await??;
        } else {
            timeout(first, write_value(&mut self.stream, request, MAX_FRAME)).await??;
        }
        let mut reader = IdleTimeout {
            stream: &mut self.stream,
            deadline,
            idle_timeout,
        };
        loop {
            let frame = read_frame(&mut reader, MAX_FRAME + MAX_HANDSHAKE).await?;
            // An empty frame is a keepalive.
            if !frame.is_empty() {
                return decode(&frame);
            }
        }
    }
}

/// A reader whose timeout restarts whenever bytes arrive.
struct IdleTimeout<'a> {
    stream: &'a mut BufReader<Stream>,
    deadline: Pin<&'a mut Sleep>,
    idle_timeout: Duration,
}

impl AsyncRead for IdleTimeout<'_> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = Pin::new(&mut *self.stream).poll_read(context, bytes);
        if read.is_pending() {
            let timed_out = |()| Err(io::Error::new(io::ErrorKind::TimedOut, "no answer in time"));
            return self.deadline.as_mut().poll(context).map(timed_out);
        }
        let end = Instant::now() + self.idle_timeout;
        self.deadline.as_mut().reset(end);
        read
    }
}
