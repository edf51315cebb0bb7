//! Picks the lines from a program's log that its author would search for after a failure.

use std::collections::BTreeSet;

const MARKERS: [&str; 5] = ["ERROR", "WARN", "Exception", "Error", "FATAL"];
/// Every client logs these while the nodes are down.
const CONNECTION_NOISE: [&str; 4] =
    ["NetworkClient", "Disconnected from node", "FAIL [rdkafka", "Kafka consumer error"];
const MAX_LINES: usize = 12;

/// The first errors and warnings, without stack frames. Lines that differ only in their numbers count as one.
pub(super) fn distinct(log: &str) -> Vec<&str> {
    let is_error = |line: &&str| {
        MARKERS.iter().any(|marker| line.contains(marker))
            && !CONNECTION_NOISE.iter().any(|noise| line.contains(noise))
            && !line.trim_start().starts_with("at ")
    };
    let mut seen = BTreeSet::new();
    let is_new = |line: &&str| seen.insert(line.replace(|character: char| character.is_ascii_digit(), ""));
    log.lines().filter(is_error).filter(is_new).take(MAX_LINES).collect()
}
