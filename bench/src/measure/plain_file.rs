//! A file on the disk of the brokers, which shows what that disk does without a broker.

use crate::system;
use ottla_harness::process;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::path::Path;
use std::time::Instant;

fn with_path<T>(operation: impl FnOnce(&Path) -> io::Result<T>) -> Result<T, String> {
    let path = process::root().join("target/bench/plain-file");
    operation(&path).map_err(|e| format!("{}: {e}", path.display()))
}

/// Writes and syncs the whole mebibytes of `bytes`.
pub(super) fn write(bytes: u64) -> Result<(), String> {
    let piece = vec![7; 1 << 20];
    with_path(|path| {
        let mut file = File::create(path)?;
        (0..bytes >> 20).try_for_each(|_| file.write_all(&piece))?;
        file.sync_all()
    })
}

/// Reads it from the disk through the page cache. Returns its bytes.
pub(super) fn read() -> Result<usize, String> {
    with_path(|path| {
        let mut file = File::open(path)?;
        system::forget_pages(&file)?;
        let mut piece = vec![0; 1 << 20];
        let mut sum = 0;
        while let count @ 1.. = file.read(&mut piece)? {
            sum += count;
        }
        Ok(sum)
    })
}

/// Reads it with direct I/O. Returns MB/s.
pub(super) fn scan() -> Result<f64, String> {
    with_path(|path| {
        let megabytes = path.metadata()?.len() as f64 / 1e6;
        let begun = Instant::now();
        system::read_direct(path)?;
        Ok(megabytes / begun.elapsed().as_secs_f64())
    })
}

pub(super) fn remove() -> Result<(), String> {
    with_path(|path| fs::remove_file(path))
}
