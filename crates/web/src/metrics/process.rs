//! Prometheus' standard series of a process. Those that come from `/proc` are absent on other systems than Linux.

use super::{Labels, MetricsEncoder};
use rustix::process::{Resource, getrlimit};
use std::{fmt, fs};

/// `USER_HZ`, the unit of times in `/proc`.
const TICKS_PER_SECOND: f64 = 100.0;

pub(super) fn write(encoder: &mut MetricsEncoder<'_>) -> fmt::Result {
    let read = |path| fs::read_to_string(path).unwrap_or_default();
    let cpu = cpu_seconds(&read("/proc/self/stat")).map(|seconds| (Labels::new(), seconds));
    encoder.counters("process_cpu_seconds", "User and system CPU time", cpu)?;
    let status = read("/proc/self/status");
    let field = |name: &str| -> Option<u64> {
        status.lines().find_map(|line| line.strip_prefix(name))?.split_whitespace().next()?.parse().ok()
    };
    let open_files = fs::read_dir("/proc/self/fd").ok().map(|entries| entries.count() as u64);
    let gauges = [
        ("process_resident_memory_bytes", "Resident memory", field("VmRSS:").map(|kib| kib << 10)),
        ("process_virtual_memory_bytes", "Virtual memory", field("VmSize:").map(|kib| kib << 10)),
        ("process_threads", "Threads", field("Threads:")),
        ("process_open_fds", "Open file descriptors", open_files),
        ("process_max_fds", "Maximum number of open file descriptors", getrlimit(Resource::Nofile).current),
    ];
    gauges.into_iter().try_for_each(|(name, help, value)| {
        encoder.gauges(name, help, value.map(|value| (Labels::new(), value)))
    })
}

pub(super) fn cpu_seconds(stat: &str) -> Option<f64> {
    // Field 2 is the name in parentheses, which may hold any character. Fields 14 and 15 are the times.
    let times = stat.rsplit_once(')')?.1.split_whitespace().skip(11).take(2);
    times.map(|ticks| Some(ticks.parse::<f64>().ok()? / TICKS_PER_SECOND)).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_time_is_found_after_any_name() {
        assert_eq!(cpu_seconds("7 (a) b) S 1 7 7 0 -1 4194304 90 0 0 0 250 50 9 9 20"), Some(3.0));
        assert_eq!(cpu_seconds(""), None);
    }
}
