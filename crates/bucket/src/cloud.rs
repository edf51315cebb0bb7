//! A bucket of S3 or a compatible store, through the library object_store, whose own retries are off (C-05).

mod credentials;
mod errors;
mod observer;
mod amazon;

use crate::bucket::{Bucket, Creation, Object, Properties, Upload};
use crate::hedging::{Hedging, Request};
use bytes::Bytes;
use credentials::{BackgroundRenewal, Source};
use errors::explain;
use futures_util::{StreamExt, TryStreamExt};
use object_store::aws::AmazonS3;
use object_store::multipart::{MultipartStore, PartId};
use object_store::path::Path;
use object_store::{Error, GetOptions, ObjectStore, PutMode};
use observer::Observer;
use ottla_sync::Mutex;
use amazon::invalid;
use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, mpsc};
use std::time::Duration;
use tokio::runtime::{Handle, Runtime};

/// A request may take this long, and a second more for each [`MIN_BYTES_PER_SECOND`] of its body.
const TIMEOUT: Duration = Duration::from_secs(5);
const MIN_BYTES_PER_SECOND: u64 = 512 << 10;

/// The objects below `s3://BUCKET/PREFIX`.
pub struct S3Bucket {
    url: String,
    prefix: Path,
    executor: Executor,
    observer: Observer,
    hedging: Arc<Hedging>,
    runtime: Option<Runtime>,
}

impl S3Bucket {
    /// Sends no request. Region and credentials come from the `AWS_…` variables, web identity, the container or the
    /// instance. `endpoint` overrides `AWS_ENDPOINT_URL_S3` and `AWS_ENDPOINT_URL`.
    ///
    /// # Errors
    /// An address has the wrong form, or the system refuses threads.
    pub fn new(url: &str, endpoint: Option<&str>) -> io::Result<S3Bucket> {
        let (name, prefix) =
            parse_url(url).ok_or_else(|| invalid(url, "s3://BUCKET or s3://BUCKET/PREFIX"))?;
        // The program may have chosen a provider already.
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let observer = Observer::default();
        let store = connect(name, endpoint, &observer)?;
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(2)
            .thread_name("ottla-s3")
            .enable_all()
            .build()?;
        let executor = Executor { store, handle: runtime.handle().clone() };
        Ok(S3Bucket {
            url: url.to_owned(),
            prefix,
            executor,
            observer,
            hedging: Arc::default(),
            runtime: Some(runtime),
        })
    }

    fn path(&self, key: &str) -> Path {
        self.prefix.parts().chain(Path::from(key).parts()).collect()
    }
}

fn parse_url(url: &str) -> Option<(&str, Path)> {
    let rest = url.strip_prefix("s3://")?;
    let (name, prefix) = rest.split_once('/').unwrap_or((rest, ""));
    let is_name = name.len() >= 3 && name.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c));
    is_name.then_some((name, Path::parse(prefix).ok()?))
}

fn connect(bucket: &str, endpoint: Option<&str>, observer: &Observer) -> io::Result<AmazonS3> {
    let variables = amazon::variables();
    let builder = amazon::builder(bucket, endpoint, &variables)?;
    let source = Source::of(&variables);
    source.log(&variables);
    let builder = match source {
        Source::Keys => builder,
        _ => {
            let tokens = Arc::clone(builder.clone().build().map_err(explain)?.credentials());
            builder.with_credentials(Arc::new(BackgroundRenewal::new(tokens)))
        }
    };
    builder.with_http_connector(observer.clone()).build().map_err(explain)
}

impl Bucket for S3Bucket {
    fn url(&self) -> &str {
        &self.url
    }

    fn create(&self, key: &str, bytes: &Bytes) -> io::Result<Creation> {
        let (path, bytes) = (self.path(key), bytes.clone());
        self.executor.run(|store| async move { conflict_as_exists(create(store, path, bytes).await) })
    }

    fn create_hedged(&self, key: &str, bytes: &Bytes) -> io::Result<Creation> {
        let (path, bytes, hedging) = (self.path(key), bytes.clone(), Arc::clone(&self.hedging));
        self.executor.run(|store| async move {
            conflict_as_exists(hedging.run(|| create(store.clone(), path.clone(), bytes.clone())).await)
        })
    }

    fn upload(&self, key: &str) -> io::Result<Box<dyn Upload>> {
        let path = self.path(key);
        let target = self.executor.run(|store| async move {
            let id = with_timeout(0, store.create_multipart(&path)).await?;
            Ok((path, id))
        })?;
        Ok(Box::new(S3Upload {
            executor: self.executor.clone(),
            target,
            parts: Mutex::default(),
            has_ended: false.into(),
        }))
    }

    fn get(&self, key: &str, range: Option<Range<u64>>) -> io::Result<Option<Bytes>> {
        let (path, options) = (self.path(key), GetOptions::new().with_range(range));
        self.executor.run(|store| async move {
            match with_timeout(0, store.get_opts(&path, options)).await {
                Ok(found) => with_timeout(found.range.end - found.range.start, found.bytes()).await.map(Some),
                Err(Error::NotFound { .. }) => Ok(None),
                Err(error) => Err(error),
            }
        })
    }

