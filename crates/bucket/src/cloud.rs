//! A bucket of S3, Google Cloud Storage or Azure Blob Storage, through the library object_store, whose own retries are
//! off (C-05).

mod admission;
mod amazon;
mod azure;
mod checksums;
mod credentials;
mod errors;
mod executor;
mod google;
mod observer;
mod settings;
#[cfg(test)]
mod tests;
mod upload;

use crate::bucket::{Bucket, Creation, Object, Page, Properties, Undeleted, Upload};
use crate::hedging::{Hedging, Request};
use crate::service::Service;
use admission::{Admission, Priority};
use bytes::Bytes;
use errors::ErrorText;
use executor::{Executor, Store, with_timeout};
use futures_util::{FutureExt, StreamExt};
use object_store::client::ReqwestConnector;
use object_store::list::PaginatedListOptions;
use object_store::path::Path;
use object_store::{Error, GetOptions, GetResult, PutMode};
use settings::{Location, Network, Settings};
use std::collections::BTreeSet;
use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Runtime;
use upload::CloudUpload;

/// Up to this body size, a request's duration is dominated by latency rather than bandwidth.
const SMALL_BODY_BYTES: u64 = 1 << 20;
/// Reads are frequent and large writes use bandwidth, so both are hedged later than writes of small slots.
const MIN_COSTLY_HEDGE_DELAY: Duration = Duration::from_millis(500);

/// Opens `s3://BUCKET/PREFIX`, `gs://BUCKET/PREFIX` or `az://CONTAINER/PREFIX`, without sending a request.
///
/// Credentials come from the `AWS_…`, `GOOGLE_…` or `AZURE_…` variables, or else from the identity of the machine.
/// `endpoint` overrides the one that those variables name. `max_connections` must be at least 4.
///
/// # Errors
/// An address or an environment variable is malformed, or threads cannot be spawned.
pub fn open(url: &str, endpoint: Option<&str>, max_connections: usize) -> io::Result<Arc<dyn Bucket>> {
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    // The program may have chosen a provider already.
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let network = Network(Arc::new(ReqwestConnector::default()));
    Ok(Arc::new(CloudBucket::new(
        url,
        &Settings { endpoint, variables: settings::variables(), network, threads, max_connections },
    )?))
}

struct CloudBucket {
    url: String,
    prefix: Path,
    executor: Executor,
    small_writes: Arc<Hedging>,
    large_writes: Arc<Hedging>,
    reads: Arc<Hedging>,
    runtime: Option<Runtime>,
}

impl CloudBucket {
    fn new(url: &str, settings: &Settings<'_>) -> io::Result<CloudBucket> {
        let Location { service, bucket, prefix } = Location::parse(url)?;
        let connection = match service {
            Service::S3 | Service::S3Express => amazon::connect(bucket, settings)?,
            Service::Google => google::connect(bucket, settings)?,
            Service::Azure => azure::connect(bucket, settings)?,
        };
        let runtime = executor::start_runtime(settings.threads)?;
        let executor = Executor {
            connection,
            admission: Admission::new(settings.max_connections),
            handle: runtime.handle().clone(),
        };
        Ok(CloudBucket {
            url: url.to_owned(),
            prefix,
            executor,
            small_writes: Arc::default(),
            large_writes: Arc::new(Hedging::after(MIN_COSTLY_HEDGE_DELAY)),
            reads: Arc::new(Hedging::after(MIN_COSTLY_HEDGE_DELAY)),
            runtime: Some(runtime),
        })
    }

    fn path(&self, key: &str) -> Path {
        self.prefix.parts().chain(Path::from(key).parts()).collect()
    }
}

impl Bucket for CloudBucket {
    fn url(&self) -> &str {
        &self.url
    }

    fn create(&self, key: &str, bytes: &Bytes) -> io::Result<Creation> {
        let path = self.path(key);
        let bytes = bytes.clone();
        self.executor.send(Priority::Urgent, bytes.len(), |store| async move {
            conflict_as_exists(create(store, path, bytes).await)
        })
    }

    fn create_hedged(&self, key: &str, bytes: &Bytes) -> io::Result<Creation> {
        let path = self.path(key);
        let bytes = bytes.clone();
        let is_small = bytes.len() as u64 <= SMALL_BODY_BYTES;
        let hedging = Arc::clone(if is_small { &self.small_writes } else { &self.large_writes });
        let admission = self.executor.admission.clone();
        self.executor.send(Priority::Urgent, bytes.len(), |store| async move {
            let attempt = || create(Arc::clone(&store), path.clone(), bytes.clone());
            conflict_as_exists(hedging.run(admission.hedged(Priority::Urgent, attempt)).await)
        })
    }

    fn upload(&self, key: &str) -> io::Result<Box<dyn Upload>> {
        Ok(Box::new(CloudUpload::begin(self.executor.clone(), self.path(key))?))
    }

    fn get(&self, key: &str, range: Option<Range<u64>>) -> io::Result<Option<Bytes>> {
        let path = self.path(key);
        let hedging = Arc::clone(&self.reads);
        let admission = self.executor.admission.clone();
        // A node that follows the log reads whole objects.
        let priority = if range.is_some() { Priority::Bulk } else { Priority::Urgent };
        self.executor.send(priority, 0, |store| async move {
            let attempt = || begin_read(Arc::clone(&store), path.clone(), range.clone());
            match hedging.run(admission.hedged(priority, attempt)).await? {
                BegunRead::Finished(bytes) => Ok(bytes),
                BegunRead::Large(found) => read_body(*found).await.map(Some),
            }
        })
    }

