//! An S3 store that keeps its objects in memory and delays each request.
//!
//! A real store has cores of its own. On a small machine, one that computes checksums and writes files takes more CPU
//! than three nodes together.

use ottla_test_support::s3::{self, Response, Store};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::thread::sleep;
use std::time::Duration;

/// The objects are freed when this is dropped.
pub(super) struct MemoryStore {
    pub(super) port: u16,
    puts: Arc<AtomicU32>,
    _store: Arc<Store>,
}

impl MemoryStore {
    /// Half of the delay passes before a request takes effect, and half after it.
    pub(super) fn start(delay: Duration) -> io::Result<MemoryStore> {
        let store = Arc::<Store>::default();
        let served = Arc::downgrade(&store);
        let puts = Arc::<AtomicU32>::default();
        let counted = Arc::clone(&puts);
        let address = s3::serve(move |request| {
            counted.fetch_add((request.method == "PUT").into(), Relaxed);
            sleep(delay / 2);
            let response = match served.upgrade() {
                Some(store) => store.answer(&request),
                None => Response::error(404, "NoSuchBucket"),
            };
            sleep(delay / 2);
            response
        })?;
        Ok(MemoryStore { port: address.port(), puts, _store: store })
    }

    /// The PUTs so far.
    pub(super) fn puts(&self) -> u32 {
        self.puts.load(Relaxed)
    }
}