    fn list(&self, folder: &str, after: &str) -> io::Result<Vec<Object>> {
        let (store, folder) = (&self.executor.store, self.path(folder));
        let mut listing = match after {
            "" => store.list(Some(&folder)),
            after => store.list_with_offset(Some(&folder), &self.path(after)),
        };
        let prefix = format!("{}/", self.prefix);
        self.executor.run(|_| async move {
            let mut objects = Vec::new();
            while let Some(object) = with_timeout(4 << 20, listing.try_next()).await? {
                let key = object.location.as_ref();
                objects.push(Object {
                    key: key.strip_prefix(&prefix).unwrap_or(key).to_owned(),
                    size: object.size,
                });
            }
            Ok(objects)
        })
    }

    fn delete(&self, keys: &[String]) -> io::Result<()> {
        let paths: Vec<_> = keys.iter().map(|key| Ok(self.path(key))).collect();
        let deletions = self.executor.store.delete_stream(futures_util::stream::iter(paths).boxed());
        self.executor.run(|_| with_timeout(16 << 20, deletions.map_ok(drop).try_collect()))
    }

    fn properties(&self) -> Properties {
        self.observer.properties().clone()
    }
}

/// HTTP 409 is an error here. The conflict may be with another attempt of a hedged request, which must continue.
fn create(store: AmazonS3, path: Path, bytes: Bytes) -> Request<Creation, Error> {
    Box::pin(async move {
        match with_timeout(bytes.len() as u64, store.put_opts(&path, bytes.into(), PutMode::Create.into()))
            .await
        {
            Ok(_) => Ok(Creation::Created),
            // object_store wraps its own error for HTTP 304 and 412.
            Err(Error::AlreadyExists { source, .. }) if source.is::<Error>() => Ok(Creation::Exists),
            Err(error) => Err(error),
        }
    })
}

fn conflict_as_exists(result: Result<Creation, Error>) -> Result<Creation, Error> {
    match result {
        Err(Error::AlreadyExists { .. }) => Ok(Creation::Exists),
        result => result,
    }
}

impl std::fmt::Debug for S3Bucket {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.url)
    }
}

impl Drop for S3Bucket {
    fn drop(&mut self) {
        // The last owner may be a task of another runtime, which must not block.
        self.runtime.take().into_iter().for_each(Runtime::shutdown_background);
    }
}

struct S3Upload {
    executor: Executor,
    /// The key and the id of the upload.
    target: (Path, String),
    parts: Mutex<BTreeMap<usize, PartId>>,
    /// It was completed or aborted.
    has_ended: AtomicBool,
}

impl Upload for S3Upload {
    fn put_part(&self, number: usize, bytes: &Bytes) -> io::Result<()> {
        let ((path, id), bytes) = (self.target.clone(), bytes.clone());
        let part = self.executor.run(|store| async move {
            with_timeout(bytes.len() as u64, store.put_part(&path, &id, number, bytes.into())).await
        })?;
        self.parts.lock().insert(number, part);
        Ok(())
    }

    fn complete(&self) -> io::Result<()> {
        let (path, id) = self.target.clone();
        let parts: Vec<_> = self.parts.lock().values().cloned().collect();
        // Some stores copy the parts now.
        let size = parts.len() as u64 * (2 << 20);
        self.executor.run(|store| async move {
            match with_timeout(size, store.complete_multipart(&path, &id, parts)).await {
                // An earlier attempt may have succeeded without a response. No other writer uses the key.
                Err(error @ (Error::Precondition { .. } | Error::NotFound { .. })) => {
                    let first_byte = GetOptions::new().with_range(Some(0..1));
                    with_timeout(0, store.get_opts(&path, first_byte)).await.map(drop).map_err(|_| error)
                }
                result => result.map(drop),
            }
        })?;
        self.has_ended.store(true, Relaxed);
        Ok(())
    }

    fn abort(&self) -> io::Result<()> {
        let (path, id) = self.target.clone();
        self.executor.run(|store| async move {
            match with_timeout(0, store.abort_multipart(&path, &id)).await {
                Err(Error::NotFound { .. }) => Ok(()),
                result => result,
            }
        })?;
        self.has_ended.store(true, Relaxed);
        Ok(())
    }
}

impl Drop for S3Upload {
    fn drop(&mut self) {
        if !*self.has_ended.get_mut() {
            // After a failure, as after a crash, the bucket's rule for incomplete uploads removes the parts.
            let _ = self.abort();
        }
    }
}

/// Runs requests on the bucket's own threads, so that any thread may wait for them.
#[derive(Clone)]
struct Executor {
    store: AmazonS3,
    handle: Handle,
}

impl Executor {
    fn run<T: Send + 'static, F>(&self, request: impl FnOnce(AmazonS3) -> F) -> io::Result<T>
    where
        F: Future<Output = Result<T, Error>> + Send + 'static,
    {
        let ((sender, result), request) = (mpsc::sync_channel(1), request(self.store.clone()));
        self.handle.spawn(async move { drop(sender.send(request.await)) });
        result.recv().map_err(|_| io::Error::other("the request was cancelled"))?.map_err(explain)
    }
}

async fn with_timeout<T>(
    body_bytes: u64,
    request: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    let limit = TIMEOUT + Duration::from_secs(body_bytes / MIN_BYTES_PER_SECOND);
    let timed_out =
        |_| Error::Generic { store: "S3", source: format!("no response within {limit:?}").into() };
    tokio::time::timeout(limit, request).await.map_err(timed_out)?
}
