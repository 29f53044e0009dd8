//! An HTTP client that sends exactly the bytes of a test.

use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::wait::TIMEOUT;

/// A response.
#[derive(Debug)]
pub struct Response {
    /// The status code.
    pub code: u16,
    /// The body, without its line end.
    pub body: String,
}

impl Response {
    /// Returns the body. Panics unless the request has succeeded.
    #[track_caller]
    pub fn ok(self) -> String {
        assert_eq!(self.code, 200, "{}", self.body);
        self.body
    }

    /// Checks a failure of the JSON API.
    #[track_caller]
    pub fn assert_fails(self, code: u16, outcome: &str, text: &str) {
        assert_eq!(self.code, code, "{self:?}");
        let json: serde_json::Value = serde_json::from_str(&self.body).unwrap();
        assert_eq!(json["outcome"], outcome, "{self:?}");
        assert!(json["error"].as_str().unwrap().contains(text), "{self:?}");
    }
}

/// A connection that stays open.
#[derive(Debug)]
pub struct Connection(BufReader<TcpStream>);

impl Connection {
    /// Connects to `HOST:PORT`.
    pub async fn open(address: &str) -> Self {
        Self(BufReader::new(TcpStream::connect(address).await.unwrap()))
    }

    /// Sends this text, and returns the next response, or `None` if the server closes the connection instead.
    pub async fn send(&mut self, text: &str) -> Option<Response> {
        self.0.write_all(text.as_bytes()).await.unwrap();
        timeout(TIMEOUT, self.receive()).await.unwrap()
    }

    /// Sends a POST request.
    pub async fn post(&mut self, path: &str, body: &str) -> Response {
        let len = body.len();
        let request = format!("POST {path} HTTP/1.1\r\nContent-Length: {len}\r\n\r\n{body}");
        self.send(&request).await.unwrap()
    }

    async fn receive(&mut self) -> Option<Response> {
        let mut head = String::new();
        while self.0.read_line(&mut head).await.unwrap() > "\r\n".len() {}
        let code = head.split(' ').nth(1)?.parse().unwrap();
        let len = head
            .lines()
            .find_map(|it| it.strip_prefix("content-length: "));
        let mut body = vec![0; len.map_or(0, |it| it.parse().unwrap())];
        self.0.read_exact(&mut body).await.unwrap();
        let body = str::from_utf8(&body).unwrap().trim_end().to_owned();
        Some(Response { code, body })
    }
}

/// Sends a POST request on a new connection.
pub async fn post(address: &str, path: &str, body: &str) -> Response {
    Connection::open(address).await.post(path, body).await
}

/// Sends a GET request on a new connection.
pub async fn get(address: &str, path: &str) -> Response {
    let request = format!("GET {path} HTTP/1.1\r\n\r\n");
    let mut connection = Connection::open(address).await;
    connection.send(&request).await.unwrap()
}

/// Gets a token from the JSON API, and returns the path that writes with it.
pub async fn path_with_token(address: &str, command: &str) -> String {
    let token = post(address, "/token", command).await.ok();
    format!("/write?token={token}")
}
