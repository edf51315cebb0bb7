//! Changes the wall clock of a running node with libfaketime. Its steady clock stays right.

use crate::files;
use crate::launch::Node;
use std::path::PathBuf;
use std::time::Duration;

/// Takes effect at the next start of the node.
pub(super) fn make_adjustable(node: &mut Node) -> Result<(), String> {
    set_ahead(node, Duration::ZERO)?;
    node.environment.extend([
        // The dynamic loader replaces `$LIB`.
        ("LD_PRELOAD", "/usr/$LIB/faketime/libfaketimeMT.so.1".to_owned()),
        ("FAKETIME_TIMESTAMP_FILE", offset_file(node).display().to_string()),
        ("FAKETIME_CACHE_DURATION", "1".to_owned()),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1".to_owned()),
    ]);
    Ok(())
}

/// Takes effect within two seconds.
pub(super) fn set_ahead(node: &Node, offset: Duration) -> Result<(), String> {
    files::write(&offset_file(node), format!("+{}\n", offset.as_secs()))
}

fn offset_file(node: &Node) -> PathBuf {
    node.log().with_file_name("clock-offset")
}
