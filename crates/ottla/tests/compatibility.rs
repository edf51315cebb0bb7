//! The promises of docs/guide/compatibility.md, checked on the binary: what a released version has stored opens whole,
//! and none of its commands, flags, keys, routes, JSON fields and metrics is gone.
#![expect(
    clippy::unwrap_used,
    reason = "helpers of tests; clippy.toml lets tests unwrap, but not their helpers"
)]

pub(crate) mod files;
pub(crate) mod fixture;
mod folder_import;
mod interfaces;
pub(crate) mod program;
mod repair_end;
pub(crate) mod script;
pub(crate) mod session;
mod stored_data;
mod writer;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// Only a failing test waits this long.
const PATIENCE: Duration = Duration::from_secs(180);

pub(crate) fn here(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/compatibility").join(name)
}

pub(crate) fn wait_for(what: &str, mut holds: impl FnMut() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !holds() {
        assert!(Instant::now() < deadline, "waited in vain for {what}");
        std::thread::sleep(Duration::from_millis(50));
    }
}
