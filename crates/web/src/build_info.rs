//! The commit of the running program. Only the binary's own crate knows it, so the binary sets it when it starts.

use std::sync::OnceLock;

static COMMIT: OnceLock<&'static str> = OnceLock::new();

/// Sets the commit for the whole process. Only the first call has an effect.
pub fn set_commit(commit: &'static str) {
    COMMIT.get_or_init(|| commit);
}

/// The commit of the binary, or "unknown" for a broker that is embedded in another program.
pub fn commit() -> &'static str {
    COMMIT.get().copied().unwrap_or("unknown")
}
