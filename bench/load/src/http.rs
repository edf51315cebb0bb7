//! The least HTTP/1.1 that a schema registry's load needs, and the sink that shows the limit of that load.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::time::Duration;

const CONTENT_TYPE: &str = "application/vnd.schemaregistry.v1+json";
const TIMEOUT: Duration = Duration::from_secs(60);
/// The length of the schema in the sink's response, in bytes: about that of the load's schemas.
const SINK_SCHEMA_BYTES: usize = 600;

/// One side of a connection that stays open.
pub(crate) struct HttpConnection {
    reader: BufReader<TcpStream>,
    /// The first line and the headers of the latest message.
    head: String,
    body: Vec<u8>,
}

impl HttpConnection {
    pub(crate) fn open(server: &str) -> Result<HttpConnection, String> {
        TcpStream::connect(server).and_then(HttpConnection::new).map_err(|e| format!("{server}: {e}"))
    }

    fn new(stream: TcpStream) -> io::Result<HttpConnection> {
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        Ok(HttpConnection { reader: BufReader::new(stream), head: String::new(), body: Vec::new() })
    }

    /// Sends the result of [`request`], and returns the body of the response. Fails unless its status is 200.
    pub(crate) fn call(&mut self, request: &str) -> Result<&str, String> {
        let first_line = || request.lines().next().unwrap_or_default();
        let outcome = self.reader.get_mut().write_all(request.as_bytes()).and_then(|()| self.receive());
        outcome.map_err(|e| format!("{}: {e}", first_line()))?;
        let body = str::from_utf8(&self.body).unwrap_or_default();
        match self.head.starts_with("HTTP/1.1 200") && !body.is_empty() {
            true => Ok(body),
            false => Err(format!("{} is answered with {}{body}", first_line(), self.head)),
        }
    }

    /// Reads one message. Without `Content-Length` its body is empty.
    fn receive(&mut self) -> io::Result<()> {
        self.head.clear();
        let mut length = 0;
        while !self.head.ends_with("\r\n\r\n") {
            let start = self.head.len();
            if self.reader.read_line(&mut self.head)? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            let header = self.head[start..].split_once(':');
            if let Some((_, value)) = header.filter(|(name, _)| name.eq_ignore_ascii_case("content-length")) {
                length = value.trim().parse().map_err(io::Error::other)?;
            }
        }
        self.body.resize(length, 0);
        self.reader.read_exact(&mut self.body)
    }
}

/// A GET if the body is empty, otherwise a POST.
pub(crate) fn request(server: &str, path: &str, body: &str) -> String {
    let head = format!("{path} HTTP/1.1\r\nHost: {server}\r\nAccept: {CONTENT_TYPE}\r\n");
    match body.len() {
        0 => format!("GET {head}\r\n"),
        length => {
            format!("POST {head}Content-Type: {CONTENT_TYPE}\r\nContent-Length: {length}\r\n\r\n{body}")
        }
    }
}

/// Answers each request with the same id and schema, until it is killed.
pub(crate) fn run_sink(port: &str) -> Result<(), String> {
    let failed = |error: io::Error| format!("HTTP sink on port {port}: {error}");
    for stream in TcpListener::bind(format!("127.0.0.1:{port}")).map_err(failed)?.incoming() {
        let connection = stream.and_then(HttpConnection::new).map_err(failed)?;
        std::thread::spawn(move || answer_all(connection));
    }
    Ok(())
}

/// Ends when the client closes the connection.
fn answer_all(mut connection: HttpConnection) -> io::Result<()> {
    let body = format!(r#"{{"id":1,"schema":"{}"}}"#, "x".repeat(SINK_SCHEMA_BYTES));
    let length = body.len();
    let response =
        format!("HTTP/1.1 200 OK\r\nContent-Type: {CONTENT_TYPE}\r\nContent-Length: {length}\r\n\r\n{body}");
    loop {
        connection.receive()?;
        connection.reader.get_mut().write_all(response.as_bytes())?;
    }
}
