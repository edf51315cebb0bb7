//! An S3 store that keeps its objects in memory and delays each request.
//!
//! A real store has cores of its own. On a small machine, one that computes checksums and writes files takes more CPU
//! than three nodes together.

use ottla_test_support::s3::{self, Objects, Response, Store};
use std::io;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, MutexGuard};
use std::thread::sleep;
use std::time::Duration;

/// How long the store takes.
#[derive(Clone, Copy, Default)]
pub struct Delays {
    /// Half of it passes before a request takes effect, and half after it.
    pub request: Duration,
    /// In addition, for each page of a listing.
    pub page: Duration,
}

impl From<Duration> for Delays {
    fn from(request: Duration) -> Delays {
        Delays { request, page: Duration::ZERO }
    }
}

#[derive(Default)]
struct Counts {
    puts: AtomicU32,
    uploaded_bytes: AtomicU64,
    downloaded_bytes: AtomicU64,
}

/// The objects are freed when this is dropped.
pub struct MemoryStore {
    pub(super) port: u16,
    counts: Arc<Counts>,
    store: Arc<Store>,
}

impl MemoryStore {
    pub(super) fn start(delays: Delays) -> io::Result<MemoryStore> {
        let store = Arc::<Store>::default();
        let served = Arc::downgrade(&store);
        let counts = Arc::<Counts>::default();
        let counted = Arc::clone(&counts);
        let address = s3::serve(move |request| {
            counted.uploaded_bytes.fetch_add(request.body.len() as u64, Relaxed);
            counted.puts.fetch_add((request.method == "PUT").into(), Relaxed);
            sleep(delays.request / 2);
            let response = match served.upgrade() {
                Some(store) => store.answer(&request),
                None => Response::error(404, "NoSuchBucket"),
            };
            let is_listing = request.operation() == "ListObjectsV2";
            sleep(delays.request / 2 + if is_listing { delays.page } else { Duration::ZERO });
            counted.downloaded_bytes.fetch_add(response.body.len() as u64, Relaxed);
            response
        })?;
        Ok(MemoryStore { port: address.port(), counts, store })
    }

    pub(crate) fn objects(&self) -> MutexGuard<'_, Objects> {
        self.store.objects()
    }

    /// The PUTs so far.
    pub fn puts(&self) -> u32 {
        self.counts.puts.load(Relaxed)
    }

    /// The bytes that were uploaded and downloaded since the last call.
    pub fn take_bytes(&self) -> [f64; 2] {
        [&self.counts.uploaded_bytes, &self.counts.downloaded_bytes]
            .map(|bytes| bytes.swap(0, Relaxed) as f64)
    }
}
