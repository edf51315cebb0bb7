//! The utilisation of the lock of the state machine, and of each thread of which a broker has only one.

use super::process::cpu_seconds;
use super::{Labels, MetricsEncoder};
use ottla_broker::Metrics;
use std::collections::BTreeMap;
use std::{fmt, fs};

/// The name of each permanent thread as `/proc` shows it, and its label.
const THREADS: [(&str, &str); 5] = [
    ("(ottla-wal)", "log_writer"),
    ("(ottla-fill)", "log_maintenance"),
    ("(ottla-bucket)", "bucket_maintenance"),
    ("(ottla-follow)", "follower"),
    ("(ottla-shard)", "timers"),
];

pub(super) fn write(metrics: &Metrics, encoder: &mut MetricsEncoder<'_>) -> fmt::Result {
    let seconds = |nanos: u64| nanos as f64 / 1e9;
    let times = &metrics.serial;
    encoder.counters(
        "ottla_lock_held_seconds",
        "Time the state machine lock was held; its rate is the lock's utilisation",
        [(Labels::new(), seconds(times.lock_held_nanos.get()))],
    )?;
    let mut parts = permanent_threads();
    parts.insert("lock", seconds(times.lock_cpu_nanos.get()));
    parts.insert("rewriting", seconds(times.rewriting_cpu_nanos.get()));
    parts.insert("snapshots", seconds(times.snapshots_cpu_nanos.get()));
    encoder.counters(
        "ottla_serial_cpu_seconds",
        "CPU time spent on work that only one thread can do at a time",
        parts.into_iter().map(|(part, seconds)| (vec![("part", part.into())], seconds)),
    )
}

/// CPU seconds by label, of the whole process. Empty on other systems than Linux.
fn permanent_threads() -> BTreeMap<&'static str, f64> {
    let mut parts = BTreeMap::new();
    for thread in fs::read_dir("/proc/self/task").into_iter().flatten().flatten() {
        // A thread may have ended meanwhile.
        let stat = fs::read_to_string(thread.path().join("stat")).unwrap_or_default();
        if let Some((_, part)) = THREADS.iter().find(|(name, _)| stat.contains(name)) {
            *parts.entry(*part).or_default() += cpu_seconds(&stat).unwrap_or(0.0);
        }
    }
    parts
}
