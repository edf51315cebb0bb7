//! A store with S3's API that keeps its objects in memory, and delays each request.
//!
//! A real store has cores of its own. On a small machine, one that computes checksums and writes files takes more CPU
//! than three nodes together. This one checks neither signatures nor checksums.

mod http;

use http::{Request, Response};
use ottla_harness::process;
use std::collections::BTreeMap;
use std::io::{self, BufReader};
use std::net::{TcpListener, TcpStream};
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::thread::{sleep, spawn};
use std::time::Duration;

/// The parts of an object. Joining them would copy it.
type Parts = Vec<Arc<Vec<u8>>>;

/// The objects are freed when this is dropped.
pub(super) struct MemoryStore {
    pub(super) port: u16,
    _bucket: Arc<Mutex<Bucket>>,
}

#[derive(Default)]
struct Bucket {
    objects: BTreeMap<String, Parts>,
    /// The parts of each open upload, by its key and their numbers.
    uploads: BTreeMap<String, BTreeMap<u32, Arc<Vec<u8>>>>,
}

impl MemoryStore {
    /// Half of the delay passes before a request takes effect, and half after it.
    pub(super) fn start(delay: Duration) -> io::Result<MemoryStore> {
        let listener = TcpListener::bind(process::local(0))?;
        let store = MemoryStore { port: listener.local_addr()?.port(), _bucket: Arc::default() };
        let bucket = Arc::downgrade(&store._bucket);
        spawn(move || {
            for node in listener.incoming().flatten() {
                let bucket = Weak::clone(&bucket);
                spawn(move || serve(&node, &bucket, delay));
            }
        });
        Ok(store)
    }
}

fn serve(node: &TcpStream, bucket: &Weak<Mutex<Bucket>>, delay: Duration) -> io::Result<()> {
    node.set_nodelay(true)?;
    let mut reader = BufReader::new(node);
    loop {
        let request = Request::read(&mut reader)?;
        sleep(delay / 2);
        let bucket = bucket.upgrade().ok_or(io::ErrorKind::NotConnected)?;
        let response = bucket.lock().unwrap_or_else(PoisonError::into_inner).answer(request);
        sleep(delay / 2);
        response.unwrap_or_else(|| Response::error(400, "InvalidRequest")).write(node)?;
    }
}

impl Bucket {
    /// None if the request is not understood.
    fn answer(&mut self, request: Request) -> Option<Response> {
        let has = |name| request.query.contains_key(name);
        let key = request.key.clone();
        let text = match request.method.as_str() {
            _ if request.headers.contains_key("if-none-match") && self.objects.contains_key(&key) => {
                return Some(Response::error(412, "PreconditionFailed"));
            }
            "GET" if has("list-type") => self.list(&request),
            "GET" => return self.get(&request),
            "POST" if has("delete") => self.delete(std::str::from_utf8(&request.body).ok()?),
            "POST" if has("uploads") => {
                self.uploads.insert(key, BTreeMap::new());
                "<Result><UploadId>1</UploadId></Result>".to_owned()
            }
            _ if has("uploadId") => return self.continue_upload(request),
            "PUT" => {
                self.objects.insert(key, vec![Arc::new(request.body)]);
                String::new()
            }
            _ => return None,
        };
        Some(Response::text(200, text))
    }

    fn continue_upload(&mut self, request: Request) -> Option<Response> {
        let Some(parts) = self.uploads.get_mut(&request.key) else {
            return Some(Response::error(404, "NoSuchUpload"));
        };
        if request.method == "PUT" {
            parts.insert(request.query.get("partNumber")?.parse().ok()?, Arc::new(request.body));
            return Some(Response::text(200, String::new()));
        }
        let parts = self.uploads.remove(&request.key)?;
        if request.method == "POST" {
            self.objects.insert(request.key, parts.into_values().collect());
        }
        Some(Response::text(200, "<Result><ETag>\"1\"</ETag></Result>".to_owned()))
    }

    fn get(&self, request: &Request) -> Option<Response> {
        let Some(parts) = self.objects.get(&request.key) else {
            return Some(Response::error(404, "NoSuchKey"));
        };
        let size = size_of_object(parts);
        let Some(range) = request.headers.get("range") else {
            return Some(Response::object(parts.clone(), 0..size, None));
        };
        let (first, last) = range.strip_prefix("bytes=")?.split_once('-')?;
        let range = first.parse().ok()?..size.min(last.parse::<usize>().ok()? + 1);
        if range.is_empty() {
            return Some(Response::error(416, "InvalidRange"));
        }
        Some(Response::object(parts.clone(), range, Some(size)))
    }

    fn list(&self, request: &Request) -> String {
        let parameter = |name| request.query.get(name).map_or("", String::as_str);
        let row = |(key, parts): (&String, &Parts)| {
            let time = "<LastModified>2026-01-01T00:00:00Z</LastModified>";
            format!("<Contents><Key>{key}</Key><Size>{}</Size>{time}</Contents>", size_of_object(parts))
        };
        let (prefix, after) = (parameter("prefix"), parameter("start-after"));
        let first = if after < prefix { Included(prefix) } else { Excluded(after) };
        let later = self.objects.range::<str, _>((first, Unbounded));
        let rows: String = later.take_while(|(key, _)| key.starts_with(prefix)).map(row).collect();
        format!("<ListBucketResult>{rows}</ListBucketResult>")
    }

    fn delete(&mut self, request: &str) -> String {
        let keys = request.split("<Key>").skip(1).filter_map(|rest| rest.split('<').next());
        let row = |key| {
            self.objects.remove(key);
            format!("<Deleted><Key>{key}</Key></Deleted>")
        };
        format!("<DeleteResult>{}</DeleteResult>", keys.map(row).collect::<String>())
    }
}

fn size_of_object(parts: &Parts) -> usize {
    parts.iter().map(|part| part.len()).sum()
}
