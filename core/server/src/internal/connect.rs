//! [`connect`]: opens a connection to a node, and greets it.

use std::io;

use tokio::net::TcpStream;
use tokio::time::timeout;

use super::frames::{read_frame, write_frame};
use super::stream::{PATIENCE, Stream};
use super::tls::Tls;

/// The longest first frame, in both directions.
pub const MAX_GREETING: usize = 1 << 16;
/// A connection that does not acknowledge bytes for this time counts as broken.
#[cfg(target_os = "linux")]
const SILENCE: std::time::Duration = std::time::Duration::from_secs(5);

/// Connects, sends a first frame, and returns the one that comes back.
pub async fn connect(
    address: &str,
    hello: &[u8],
    tls: Option<&Tls>,
) -> io::Result<(Stream, Vec<u8>)> {
    let attempt = async {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        notice_silence(&stream)?;
        let Some(tls) = tls else {
            return greet(Box::new(stream), hello).await;
        };
        let greeted = greet(tls.connect(stream, address).await?, hello).await;
        // The other end checks the certificate of this one after the handshake.
        greeted.map_err(|error| tls.explain(error))
    };
    let late = |_| io::Error::new(io::ErrorKind::TimedOut, "no answer in time");
    timeout(PATIENCE, attempt).await.map_err(late)?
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
