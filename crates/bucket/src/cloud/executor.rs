//! Runs requests on the bucket's own threads, so that any thread may wait for them, and limits their time.

use super::admission::{Admission, Priority};
use super::errors::explain;
use super::observer::Observer;
use object_store::list::PaginatedListStore;
use object_store::multipart::MultipartStore;
use object_store::{Error, ObjectStore};
use std::io;
use std::sync::{Arc, mpsc};
use std::time::Duration;
use tokio::runtime::{Handle, Runtime};

/// The base timeout of a request. It grows by one second per [`MIN_BYTES_PER_SECOND`] bytes of body.
const TIMEOUT: Duration = Duration::from_secs(5);
const MIN_BYTES_PER_SECOND: u64 = 512 << 10;
/// The write of a slot must not wait for the checksum of another slot.
const MIN_THREADS: usize = 2;
const MAX_THREADS: usize = 16;
/// The checksum of a larger body takes long enough to delay other requests.
const LARGE_BODY_BYTES: usize = 1 << 20;

pub(super) trait Store: ObjectStore + MultipartStore + PaginatedListStore {}

impl<T: ObjectStore + MultipartStore + PaginatedListStore> Store for T {}

/// The client of a store, and the observer of its HTTP requests.
#[derive(Clone)]
pub(super) struct Connection {
    pub(super) store: Arc<dyn Store>,
    pub(super) observer: Observer,
}

pub(super) fn start_runtime(threads: usize) -> io::Result<Runtime> {
    tokio::runtime::Builder::new_multi_thread()
        .worker_threads(threads.clamp(MIN_THREADS, MAX_THREADS))
        .thread_name("ottla-s3")
        .enable_all()
        .build()
}

#[derive(Clone)]
pub(super) struct Executor {
    pub(super) connection: Connection,
    pub(super) admission: Admission,
    pub(super) handle: Handle,
}

impl Executor {
    pub(super) fn run<T: Send + 'static, F>(&self, request: impl FnOnce(Arc<dyn Store>) -> F) -> io::Result<T>
    where
        F: Future<Output = Result<T, Error>> + Send + 'static,
    {
        self.send(Priority::Urgent, 0, request)
    }

    /// Runs a request once it is admitted. Computing a checksum never yields, so a large body gets a thread of its own:
    /// otherwise a few uploads of runs would occupy all workers, and the writes of the log would wait.
    pub(super) fn send<T: Send + 'static, F>(
        &self,
        priority: Priority,
        body_bytes: usize,
        request: impl FnOnce(Arc<dyn Store>) -> F,
    ) -> io::Result<T>
    where
        F: Future<Output = Result<T, Error>> + Send + 'static,
    {
        let (sender, receiver) = mpsc::sync_channel(1);
        let request = request(Arc::clone(&self.connection.store));
        let entry = self.admission.clone().enter(priority);
        let task = async move {
            let _place = entry.await;
            drop(sender.send(request.await));
        };
        if body_bytes > LARGE_BODY_BYTES {
            self.handle.spawn_blocking(|| Handle::current().block_on(task));
        } else {
            self.handle.spawn(task);
        }
        let result = receiver.recv().map_err(|_| io::Error::other("the request was cancelled"))?;
        result.map_err(|error| explain(self.connection.observer.service, &error))
    }
}

pub(super) async fn with_timeout<T>(
    body_bytes: u64,
    request: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    let limit = TIMEOUT + Duration::from_secs(body_bytes / MIN_BYTES_PER_SECOND);
    let timed_out =
        |_| Error::Generic { store: "HTTP", source: format!("no response within {limit:?}").into() };
    tokio::time::timeout(limit, request).await.map_err(timed_out)?
}
