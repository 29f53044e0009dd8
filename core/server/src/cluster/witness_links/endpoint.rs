//! [`WitnessEndpoint`]: the address or serial device of a witness, and [`WitnessStream`]: an open link to it.

use std::collections::BTreeMap;
use std::time::Duration;
use std::{fmt, io};

use raftbare_service::engine::Member;
use raftbare_service::witness::{Frame, Reader, Record, Sealed};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::time::timeout;

use super::serial::{self, CloseGuard};
use crate::net::address::Address;
use crate::net::handshake::{Details, Hello, Refusal, dial};
use crate::net::stream::Stream;
use crate::net::tls::Tls;

/// A link is broken if a write blocks for this long.
const IO_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum WitnessEndpoint {
    /// `HOST:PORT`.
    Address(String),
    /// The path of a serial port. It is empty if this server's configuration names none.
    Device(String),
}

impl WitnessEndpoint {
    /// Parses the argument of [`Builder::witness`](crate::Builder::witness).
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let is_com = text
            .strip_prefix("COM")
            .is_some_and(|it| it.parse::<u16>().is_ok());
        if is_com || (text.contains(['/', '\\']) && !text.contains("://")) {
            return Ok(Self::Device(text.to_owned()));
        }
        Address::clean(text).map(Self::Address).map_err(|_| {
            format!("cannot find a witness at `{text}`: give a device, such as /dev/ttyACM0 or COM3, or HOST:PORT")
        })
    }

    /// Converts a [`Member::witness_address`].
    pub(crate) fn from_member_address(address: &str) -> Self {
        match address {
            "" => Self::Device(String::new()),
            _ => Self::Address(address.to_owned()),
        }
    }

    /// Returns the address to store in the membership. A device path is left out, because it differs between servers.
    pub(crate) fn member_address(&self) -> String {
        match self {
            Self::Address(address) => [Member::WITNESS, address].concat(),
            Self::Device(_) => Member::WITNESS.to_owned(),
        }
    }

    /// Opens a link. A witness process learns `servers`, the addresses to which it relays admin requests.
    pub(crate) async fn open(
        &self,
        tls: Option<&Tls>,
        servers: BTreeMap<u64, String>,
    ) -> io::Result<WitnessStream> {
        match self {
            Self::Device(path) => open_device(path).await,
            Self::Address(address) => connect(address, tls, servers).await,
        }
    }

    /// Makes the witness with this store ID leave its cluster on behalf of `server`, and waits until it has persisted that.
    ///
    /// Returns the record of the witness that responds, which may be a different witness.
    pub(crate) async fn dismiss(
        &self,
        (store, server): (u64, u64),
        tls: Option<&Tls>,
    ) -> io::Result<Option<Record>> {
        let mut stream = self.open(tls, BTreeMap::new()).await?;
        // A different witness ignores the dismissal, but answers the ping.
        let ping = Frame::Ping {
            server: 0,
            store: 0,
        };
        let frames = [Frame::dismissal(store, server), ping.encode(0, 0)].concat();
        for _ in 0..3 {
            stream.send(&frames).await?;
            while let Ok(frame) = timeout(IO_TIMEOUT, stream.receive()).await {
                let Some(Frame::Card(card)) = frame?.open(store, 0) else {
                    continue;
                };
                if card
                    .record
                    .is_none_or(|it| it.has_left || it.seat.store != store)
                {
                    return Ok(card.record);
                }
            }
        }
        Err(self.timeout_error())
    }

    /// Returns the error for a link that is open but silent.
    pub(crate) fn timeout_error(&self) -> io::Error {
        io::Error::other(match self {
            Self::Address(_) => "the witness does not answer: check its machine and its disk",
            Self::Device(_) => {
                "no witness answers: check the name of the device, the wires, and the power and firmware of the board, \
                 and that no other program reads the port"
            }
        })
    }
}

impl fmt::Display for WitnessEndpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Address(text) | Self::Device(text)) = self;
        f.write_str(text)
    }
}

async fn connect(
    address: &str,
    tls: Option<&Tls>,
    nodes: BTreeMap<u64, String>,
) -> io::Result<WitnessStream> {
    let details = Details {
        nodes,
        ..Details::default()
    };
    match dial(address, &Hello::Witness, &details, tls).await? {
        (stream, Err(Refusal::Witness), _) => Ok(WitnessStream::new(BufReader::new(stream))),
        (_, Err(refusal @ Refusal::ClientCertificate), _) => {
            Err(io::Error::other(refusal.to_string()))
        }
        _ => Err(io::Error::other(
            "a server answers at this address, not a witness: correct the address",
        )),
    }
}

async fn open_device(path: &str) -> io::Result<WitnessStream> {
    let (pipe, guard) = serial::open(path).await?;
    Ok(WitnessStream {
        _port: Some(guard),
        ..WitnessStream::new(BufReader::new(Box::new(pipe)))
    })
}

/// One end of an open witness link.
#[derive(Debug)]
pub(crate) struct WitnessStream {
    stream: BufReader<Stream>,
    reader: Reader,
    _port: Option<CloseGuard>,
}

impl WitnessStream {
    pub(crate) fn new(stream: BufReader<Stream>) -> Self {
        Self {
            stream,
            reader: Reader::default(),
            _port: None,
        }
    }

    /// Waits for a frame. This is cancel safe: dropping the future loses no bytes.
    pub(crate) async fn receive(&mut self) -> io::Result<Sealed> {
        loop {
            let byte = self.stream.read_u8().await.map_err(|error| {
                io::Error::other(format!("the other end has closed the link ({error})"))
            })?;
            if let Some(frame) = self.reader.push(byte) {
                return Ok(frame);
            }
        }
    }

    pub(crate) async fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        let write = async {
            self.stream.write_all(bytes).await?;
            self.stream.flush().await
        };
        let blocked = |_| {
            io::Error::other(
                "the other end does not read from the link: check that it is a witness",
            )
        };
        timeout(IO_TIMEOUT, write).await.map_err(blocked)?
    }
}

/// Returns the record of the witness at this address, if it has one. The caller must apply a timeout.
pub async fn record_at(address: &str) -> io::Result<Option<Record>> {
    let endpoint = WitnessEndpoint::Address(address.to_owned());
    let mut stream = endpoint.open(None, BTreeMap::new()).await?;
    // No store has the ID 0, so the witness does not count this connection as a server.
    let (server, store) = (0, 0);
    let ping = Frame::Ping { server, store };
    stream.send(&ping.encode(store, server)).await?;
    loop {
        if let Some(Frame::Card(card)) = stream.receive().await?.open(store, server) {
            return Ok(card.record);
        }
    }
}
