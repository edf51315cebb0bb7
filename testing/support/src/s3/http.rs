//! As much of HTTP/1.1 as Ottla's S3 client uses.

use bytes::Bytes;
use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::thread::spawn;

/// A path-style request to S3.
#[derive(Clone)]
pub struct Request {
    /// The HTTP method.
    pub method: String,
    /// The path after the name of the bucket.
    pub key: String,
    /// The query parameters.
    pub query: BTreeMap<String, String>,
    /// The headers, with their names as the client wrote them.
    pub headers: BTreeMap<String, String>,
    /// The whole body.
    pub body: Bytes,
}

impl Request {
    fn read(reader: &mut impl BufRead) -> io::Result<Request> {
        let lines = reader.by_ref().lines().take_while(|line| !line.as_ref().is_ok_and(String::is_empty));
        let lines = lines.collect::<io::Result<Vec<_>>>()?;
        let (first, headers) = lines.split_first().ok_or(io::ErrorKind::UnexpectedEof)?;
        let mut words = first.split(' ');
        let method = words.next().unwrap_or_default().to_owned();
        // Ottla's keys have no other character that needs escaping.
        let target = words.next().unwrap_or_default().replace("%2F", "/");
        let (path, query) = split(&target, '?');
        let query = query.split('&').map(|pair| split(pair, '=')).collect();
        let (_bucket, key) = split(path.trim_start_matches('/'), '/');
        let headers: BTreeMap<_, _> = headers.iter().map(|line| split(line, ':')).collect();
        let length = headers.get("content-length").map_or(Ok(0), |length| length.parse());
        let length: usize = length.map_err(io::Error::other)?;
        let mut body = Vec::with_capacity(length);
        if reader.take(length as u64).read_to_end(&mut body)? < length {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        Ok(Request { method, key, query, headers, body: body.into() })
    }

    /// The name of the operation in the S3 API.
    pub fn operation(&self) -> &'static str {
        let has = |name| self.query.contains_key(name);
        match self.method.as_str() {
            "GET" if has("list-type") => "ListObjectsV2",
            "GET" if !self.key.is_empty() => "GetObject",
            "HEAD" if !self.key.is_empty() => "HeadObject",
            "PUT" if has("uploadId") => "UploadPart",
            "PUT" => "PutObject",
            "POST" if has("uploads") => "CreateMultipartUpload",
            "POST" if has("uploadId") => "CompleteMultipartUpload",
            "POST" if has("delete") => "DeleteObjects",
            "DELETE" if has("uploadId") => "AbortMultipartUpload",
            "DELETE" => "DeleteObject",
            _ => "Unknown",
        }
    }

    /// Whether the request must fail if its object exists.
    pub fn is_conditional(&self) -> bool {
        self.headers.get("if-none-match").is_some_and(|value| value == "*")
    }
}

fn split(text: &str, separator: char) -> (String, String) {
    let (name, value) = text.split_once(separator).unwrap_or((text, ""));
    (name.to_owned(), value.trim().to_owned())
}

/// A response of S3.
pub struct Response {
    /// The HTTP status.
    pub status: u16,
    headers: String,
    /// The whole body.
    pub body: Bytes,
}

impl Response {
    /// A success, with the headers that describe an object.
    pub fn ok(body: impl Into<Bytes>) -> Response {
        let headers = "etag: \"1\"\r\nlast-modified: Thu, 01 Jan 2026 00:00:00 GMT\r\n".to_owned();
        Response { status: 200, headers, body: body.into() }
    }

    /// An error document with one of S3's codes.
    pub fn error(status: u16, code: &str) -> Response {
        let body = format!("<Error><Code>{code}</Code><Message>refused</Message></Error>");
        Response { status, headers: String::new(), body: body.into() }
    }

    /// Adds a header.
    #[must_use]
    pub fn with(self, name: &str, value: &str) -> Response {
        Response { headers: format!("{}{name}: {value}\r\n", self.headers), ..self }
    }
}

/// Serves on a loopback port until the process exits, with a thread for each connection.
pub fn serve(respond: impl Fn(Request) -> Response + Send + Sync + 'static) -> io::Result<SocketAddr> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let address = listener.local_addr()?;
    let respond = Arc::new(respond);
    spawn(move || {
        for stream in listener.incoming() {
            let respond = Arc::clone(&respond);
            spawn(move || serve_connection(&stream?, &*respond));
        }
    });
    Ok(address)
}

fn serve_connection(mut stream: &TcpStream, respond: &dyn Fn(Request) -> Response) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let mut reader = BufReader::new(stream);
    loop {
        let request = Request::read(&mut reader)?;
        let wants_body = request.method != "HEAD";
        let Response { status, headers, body } = respond(request);
        let head = format!("HTTP/1.1 {status} Status\r\ncontent-length: {}\r\n{headers}\r\n", body.len());
        stream.write_all(head.as_bytes())?;
        if wants_body {
            stream.write_all(&body)?;
        }
    }
}
