//! A stock client that produces, consumes and runs an exactly-once pipeline, as e2e/network/README.md describes. It
//! reports the pauses of these activities, and whether their results are exact.

mod journal;

use crate::e2e::clients::{self, Client};
use crate::launch::ottla;
use crate::program::Running;
use crate::{files, process};
use journal::Journal;
use std::ops::Range;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

pub(crate) const ACTIVITIES: [&str; 3] = ["produce", "consume", "pipeline"];
const PARTITIONS: usize = 3;
/// The value of the record that each input partition has before the client starts.
const FIRST_VALUE: i64 = -1;
/// The longest time for a command, and for a client to start or to catch up.
const LIMIT: Duration = Duration::from_secs(180);

/// Installs and builds the clients with these names; all if there are none.
pub(crate) fn prepare_clients(names: &[String]) -> Result<Vec<Client>, String> {
    let clients = load_clients(names)?;
    clients.iter().try_for_each(Client::prepare)?;
    Ok(clients)
}

pub(crate) fn load_clients(names: &[String]) -> Result<Vec<Client>, String> {
    clients::load_from("e2e/network", names)
}

/// How much a client does.
#[derive(Clone, Copy)]
pub(crate) struct Load {
    pub(crate) workers: usize,
    pub(crate) record_bytes: usize,
    /// The pause between two records of a partition.
    pub(crate) pause: Duration,
}

/// The topics of one client, and its process once it is started.
pub(crate) struct Workload {
    pub(crate) name: String,
    bootstrap: String,
    journal: Journal,
    running: Option<Running>,
}

impl Workload {
    /// Creates the topics. `flags` are further ones of `ottla topic create`.
    pub(crate) fn create(
        name: &str,
        bootstrap: &str,
        flags: &[&str],
        folder: &Path,
    ) -> Result<Workload, String> {
        let workload = Workload {
            name: name.to_owned(),
            bootstrap: bootstrap.to_owned(),
            journal: Journal::default(),
            running: None,
        };
        let topics = ["input", "output"].map(|role| workload.topic(role));
        let mut create = workload.ottla(&["topic", "create", &format!("--partitions={PARTITIONS}")]);
        process::output(create.args(flags).args(&topics), LIMIT)?;
        let file = folder.join("first-record.txt");
        files::write(&file, FIRST_VALUE.to_string())?;
        for partition in 0..PARTITIONS {
            let mut produce = workload.ottla(&["produce", &topics[0], &format!("--partition={partition}")]);
            process::output(produce.arg("--file").arg(&file), LIMIT)?;
        }
        Ok(workload)
    }

    /// `program` is the client's command without arguments.
    pub(crate) fn start(&mut self, mut program: Command, load: Load, folder: &Path) -> Result<(), String> {
        program.args([&self.bootstrap, &self.name]);
        program.args([
            load.workers.to_string(),
            load.record_bytes.to_string(),
            load.pause.as_millis().to_string(),
        ]);
        self.running = Some(Running::start(program, folder, &self.name, self.journal.listener())?);
        Ok(())
    }

    /// When every activity had succeeded in every partition, counting only successes after `since`.
    pub(crate) fn has_worked(&self, since: Instant) -> Option<Instant> {
        self.journal.has_worked(since)
    }

    pub(crate) fn await_work(&self, since: Instant) -> Result<(), String> {
        let what = format!("every activity of {} succeeds", self.name);
        process::wait_until(LIMIT, &what, || Ok(self.has_worked(since).is_some()))
    }

    /// The longest time without a success of an activity, in any partition.
    pub(crate) fn longest_pause(&self, activity: &str, watch: &Range<Instant>) -> Duration {
        self.journal.longest_pause(activity, watch)
    }

    /// The longest time from a send to its acknowledgement, of the acknowledgements after `since`.
    pub(crate) fn slowest_acknowledgement(&self, since: Instant) -> Duration {
        self.journal.slowest_acknowledgement(since)
    }

