//! The requests of S3 that a broker sends, served from memory on loopback. It checks no signature.

use crate::files::Files;
use std::collections::BTreeMap;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

const MODIFIED: &str = "Thu, 01 Jan 2026 00:00:00 GMT";

#[derive(Default)]
struct State {
    objects: Files,
    /// The parts of each upload, by key and number.
    uploads: BTreeMap<String, BTreeMap<u32, Vec<u8>>>,
}

/// A store with the bucket `events`. It serves until the process ends.
pub(crate) struct Store {
    pub(crate) address: SocketAddr,
    state: Arc<Mutex<State>>,
}

struct Request {
    method: String,
    key: String,
    query: BTreeMap<String, String>,
    headers: BTreeMap<String, String>,
    body: Vec<u8>,
}

struct Response {
    status: u16,
    headers: String,
    body: Vec<u8>,
}

impl Store {
    pub(crate) fn start(objects: Files) -> Store {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let state = Arc::new(Mutex::new(State { objects, ..State::default() }));
        let store = Store { address: listener.local_addr().unwrap(), state: Arc::clone(&state) };
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let state = Arc::clone(&state);
                std::thread::spawn(move || serve(stream, &state));
            }
        });
        store
    }

    pub(crate) fn objects(&self) -> Files {
        self.state.lock().unwrap().objects.clone()
    }
}

fn serve(stream: TcpStream, state: &Mutex<State>) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let mut stream = BufReader::new(stream);
    loop {
        let request = read_request(&mut stream)?;
        let has_body = request.method != "HEAD";
        let Response { status, headers, body } = state.lock().unwrap().respond(request);
        let head = format!(
            "HTTP/1.1 {status} \r\ncontent-length: {}\r\netag: \"0\"\r\nlast-modified: {MODIFIED}\r\n{headers}\r\n",
            body.len()
        );
        stream.get_mut().write_all(&[head.as_bytes(), if has_body { &body } else { &[] }].concat())?;
    }
}

fn read_request(stream: &mut BufReader<TcpStream>) -> io::Result<Request> {
    let lines = stream.lines().take_while(|line| !line.as_ref().is_ok_and(String::is_empty));
    let lines = lines.collect::<io::Result<Vec<_>>>()?;
    let mut words = lines.first().ok_or(io::ErrorKind::UnexpectedEof)?.split(' ');
    let method = words.next().unwrap().to_owned();
    let target = words.next().unwrap().replace("%2F", "/");
    let (path, query) = target.split_once('?').unwrap_or((&target, ""));
    let pair = |(name, value): (&str, &str)| (name.to_owned(), value.to_owned());
    let query = query.split('&').map(|part| pair(part.split_once('=').unwrap_or((part, "")))).collect();
    let headers: BTreeMap<_, _> = lines.iter().filter_map(|line| line.split_once(": ")).map(pair).collect();
    let mut body = vec![0; headers.get("content-length").map_or(0, |length| length.parse().unwrap())];
    stream.read_exact(&mut body)?;
    let key = path.strip_prefix("/events/").unwrap_or_default().to_owned();
    Ok(Request { method, key, query, headers, body })
}

fn response(status: u16, body: impl Into<Vec<u8>>) -> Response {
    Response { status, headers: String::new(), body: body.into() }
}

fn error(status: u16, code: &str) -> Response {
    response(status, format!("<Error><Code>{code}</Code></Error>"))
}

impl State {
    fn respond(&mut self, request: Request) -> Response {
        let asks = |name| request.query.contains_key(name);
        match request.method.as_str() {
            _ if !request.key.is_empty() && (asks("uploads") || asks("uploadId")) => self.upload(request),
            "GET" if asks("list-type") => self.list(&request),
            "GET" | "HEAD" if !request.key.is_empty() => self.get(&request),
            "PUT" => self.put(request),
            "POST" if asks("delete") => self.delete(&String::from_utf8(request.body).unwrap()),
            "DELETE" => {
                self.objects.remove(&request.key);
                response(204, "")
            }
            _ => error(501, "NotImplemented"),
        }
    }

    fn get(&self, request: &Request) -> Response {
        let Some(bytes) = self.objects.get(&request.key) else { return error(404, "NoSuchKey") };
        let Some(range) = request.headers.get("range") else { return response(200, &bytes[..]) };
        let (first, last) = range.trim_start_matches("bytes=").split_once('-').unwrap();
        let first: usize = first.parse().unwrap();
        if first >= bytes.len() {
            return error(416, "InvalidRange");
        }
        let last = last.parse().unwrap_or(usize::MAX).min(bytes.len() - 1);
        let headers = format!("content-range: bytes {first}-{last}/{}\r\n", bytes.len());
        Response { headers, ..response(206, &bytes[first..=last]) }
    }

    fn put(&mut self, request: Request) -> Response {
        if request.headers.contains_key("if-none-match") && self.objects.contains_key(&request.key) {
            return error(412, "PreconditionFailed");
        }
        self.objects.insert(request.key, request.body);
        response(200, "<CompleteMultipartUploadResult><ETag>0</ETag></CompleteMultipartUploadResult>")
    }

    fn upload(&mut self, request: Request) -> Response {
        let parts = self.uploads.entry(request.key.clone()).or_default();
        match request.method.as_str() {
            "PUT" => {
                parts.insert(request.query["partNumber"].parse().unwrap(), request.body);
                let checksums =
                    request.headers.iter().filter(|(name, _)| name.starts_with("x-amz-checksum-"));
                let headers = checksums.map(|(name, value)| [name, ": ", value, "\r\n"].concat()).collect();
                Response { headers, ..response(200, "") }
            }
            "POST" if request.query.contains_key("uploadId") => {
                let body = std::mem::take(parts).into_values().collect::<Vec<_>>().concat();
                self.put(Request { body, ..request })
            }
            "POST" => {
                parts.clear();
                response(
                    200,
                    "<InitiateMultipartUploadResult><UploadId>0</UploadId></InitiateMultipartUploadResult>",
                )
            }
            _ => response(204, ""),
        }
    }

    fn list(&self, request: &Request) -> Response {
        let parameter = |name| request.query.get(name).map_or("", String::as_str);
        let mut xml = String::new();
        for (key, bytes) in &self.objects {
            if key.starts_with(parameter("prefix")) && key.as_str() > parameter("start-after") {
                let modified = "<LastModified>2026-01-01T00:00:00Z</LastModified>";
                xml +=
                    &format!("<Contents><Key>{key}</Key><Size>{}</Size>{modified}</Contents>", bytes.len());
            }
        }
        response(200, format!("<ListBucketResult>{xml}</ListBucketResult>"))
    }

    fn delete(&mut self, document: &str) -> Response {
        let mut xml = String::new();
        for key in document.split("<Key>").skip(1).filter_map(|rest| rest.split('<').next()) {
            self.objects.remove(key);
            xml += &format!("<Deleted><Key>{key}</Key></Deleted>");
        }
        response(200, format!("<DeleteResult>{xml}</DeleteResult>"))
    }
}
