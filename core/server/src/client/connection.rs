//! [`Connection`]: a client's connection to one node.

use std::hash::{BuildHasher, RandomState};
use std::io;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use tokio::io::{AsyncBufRead as _, AsyncRead, BufReader, ReadBuf};
use tokio::task::unconstrained;
use tokio::time::{Instant, Sleep, sleep, timeout};

use crate::net::frames::{buffered, read_frame, write_value};
use crate::net::handshake::{Details, Hello, Refusal, decode, dial};
use crate::net::links::MAX_GREETING;
use crate::net::stream::Stream;
use crate::net::tls::Tls;
use crate::protocol::{MAX_FRAME, Members, Request, Response};

/// The time that each byte of a command may take on its way: that of 1 Mbit/s.
const PER_BYTE: Duration = Duration::from_micros(8);

#[derive(Debug)]
pub(super) struct Connection {
    stream: BufReader<Stream>,
    /// See [`Details::incarnation`].
    pub(super) incarnation: u64,
    /// Whether the node is from before version 0.1.4.
    is_old: bool,
}

impl Connection {
    /// Connects. An error of the kind `InvalidData` is a refusal, against which no waiting helps.
    pub(super) async fn open(
        address: &str,
        service: &str,
        tls: Option<&Tls>,
    ) -> io::Result<(Self, Members)> {
        let own = Details {
            service: service.to_owned(),
            ..Details::default()
        };
        let (stream, welcome, details) = dial(address, &Hello::Client, &own, tls).await?;
        let card = welcome.map_err(|refusal| match refusal {
            Refusal::Full(_) => io::Error::other(refusal.to_string()),
            _ => io::Error::new(io::ErrorKind::InvalidData, refusal.to_string()),
        })?;
        // With an older node, only the connection is known to stay with one incarnation.
        let incarnation = details
            .as_ref()
            .map_or_else(|| RandomState::new().hash_one(()), |it| it.incarnation);
        let is_old = details.is_none();
        let members = Members {
            cluster: card.cluster,
            nodes: details.unwrap_or_default().nodes,
        };
        Ok((
            Self {
                stream: buffered(stream),
                incarnation,
                is_old,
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

    /// Sends a question if the socket takes it at once, and closes the connection.
    pub(super) fn tell(mut self, question: &Request) {
        let write = unconstrained(write_value(&mut self.stream, question, MAX_FRAME));
        let _ = pin!(write).poll(&mut Context::from_waker(Waker::noop()));
    }

    /// Returns the reply, and the members if they have changed. Fails when no byte arrives for as long as `patience`.
    pub(super) async fn ask(
        &mut self,
        question: &Request,
        patience: Duration,
    ) -> io::Result<(Response, Option<Members>)> {
        let len = match question {
            Request::Write { command, .. } => u32::try_from(command.len()).unwrap_or(u32::MAX),
            Request::Query { .. } if self.is_old => {
                let text = "the node answers no queries: upgrade all nodes, with `.queries()` in their builders";
                return Ok((Response::Invalid(text.into()), None));
            }
            _ => 0,
        };
        let first = patience.saturating_add(PER_BYTE * len);
        let silence = pin!(sleep(first));
        timeout(first, write_value(&mut self.stream, question, MAX_FRAME)).await??;
        let mut reader = Patient {
            stream: &mut self.stream,
            silence,
            patience,
        };
        decode(&read_frame(&mut reader, MAX_FRAME + MAX_GREETING).await?)
    }
}

/// A reader whose time limit begins again with each byte.
struct Patient<'a> {
    stream: &'a mut BufReader<Stream>,
    silence: Pin<&'a mut Sleep>,
    patience: Duration,
}

impl AsyncRead for Patient<'_> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = Pin::new(&mut *self.stream).poll_read(context, bytes);
        if read.is_pending() {
            let late = |()| Err(io::Error::new(io::ErrorKind::TimedOut, "no answer in time"));
            return self.silence.as_mut().poll(context).map(late);
        }
        let end = Instant::now() + self.patience;
        self.silence.as_mut().reset(end);
        read
    }
}
