//! As much of HTTP/1.1 as a node's client of S3 uses.

use super::Parts;
use std::collections::BTreeMap;
use std::io::{self, BufRead, Read, Write};
use std::ops::Range;
use std::sync::Arc;

const OBJECT_HEADERS: &str = "etag: \"1\"\r\nlast-modified: Thu, 01 Jan 2026 00:00:00 GMT\r\n";

pub(super) struct Request {
    pub(super) method: String,
    /// The path after the name of the bucket.
    pub(super) key: String,
    pub(super) query: BTreeMap<String, String>,
    pub(super) headers: BTreeMap<String, String>,
    pub(super) body: Vec<u8>,
}

impl Request {
    pub(super) fn read(reader: &mut impl BufRead) -> io::Result<Request> {
        let lines = reader.by_ref().lines().take_while(|line| !line.as_ref().is_ok_and(String::is_empty));
        let lines = lines.collect::<io::Result<Vec<_>>>()?;
        let (first, headers) = lines.split_first().ok_or(io::ErrorKind::UnexpectedEof)?;
        let mut words = first.split(' ');
        let method = words.next().unwrap_or_default().to_owned();
        // Keys have no other character that needs escaping.
        let target = words.next().unwrap_or_default().replace("%2F", "/");
        let (path, query) = split(&target, '?');
        let headers: BTreeMap<_, _> = headers.iter().map(|line| split(line, ':')).collect();
        let length = headers.get("content-length").map_or(Ok(0), |length| length.parse());
        let length: usize = length.map_err(io::Error::other)?;
        let mut body = Vec::with_capacity(length);
        if reader.take(length as u64).read_to_end(&mut body)? < length {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let key = split(path.trim_start_matches('/'), '/').1;
        Ok(Request {
            method,
            key,
            query: query.split('&').map(|pair| split(pair, '=')).collect(),
            headers,
            body,
        })
    }
}

fn split(text: &str, separator: char) -> (String, String) {
    let (name, value) = text.split_once(separator).unwrap_or((text, ""));
    (name.to_owned(), value.trim().to_owned())
}

pub(super) struct Response {
    status: u16,
    /// The line of that header, if there is one.
    content_range: String,
    parts: Parts,
    /// The bytes of the parts that make the body.
    range: Range<usize>,
}

impl Response {
    pub(super) fn text(status: u16, text: String) -> Response {
        let range = 0..text.len();
        Response { status, content_range: String::new(), parts: vec![Arc::new(text.into_bytes())], range }
    }

    pub(super) fn error(status: u16, code: &str) -> Response {
        Response::text(status, format!("<Error><Code>{code}</Code><Message>refused</Message></Error>"))
    }

    /// `size` is that of the whole object, if the request has named a range.
    pub(super) fn object(parts: Parts, range: Range<usize>, size: Option<usize>) -> Response {
        let line = |size| format!("content-range: bytes {}-{}/{size}\r\n", range.start, range.end - 1);
        let content_range = size.map(line).unwrap_or_default();
        Response { status: if size.is_some() { 206 } else { 200 }, content_range, parts, range }
    }

    pub(super) fn write(self, mut sink: impl Write) -> io::Result<()> {
        let Response { status, content_range, parts, mut range } = self;
        let length = range.len();
        let head = format!(
            "HTTP/1.1 {status} Status\r\ncontent-length: {length}\r\n{OBJECT_HEADERS}{content_range}\r\n"
        );
        sink.write_all(head.as_bytes())?;
        for part in parts {
            sink.write_all(&part[range.start.min(part.len())..range.end.min(part.len())])?;
            range = range.start.saturating_sub(part.len())..range.end.saturating_sub(part.len());
        }
        Ok(())
    }
}
