//! Multipart uploads. On Azure the parts are blocks: no request begins or aborts an upload, and the store discards
//! uncommitted blocks after a week.

use super::admission::Priority;
use super::errors::ErrorText;
use super::executor::{Executor, with_timeout};
use crate::bucket::Upload;
use bytes::Bytes;
use object_store::multipart::PartId;
use object_store::path::Path;
use object_store::{Error, GetOptions};
use ottla_sync::Mutex;
use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

pub(super) struct CloudUpload {
    executor: Executor,
    /// The key and the id of the upload.
    target: (Path, String),
    parts: Mutex<BTreeMap<usize, PartId>>,
    /// It was completed or aborted.
    has_ended: AtomicBool,
}

impl CloudUpload {
    pub(super) fn begin(executor: Executor, path: Path) -> io::Result<CloudUpload> {
        let target = executor.run(|store| async move {
            let id = with_timeout(0, store.create_multipart(&path)).await?;
            Ok((path, id))
        })?;
        Ok(CloudUpload { executor, target, parts: Mutex::default(), has_ended: false.into() })
    }
}

/// Whether a store answers so to the completion of an upload that is complete.
fn may_be_complete(error: &Error) -> bool {
    let text = ErrorText::of(error);
    matches!(text.status(), Some(404 | 412)) || text.code() == Some("InvalidBlockList")
}

impl Upload for CloudUpload {
    fn put_part(&self, number: usize, bytes: &Bytes) -> io::Result<()> {
        let (path, id) = self.target.clone();
        let bytes = bytes.clone();
        let part = self.executor.send(Priority::Bulk, bytes.len(), |store| async move {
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
                Err(error) if may_be_complete(&error) => {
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

impl Drop for CloudUpload {
    fn drop(&mut self) {
        if !*self.has_ended.get_mut() {
            // After a failure, as after a crash, the bucket's rule for incomplete uploads removes the parts.
            let _ = self.abort();
        }
    }
}
