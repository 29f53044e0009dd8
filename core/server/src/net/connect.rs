//! [`connect`]: opens a connection to a node, and greets it.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::error::Elapsed;
use tokio::time::{sleep, timeout};

use super::frames::{read_frame, write_frame};
use super::resolve::resolve;
use super::stream::{PATIENCE, Stream};
use super::tls::Tls;

/// The longest first frame, in both directions.
pub const MAX_GREETING: usize = 1 << 16;
/// Time after which the next IP address of a host is tried, too.
const HEAD_START: Duration = Duration::from_millis(250);
/// A connection that does not acknowledge bytes for this time counts as broken.
#[cfg(target_os = "linux")]
const SILENCE: Duration = Duration::from_secs(5);

/// Connects, sends a first frame, and returns the one that comes back.
///
/// The name, the TCP connection and the greeting each have a timeout of their own.
pub async fn connect(
    address: &str,
    hello: &[u8],
    tls: Option<&Tls>,
) -> io::Result<(Stream, Vec<u8>)> {
    let stream = race(resolve(address).await?, TcpStream::connect).await?;
    let attempt = async {
        stream.set_nodelay(true)?;
        notice_silence(&stream)?;
        let Some(tls) = tls else {
            return greet(Box::new(stream), hello).await;
        };
        let greeted = greet(tls.connect(stream, address).await?, hello).await;
        // The other end checks the certificate of this one after the handshake.
        greeted.map_err(|error| tls.explain(error))
    };
    timeout(PATIENCE, attempt).await.map_err(late)?
}

fn late(_: Elapsed) -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, "no answer in time")
}

/// Returns the first connection to one of these addresses. A silent address does not hold up the next one.
async fn race<T, F>(addresses: Vec<SocketAddr>, dial: impl Fn(SocketAddr) -> F) -> io::Result<T>
where
    T: Send + 'static,
    F: Future<Output = io::Result<T>> + Send + 'static,
{
    let (mut addresses, mut attempts) = (addresses.into_iter(), JoinSet::new());
    let mut first_error = None;
    loop {
        if let Some(address) = addresses.next() {
            attempts.spawn(timeout(PATIENCE, dial(address)));
        }
        let ended = tokio::select! {
            ended = attempts.join_next() => ended,
            () = sleep(HEAD_START), if addresses.len() > 0 => continue,
        };
        let Some(ended) = ended else {
            return Err(
                first_error.unwrap_or_else(|| io::Error::other("the host has no IP address"))
            );
        };
        match ended?.map_err(late).flatten() {
            Ok(stream) => return Ok(stream),
            Err(error) => first_error = first_error.or(Some(error)),
        }
    }
}

async fn greet(mut stream: Stream, hello: &[u8]) -> io::Result<(Stream, Vec<u8>)> {
    write_frame(&mut stream, hello, MAX_GREETING).await?;
    let answer = read_frame(&mut stream, MAX_GREETING).await?;
    Ok((stream, answer))
}

/// Limits the time that a broken connection looks alive.
///
/// A machine without power closes no connection. The system would try again for a quarter of an hour, with longer and
/// longer pauses, and notice late that the machine is back.
fn notice_silence(stream: &TcpStream) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    socket2::SockRef::from(stream).set_tcp_user_timeout(Some(SILENCE))?;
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
