//! A mock of S3 with one bucket in memory, for the requests that Ottla sends. It checks neither signatures nor
//! checksums.
//!
//! [`serve`] takes a function, so a test can wrap [`Store::answer`] to add delays and faults, or to play another store.

mod http;

pub use http::{Request, Response, serve};

use bytes::Bytes;
use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::{Mutex, MutexGuard, PoisonError};

const KEYS_PER_PAGE: usize = 1000;

/// Objects by key.
pub type Objects = BTreeMap<String, Bytes>;

/// The parts of each open multipart upload, by key and part number.
pub type Uploads = BTreeMap<String, BTreeMap<u32, Bytes>>;

/// The content of the bucket.
#[derive(Default)]
pub struct Store {
    objects: Mutex<Objects>,
    uploads: Mutex<Uploads>,
}

impl Store {
    /// Locks the objects, to inspect or change them.
    pub fn objects(&self) -> MutexGuard<'_, Objects> {
        self.objects.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Locks the open uploads.
    pub fn uploads(&self) -> MutexGuard<'_, Uploads> {
        self.uploads.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Responds as Amazon S3 does.
    pub fn answer(&self, request: &Request) -> Response {
        let response = match request.operation() {
            "ListObjectsV2" => Some(self.list(request)),
            "GetObject" | "HeadObject" => self.get(request),
            "PutObject" => Some(self.put(request, request.body.clone()).err().unwrap_or(Response::ok(""))),
            "DeleteObject" => {
                self.objects().remove(&request.key);
                Some(Response::ok(""))
            }
            "DeleteObjects" => self.delete_all(request),
            "CreateMultipartUpload" => {
                self.uploads().insert(request.key.clone(), BTreeMap::new());
                Some(Response::ok("<Result><UploadId>1</UploadId></Result>"))
            }
            "UploadPart" => self.upload_part(request),
            "CompleteMultipartUpload" => Some(self.complete_upload(request)),
            "AbortMultipartUpload" => match self.uploads().remove(&request.key) {
                Some(_) => Some(Response::ok("")),
                None => Some(no_such_upload()),
            },
            _ => Some(Response::error(501, "NotImplemented")),
        };
        response.unwrap_or_else(|| Response::error(400, "InvalidRequest"))
    }

    fn get(&self, request: &Request) -> Option<Response> {
        let Some(object) = self.objects().get(&request.key).cloned() else {
            return Some(Response::error(404, "NoSuchKey"));
        };
        let Some(range) = request.headers.get("range") else { return Some(Response::ok(object)) };
        let (first, last) = range.strip_prefix("bytes=")?.split_once('-')?;
        let first: usize = first.parse().ok()?;
        if first >= object.len() {
            return Some(Response::error(416, "InvalidRange"));
        }
        let last = last.parse().unwrap_or(usize::MAX).min(object.len() - 1);
        let mut response = Response::ok(object.slice(first..=last));
        response.status = 206;
        Some(response.with("content-range", &format!("bytes {first}-{last}/{}", object.len())))
    }

    fn put(&self, request: &Request, content: Bytes) -> Result<(), Response> {
        let mut objects = self.objects();
        if request.is_conditional() && objects.contains_key(&request.key) {
            return Err(precondition_failed());
        }
        objects.insert(request.key.clone(), content);
        Ok(())
    }

    fn upload_part(&self, request: &Request) -> Option<Response> {
        let mut uploads = self.uploads();
        let Some(parts) = uploads.get_mut(&request.key) else { return Some(no_such_upload()) };
        parts.insert(request.query.get("partNumber")?.parse().ok()?, request.body.clone());
        // S3 echoes the checksum of a part, and the client repeats it when it completes the upload.
        let checksums = request.headers.iter().filter(|(name, _)| name.starts_with("x-amz-checksum-"));
        Some(checksums.fold(Response::ok(""), |response, (name, value)| response.with(name, value)))
    }

    fn complete_upload(&self, request: &Request) -> Response {
        // S3 checks the condition first, so the retry of a completed upload gets 412 and not 404.
        if request.is_conditional() && self.objects().contains_key(&request.key) {
            return precondition_failed();
        }
        let Some(parts) = self.uploads().remove(&request.key) else { return no_such_upload() };
        // The copy can be large, so no lock is held meanwhile.
        let content = parts.into_values().collect::<Vec<_>>().concat();
        match self.put(request, content.into()) {
            Ok(()) => Response::ok("<Result><ETag>\"1\"</ETag></Result>"),
            Err(refusal) => refusal,
        }
    }

    fn list(&self, request: &Request) -> Response {
        let parameter = |name| request.query.get(name).map_or("", String::as_str);
        let prefix = parameter("prefix");
        let after = parameter("start-after").max(parameter("continuation-token"));
        let first = if after < prefix { Included(prefix) } else { Excluded(after) };
        let row = |(key, content): (&String, &Bytes)| {
            let time = "<LastModified>2026-01-01T00:00:00Z</LastModified>";
            format!("<Contents><Key>{key}</Key><Size>{}</Size>{time}</Contents>", content.len())
        };
        let objects = self.objects();
        let later = objects.range::<str, _>((first, Unbounded));
        let mut matching = later.take_while(|(key, _)| key.starts_with(prefix));
        let page: Vec<_> = matching.by_ref().take(KEYS_PER_PAGE).collect();
        let continuation = page.last().filter(|_| page.len() == KEYS_PER_PAGE && matching.next().is_some());
        let token =
            continuation.map(|(key, _)| format!("<NextContinuationToken>{key}</NextContinuationToken>"));
        let rows: String = page.into_iter().map(row).chain(token).collect();
        Response::ok(format!("<ListBucketResult>{rows}</ListBucketResult>"))
    }

    fn delete_all(&self, request: &Request) -> Option<Response> {
        let document = std::str::from_utf8(&request.body).ok()?;
        let mut objects = self.objects();
        let mut rows = String::new();
        for key in document.split("<Key>").skip(1).filter_map(|rest| rest.split('<').next()) {
            objects.remove(key);
            rows += &format!("<Deleted><Key>{key}</Key></Deleted>");
        }
        Some(Response::ok(format!("<DeleteResult>{rows}</DeleteResult>")))
    }
}

fn precondition_failed() -> Response {
    Response::error(412, "PreconditionFailed")
}

fn no_such_upload() -> Response {
    Response::error(404, "NoSuchUpload")
}
