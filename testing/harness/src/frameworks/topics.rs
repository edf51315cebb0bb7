//! Creates and reads the topics of the check, and reads how far a group has come.

use super::LIMIT;
use super::connection::Connection;
use crate::launch::ottla;
use crate::process;
use ottla_wire::messages::OffsetFetchRequest;
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

pub(super) const INPUT: &str = "input";
/// One for each listener of Spring's mode `cached`.
pub(super) const PARTITIONS: usize = 12;
const OUTPUT_PARTITIONS: usize = 2;
const RETRY_PAUSE: Duration = Duration::from_secs(1);

pub(super) fn create(bootstrap: &str, outputs: &[String]) -> Result<(), String> {
    for (names, partitions) in [(&[INPUT.to_owned()][..], PARTITIONS), (outputs, OUTPUT_PARTITIONS)] {
        let mut command = Command::new(ottla::binary());
        command.args(["topic", "create", &format!("--partitions={partitions}"), "-b", bootstrap]).args(names);
        process::output(&mut command, LIMIT)?;
    }
    Ok(())
}

/// Kafka Streams would create it by itself, but cannot do so again while it runs.
pub(super) fn create_changelog(bootstrap: &str) -> Result<(), String> {
    let mut command = Command::new(ottla::binary());
    command.args(["topic", "create", "streams-counts-changelog", &format!("--partitions={PARTITIONS}")]);
    command.args(["--config", "cleanup.policy=compact", "-b", bootstrap]);
    process::output(&mut command, LIMIT).map(drop)
}

/// The values that a read_committed consumer sees. A node that changes its role ends the consumer, which then starts
/// over.
pub(super) fn read(bootstrap: &str, topic: &str) -> Result<Vec<String>, String> {
    let mut command = Command::new(ottla::binary());
    command.args(["consume", topic, "--exit-at-end", r"--format=%s\n", "-i", "read_committed"]);
    command.args(["-b", bootstrap]);
    let begun = Instant::now();
    loop {
        match process::output(&mut command, LIMIT) {
            Ok(text) => return Ok(text.lines().map(str::to_owned).collect()),
            Err(why) if begun.elapsed() > LIMIT => return Err(why),
            Err(_) => sleep(RETRY_PAUSE),
        }
    }
}

/// The number of input records that lie before the group's committed offsets.
pub(super) fn committed(connection: &mut Connection, group: &str) -> Result<i64, String> {
    let request = OffsetFetchRequest { group_id: group.into(), topics: None, ..Default::default() };
    let response = connection.call(&request, 5, |response| response.error_code == 0)?;
    let rows = response.topics.iter().flat_map(|topic| &topic.partitions);
    Ok(rows.map(|row| row.committed_offset.max(0)).sum())
}
