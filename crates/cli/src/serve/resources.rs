//! The memory and the file descriptors of `ottla serve`.

use ottla_core::config::MEMORY_LIMIT;
use ottla_node::Config;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Raises the soft limit of open files to the hard limit, as the JVM does. Shells and containers set it to 1024.
pub(crate) fn raise_open_files() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    if current != maximum
        && let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum })
    {
        tracing::warn!(%error, current, "cannot raise the open file limit");
    }
}

/// Logs the memory limit, and each size that was given and is not in force.
pub(crate) fn log_memory(config: &Config) {
    // The start reports settings that are not valid.
    let Ok(settings) = config.settings() else { return };
    let memory = &settings.memory;
    let is_given = settings.given(MEMORY_LIMIT).is_some_and(|value| !value.trim().starts_with('-'));
    tracing::info!(
        limit_bytes = memory.limit,
        for_stored_state_bytes = memory.state,
        network_threads = settings.threads().network,
        io_threads = settings.threads().io,
        limit_from = if is_given { MEMORY_LIMIT } else { ottla_node::system_memory().source },
        "memory"
    );
    for (key, value) in &memory.corrected {
        tracing::warn!(
            key,
            given = settings.given(key),
            in_force = value,
            "this size was adjusted to fit ottla.memory.limit.bytes and socket.request.max.bytes"
        );
    }
}

/// The quickest build is many times slower than a release, which a user must not mistake for the speed of Ottla.
pub(crate) fn log_unoptimized_build() {
    if cfg!(unoptimized) {
        tracing::info!(
            "this build is not optimized and is only meant for trying Ottla; for production or benchmarks, run \
             `cargo install --locked --path crates/ottla`"
        );
    }
}
