//! [`connect`]: opens a connection to a node and exchanges the handshake frames.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::error::Elapsed;
use tokio::time::{sleep, timeout};

use super::frames::{read_frame, write_frame};
use super::resolve::resolve;
use super::stream::{CONNECT_TIMEOUT, Stream};
use super::tls::Tls;

/// The maximum length of a handshake frame, in both directions.
pub(crate) const MAX_HANDSHAKE: usize = 1 << 16;
/// The delay before the next IP address of a host is tried in parallel, as in Happy Eyeballs.
const ATTEMPT_DELAY: Duration = Duration::from_millis(250);
/// A connection that does not acknowledge bytes for this time counts as broken.
#[cfg(target_os = "linux")]
const TCP_USER_TIMEOUT: Duration = Duration::from_secs(5);

/// Connects, sends the frame `hello`, and returns the stream with the response frame.
///
/// Name resolution, the TCP connection and the handshake each have their own timeout, of a second for each round trip.
/// So clients and tools, which know no election timeout, reach a node in any region.
pub(crate) async fn connect(
    address: &str,
    hello: &[u8],
    tls: Option<&Tls>,
) -> io::Result<(Stream, Vec<u8>)> {
    let stream = race(resolve(address).await?, TcpStream::connect).await?;
    let attempt = async {
        stream.set_nodelay(true)?;
        set_user_timeout(&stream)?;
        let Some(tls) = tls else {
            return handshake(Box::new(stream), hello).await;
        };
        let result = handshake(tls.connect(stream, address).await?, hello).await;
        // In TLS 1.3, the server rejects a client certificate only after the client has finished the TLS handshake.
        result.map_err(|error| tls.explain(error))
    };
    let round_trips = if tls.is_some() { 2 } else { 1 };
    let result = timeout(round_trips * CONNECT_TIMEOUT, attempt).await;
    result.map_err(timed_out)?
}

fn timed_out(_: Elapsed) -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, "no answer in time")
}

/// Returns the first connection that succeeds. An unresponsive address does not delay the others.
async fn race<T, F>(addresses: Vec<SocketAddr>, dial: impl Fn(SocketAddr) -> F) -> io::Result<T>
where
    T: Send + 'static,
    F: Future<Output = io::Result<T>> + Send + 'static,
{
    let (mut addresses, mut attempts) = (addresses.into_iter(), JoinSet::new());
    let mut first_error = None;
    loop {
        if let Some(address) = addresses.next() {
            attempts.spawn(timeout(CONNECT_TIMEOUT, dial(address)));
        }
        let ended = tokio::select! {
            ended = attempts.join_next() => ended,
            () = sleep(ATTEMPT_DELAY), if addresses.len() > 0 => continue,
        };
        let Some(ended) = ended else {
            return Err(
                first_error.unwrap_or_else(|| io::Error::other("the host has no IP address"))
            );
        };
        match ended?.map_err(timed_out).flatten() {
            Ok(stream) => return Ok(stream),
            Err(error) => first_error = first_error.or(Some(error)),
        }
    }
}

async fn handshake(mut stream: Stream, hello: &[u8]) -> io::Result<(Stream, Vec<u8>)> {
    write_frame(&mut stream, hello, MAX_HANDSHAKE).await?;
    let response = read_frame(&mut stream, MAX_HANDSHAKE).await?;
    Ok((stream, response))
}

/// Limits the time that a broken connection looks alive.
///
/// A machine that loses power does not close its connections. TCP would retransmit with exponential backoff for a quarter of
/// an hour, and notice late that the machine is back.
fn set_user_timeout(stream: &TcpStream) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    socket2::SockRef::from(stream).set_tcp_user_timeout(Some(TCP_USER_TIMEOUT))?;
    let _ = stream;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Port 1 is silent, port 2 refuses, and all others answer.
    async fn race_of(ports: &[u16]) -> Result<u16, io::ErrorKind> {
        let addresses = ports.iter().map(|&port| ([127, 0, 0, 1], port).into());
        let dial = |address: SocketAddr| async move {
            match address.port() {
                1 => std::future::pending().await,
                2 => Err(io::ErrorKind::ConnectionRefused.into()),
                port => Ok(port),
            }
        };
        race(addresses.collect(), dial)
            .await
            .map_err(|it| it.kind())
    }

    #[tokio::test]
    async fn every_address_of_a_host_is_tried() {
        assert_eq!(race_of(&[1, 2, 3]).await, Ok(3));
        assert_eq!(
            race_of(&[2, 2]).await,
            Err(io::ErrorKind::ConnectionRefused)
        );
        assert_eq!(race_of(&[1]).await, Err(io::ErrorKind::TimedOut));
    }
}