    /// The producer sends no more records.
    pub(crate) fn stop_producing(&mut self) -> Result<(), String> {
        self.running.as_mut().ok_or("the client does not run")?.say("stop")
    }

    /// Follows [`Workload::stop_producing`]. Fails unless the input has exactly the records that were acknowledged, the
    /// consumer has seen them all, and the output is a copy of the input. Returns the number of records.
    pub(crate) fn verify(&self) -> Result<usize, String> {
        let name = &self.name;
        process::wait_until(LIMIT, &format!("{name} flushes its records"), || {
            Ok(self.journal.has_flushed())
        })?;
        if let Some(failure) = self.journal.first_failure() {
            return Err(format!("{name} could not deliver a record: {failure}"));
        }
        // The numbers are sent in ascending order, but two nodes may acknowledge them in another one.
        let in_order = |mut values: Vec<i64>| {
            values.sort_unstable();
            values.dedup();
            values
        };
        let expected =
            self.journal.values("produce").map(|values| in_order([vec![FIRST_VALUE], values].concat()));
        compare(&format!("the input of {name}"), &self.read("input")?, &expected)?;

        let count = |values: &[Vec<i64>]| values.iter().map(Vec::len).sum::<usize>();
        let has_caught_up = || Ok(count(&self.read("output")?) >= count(&expected));
        process::wait_until(LIMIT, &format!("the pipeline of {name} catches up"), has_caught_up)?;
        compare(&format!("the output of {name}"), &self.read("output")?, &expected)?;

        // A consumer outside transactions may see a record twice.
        let has_seen_all = || Ok(self.journal.values("consume").map(in_order) == expected);
        process::wait_until(LIMIT, &format!("the consumer of {name} sees every record"), has_seen_all)?;
        Ok(count(&expected))
    }

    /// The committed values of each partition.
    fn read(&self, role: &str) -> Result<[Vec<i64>; PARTITIONS], String> {
        let mut consume = self.ottla(&["consume", &self.topic(role), "--exit-at-end", r"--format=%p %s\n"]);
        let mut values: [Vec<i64>; PARTITIONS] = Default::default();
        // The fillers make each transaction write to every node.
        for line in process::output(&mut consume, LIMIT)?.lines().filter(|line| !line.ends_with(" filler")) {
            let record = line.split_once(' ').and_then(|(partition, value)| {
                Some((values.get_mut(partition.parse::<usize>().ok()?)?, value.parse().ok()?))
            });
            let (partition, value) =
                record.ok_or_else(|| format!("{line:?} is no record of {}", self.name))?;
            partition.push(value);
        }
        Ok(values)
    }

    fn topic(&self, role: &str) -> String {
        format!("{}-{role}", self.name)
    }

    fn ottla(&self, words: &[&str]) -> Command {
        let mut command = Command::new(ottla::binary());
        command.args(words).args(["-b", &self.bootstrap]);
        command
    }
}

fn compare(what: &str, found: &[Vec<i64>], expected: &[Vec<i64>]) -> Result<(), String> {
    for (partition, (found, expected)) in found.iter().zip(expected).enumerate() {
        let indexes = 0..found.len().max(expected.len());
        if let Some(index) = indexes.into_iter().find(|index| found.get(*index) != expected.get(*index)) {
            return Err(format!(
                "{what} has {:?} instead of {:?} as record {index} of partition {partition}",
                found.get(index),
                expected.get(index)
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lost_a_repeated_and_a_reordered_record_are_differences() {
        let expected = [vec![0, 1, 2]];
        assert_eq!(compare("it", &expected, &expected), Ok(()));
        for found in [vec![0, 2], vec![0, 1], vec![0, 1, 1, 2], vec![0, 1, 2, 2], vec![1, 0, 2]] {
            assert!(compare("it", &[found], &expected).is_err());
        }
    }
}
