//! The subset of HTTP/1.1 that the page needs: one short request per connection, and a response that ends with the
//! connection.

use std::collections::BTreeMap;
use std::io;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

/// The maximum request size. A request carries the cookies of every other application on 127.0.0.1.
const MAX_REQUEST: u64 = 1 << 18;

#[derive(Debug)]
pub(super) struct Request {
    pub(super) method: String,
    /// The path, without its query.
    pub(super) path: String,
    headers: BTreeMap<String, String>,
    pub(super) body: Vec<u8>,
}

impl Request {
    pub(super) async fn read(from: impl AsyncRead + Unpin) -> io::Result<Self> {
        let (mut from, mut bytes) = (from.take(MAX_REQUEST), Vec::new());
        while from.read_buf(&mut bytes).await? > 0 {
            if let Some(request) = Self::parse(&bytes)? {
                return Ok(request);
            }
        }
        Err(io::Error::other("the request is too long, or not complete"))
    }

    /// Returns `None` if the request is incomplete.
    fn parse(bytes: &[u8]) -> io::Result<Option<Self>> {
        let mut headers = [httparse::EMPTY_HEADER; 64];
        let mut head = httparse::Request::new(&mut headers);
        let httparse::Status::Complete(end) = head.parse(bytes).map_err(io::Error::other)? else {
            return Ok(None);
        };
        let pair = |it: &httparse::Header<'_>| {
            (
                it.name.to_lowercase(),
                String::from_utf8_lossy(it.value).into_owned(),
            )
        };
        let headers: BTreeMap<_, _> = head.headers.iter().map(pair).collect();
        let len = headers.get("content-length").map_or(Ok(0), |it| it.parse());
        let body = bytes[end..].get(..len.map_err(io::Error::other)?);
        Ok(body.map(|body| Self {
            method: head.method.unwrap_or_default().to_owned(),
            path: head
                .path
                .and_then(|it| it.split('?').next())
                .unwrap_or_default()
                .to_owned(),
            headers,
            body: body.to_vec(),
        }))
    }

    /// Returns a header's value. `name` must be in lower case.
    pub(super) fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).map(String::as_str)
    }
}

/// Sends a response. Its body continues until the connection is closed.
pub(super) async fn respond(
    to: &mut (impl AsyncWrite + Unpin),
    status: &str,
    content_type: &str,
    body: &str,
) -> io::Result<()> {
    // `frame-ancestors 'none'` prevents clickjacking of the buttons.
    let text = format!(
        "HTTP/1.1 {status}\r\nContent-Type: {content_type}; charset=utf-8\r\nContent-Security-Policy: frame-ancestors 'none'\r\n\
         Cache-Control: no-store\r\nConnection: close\r\n\r\n{body}"
    );
    to.write_all(text.as_bytes()).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_request_split_at_any_byte_is_parsed_only_when_complete() {
        let bytes = b"POST /acts?a HTTP/1.1\r\nHOST: here\r\nContent-Length: 2\r\n\r\n{}";
        for (first, second) in (0..bytes.len()).map(|at| bytes.split_at(at)) {
            assert!(Request::read(first).await.is_err());
            let it = Request::read(first.chain(second)).await.unwrap();
            assert_eq!(
                (&*it.method, &*it.path, &*it.body),
                ("POST", "/acts", &b"{}"[..])
            );
            assert_eq!(it.header("host"), Some("here"));
        }
        let endless = b"GET /".chain(tokio::io::repeat(b'a'));
        assert!(Request::read(endless).await.is_err());
    }
}