    fn size(&self, key: &str) -> io::Result<Option<u64>> {
        let path = self.path(key);
        // Unlike HEAD, a GET that fails has a body with the reason.
        let first_byte = GetOptions::new().with_range(Some(0..1));
        self.executor.run(|store| async move {
            match with_timeout(0, store.get_opts(&path, first_byte)).await {
                Ok(found) => {
                    let size = found.meta.size;
                    // The connection is reused only if the body was read.
                    with_timeout(0, found.bytes()).await.map(|_| Some(size))
                }
                Err(Error::NotFound { .. }) => Ok(None),
                Err(error) => Err(error),
            }
        })
    }

    fn list_page(&self, folder: &str, after: &str, token: Option<&str>) -> io::Result<Page> {
        let folder = format!("{}/", self.path(folder));
        // A directory bucket rejects `start-after`.
        let has_offset = !after.is_empty() && self.executor.connection.observer.service != Service::S3Express;
        let options = PaginatedListOptions {
            offset: has_offset.then(|| self.path(after).to_string()),
            page_token: token.map(str::to_owned),
            ..PaginatedListOptions::default()
        };
        let page = self.executor.run(|store| async move {
            with_timeout(4 << 20, store.list_paginated(Some(&folder), options)).await
        })?;
        let prefix = format!("{}/", self.prefix);
        let objects = page.result.objects.iter().map(|object| {
            let key = object.location.as_ref();
            Object { key: key.strip_prefix(&prefix).unwrap_or(key).to_owned(), size: object.size }
        });
        let objects = objects.filter(|object| object.key.as_str() > after).collect();
        Ok(Page { objects, next: page.page_token.filter(|token| !token.is_empty()) })
    }

    fn delete_each(&self, keys: &[String]) -> io::Result<Option<Undeleted>> {
        let paths: Vec<_> = keys.iter().map(|key| Ok(self.path(key))).collect();
        let (gone, failure) = self.executor.run(|store| async move {
            let mut deletions = store.delete_stream(futures_util::stream::iter(paths).boxed());
            let mut gone = BTreeSet::new();
            let mut failure = None;
            while let Some(outcome) = with_timeout(16 << 20, deletions.next().map(Ok)).await? {
                match outcome {
                    Ok(path) => _ = gone.insert(path.to_string()),
                    Err(error) => match &error {
                        // Google and Azure report each key that has no object.
                        Error::NotFound { path, .. } if !ErrorText::of(&error).lacks_bucket() => {
                            gone.insert(path.clone());
                        }
                        _ => match ErrorText::of(&error).missing_key() {
                            Some(path) => _ = gone.insert(path.to_owned()),
                            None => failure = failure.or(Some(error)),
                        },
                    },
                }
            }
            Ok((gone, failure))
        })?;
        let Some(error) = failure else { return Ok(None) };
        let error = errors::explain(self.executor.connection.observer.service, &error);
        let keys = Vec::from_iter(keys.iter().filter(|key| !gone.contains(self.path(key).as_ref())).cloned());
        if keys.is_empty() { Err(error) } else { Ok(Some(Undeleted { keys, error })) }
    }

    fn properties(&self) -> Properties {
        self.executor.connection.observer.current_properties()
    }
}

/// The result of the hedged part of a read. Downloading a large body is not hedged, because its duration says little
/// about whether the response was lost.
enum BegunRead {
    Finished(Option<Bytes>),
    Large(Box<GetResult>),
}

fn begin_read(store: Arc<dyn Store>, path: Path, range: Option<Range<u64>>) -> Request<BegunRead, Error> {
    Box::pin(async move {
        match with_timeout(0, store.get_opts(&path, GetOptions::new().with_range(range))).await {
            Ok(found) if found.range.end - found.range.start > SMALL_BODY_BYTES => {
                Ok(BegunRead::Large(Box::new(found)))
            }
            Ok(found) => Ok(BegunRead::Finished(Some(read_body(found).await?))),
            Err(Error::NotFound { .. }) => Ok(BegunRead::Finished(None)),
            Err(error) => Err(error),
        }
    })
}

async fn read_body(found: GetResult) -> Result<Bytes, Error> {
    with_timeout(found.range.end - found.range.start, found.bytes()).await
}

/// Returns a conflict as an error: it may be caused by another attempt of the same hedged request, and that attempt
/// must keep running.
fn create(store: Arc<dyn Store>, path: Path, bytes: Bytes) -> Request<Creation, Error> {
    Box::pin(async move {
        match with_timeout(bytes.len() as u64, store.put_opts(&path, bytes.into(), PutMode::Create.into()))
            .await
        {
            Ok(_) => Ok(Creation::Created),
            Err(error @ Error::AlreadyExists { .. }) if proves_object(&error) => Ok(Creation::Exists),
            Err(error) => Err(error),
        }
    })
}

/// Azure reports an existing object with HTTP 409, which otherwise means a conflict with a request in flight.
fn proves_object(error: &Error) -> bool {
    let text = ErrorText::of(error);
    matches!(text.status(), Some(304 | 412)) || text.code() == Some("BlobAlreadyExists")
}

fn conflict_as_exists(result: Result<Creation, Error>) -> Result<Creation, Error> {
    match result {
        Err(Error::AlreadyExists { .. }) => Ok(Creation::Exists),
        result => result,
    }
}

impl std::fmt::Debug for CloudBucket {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.url)
    }
}

impl Drop for CloudBucket {
    fn drop(&mut self) {
        // The last owner may be a task of another runtime, which must not block.
        self.runtime.take().into_iter().for_each(Runtime::shutdown_background);
    }
}
