//! The stock client that works while `failover`, `network`, `takeovers`, `early-acks` and `recoveries` cause faults, as
//! e2e/workload/README.md describes. Its journal has the pauses of its activities, and it verifies their results.

mod journal;
mod topics;

pub(crate) use journal::Setback;
pub(crate) use topics::Topics;

use crate::e2e::clients::{self, Client};
use crate::process;
use crate::program::Running;
use journal::Journal;
use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

const PARTITIONS: usize = 3;
/// The value of the record that each input partition of a pipeline has before the client starts.
const FIRST_VALUE: i64 = -1;
/// The longest time for a command, and for a client to start or to catch up.
const LIMIT: Duration = Duration::from_secs(240);

/// Installs and builds the clients with these names.
pub(crate) fn prepare_clients(names: &[impl ToString]) -> Result<Vec<Client>, String> {
    let clients = load_clients(names)?;
    clients.iter().try_for_each(Client::prepare)?;
    Ok(clients)
}

pub(crate) fn load_clients(names: &[impl ToString]) -> Result<Vec<Client>, String> {
    clients::load_from("e2e/workload", &Vec::from_iter(names.iter().map(ToString::to_string)))
}

/// Something that a client does repeatedly, next to its other activities.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Activity {
    Produce,
    Consume,
    /// Reads the topic `quiet`, which the check creates and feeds.
    Quiet,
    /// Commits transactions that have no input.
    Transaction,
    /// Copies the input to the output exactly once.
    Pipeline,
    Admin,
}

impl Activity {
    const ALL: [Activity; 6] =
        [Self::Produce, Self::Consume, Self::Quiet, Self::Transaction, Self::Pipeline, Self::Admin];
    /// The activities whose results [`Workload::verify`] checks.
    pub(crate) const VERIFIABLE: &[Activity] = &[Self::Produce, Self::Consume, Self::Pipeline];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Produce => "produce",
            Self::Consume => "consume",
            Self::Quiet => "quiet",
            Self::Transaction => "transaction",
            Self::Pipeline => "pipeline",
            Self::Admin => "admin",
        }
    }

    /// In how many partitions it reports its successes separately.
    fn partitions(self) -> usize {
        if matches!(self, Self::Transaction | Self::Admin) { 1 } else { PARTITIONS }
    }
}

/// How much a client does.
#[derive(Clone, Copy)]
pub(crate) struct Load {
    pub(crate) workers: usize,
    pub(crate) record_bytes: usize,
    /// The average pause between two records of a partition.
    pub(crate) pause: Duration,
}

/// The topics of one client, and its process once it is started.
pub(crate) struct Workload {
    pub(crate) name: String,
    pub(crate) journal: Journal,
    activities: &'static [Activity],
    topics: Topics,
    running: Option<Running>,
}

impl Workload {
    /// Creates the topics. `flags` are further ones of `ottla topic create`.
    pub(crate) fn create(
        name: &str,
        activities: &'static [Activity],
        bootstrap: &str,
        flags: &[&str],
        folder: &Path,
    ) -> Result<Workload, String> {
        let topics = Topics { bootstrap: bootstrap.to_owned() };
        let workload = Workload {
            name: name.to_owned(),
            journal: Journal::default(),
            activities,
            topics,
            running: None,
        };
        workload.topics.create(&[&workload.input(), &workload.output()], flags)?;
        if activities.contains(&Activity::Pipeline) {
            workload.topics.feed(&workload.input(), FIRST_VALUE, folder)?;
        }
        Ok(workload)
    }

    /// `program` is the client's command without arguments.
    pub(crate) fn start(&mut self, mut program: Command, load: Load, folder: &Path) -> Result<(), String> {
        let activities = Vec::from_iter(self.activities().into_iter().map(Activity::name));
        program.args([&self.topics.bootstrap, &self.name, &activities.join(",")]);
        program.args([
            load.workers.to_string(),
            load.record_bytes.to_string(),
            load.pause.as_millis().to_string(),
        ]);
        program.env("WORKLOAD_STATE", folder.join("state"));
        self.running = Some(Running::start(program, folder, &self.name, self.journal.listener())?);
        Ok(())
    }

    /// Leaves out transactions once the client has reported that its library has none.
    pub(crate) fn activities(&self) -> Vec<Activity> {
        let is_possible =
            |activity: &Activity| *activity != Activity::Transaction || !self.journal.lacks_transactions();
        self.activities.iter().copied().filter(is_possible).collect()
    }

    /// When every activity had succeeded in every partition, counting only successes after `since`.
    pub(crate) fn has_worked(&self, since: Instant) -> Option<Instant> {
        self.activities().into_iter().try_fold(since, |latest, activity| {
            Some(latest.max(self.journal.has_succeeded(activity, since)?))
        })
    }

    /// Fails at once if the program has ended, because nothing starts it again.
    pub(crate) fn await_work(&mut self, since: Instant) -> Result<(), String> {
        process::wait_until(LIMIT, &format!("every activity of {} succeeds", self.name), || {
            if self.has_ended()? {
                return Err(format!("{} has ended", self.name));
            }
            Ok(self.has_worked(since).is_some())
        })
    }

    /// The pipeline's group. Its transactional ids begin with the same text.
    pub(crate) fn pipeline_id(&self) -> String {
        format!("{}-pipeline", self.name)
    }

    /// Fails if the log lacks an output record that was acknowledged to the pipeline. An aborted one is still there.
    pub(crate) fn verify_acknowledged_copies(&mut self) -> Result<(), String> {
        let acknowledged = self.journal.acknowledged_copies();
        // An early acknowledgement precedes the write. A later commit means that the write is complete.
        self.await_work(Instant::now())?;
        let stored = self.topics.lines(&self.output(), "read_uncommitted")?;
        let stored = BTreeSet::from_iter(stored.lines());
        match acknowledged.iter().find(|copy| !stored.contains(copy.as_str())) {
            Some(copy) => Err(format!("{} lacks the acknowledged record {copy:?}", self.output())),
            None => Ok(()),
        }
    }

    /// The producer sends no more records.
    pub(crate) fn stop_producing(&mut self) -> Result<(), String> {
        self.running()?.say("stop")
    }

    /// Follows [`Workload::stop_producing`]. Fails unless the input has exactly the records that were acknowledged, the
    /// pipeline has copied them, and the consumer, if there is one, has seen them all. Returns the number of records.
    pub(crate) fn verify(&self) -> Result<usize, String> {
        let name = &self.name;
        process::wait_until(LIMIT, &format!("{name} flushes its records"), || {
            Ok(self.journal.has_flushed())
        })?;
        if let Some(failure) = self.journal.first_failure() {
            return Err(format!("{name} could not deliver a record: {failure}"));
        }
        let mut expected = self.journal.values(Activity::Produce);
        for values in &mut expected {
            values.insert(0, FIRST_VALUE);
        }
        compare(&self.input(), &self.topics.numbers(&self.input())?, &expected)?;
        self.verify_pipeline(&expected)?;
        if self.activities.contains(&Activity::Consume) {
            // A consumer outside transactions may see a record twice.
            let has_seen_all = || Ok(self.journal.values(Activity::Consume) == expected);
            process::wait_until(LIMIT, &format!("the consumer of {name} sees every record"), has_seen_all)?;
        }
        Ok(expected.iter().map(Vec::len).sum())
    }

    /// Writes a number to each partition of the input, without the client.
    pub(crate) fn feed(&self, value: i64, folder: &Path) -> Result<(), String> {
        self.topics.feed(&self.input(), value, folder)
    }

    /// The numbers in each partition of the input.
    pub(crate) fn stored_input(&self) -> Result<Vec<Vec<i64>>, String> {
        self.topics.numbers(&self.input())
    }

    /// Whether the pipeline's group has committed exactly this many records of each partition.
    pub(crate) fn has_processed(&self, count: i64) -> bool {
        self.topics.committed_offsets(&self.pipeline_id()) == Some(vec![count; PARTITIONS])
    }

    pub(crate) fn has_ended(&mut self) -> Result<bool, String> {
        self.running()?.has_ended()
    }

    /// Fails unless the output becomes a copy of this input.
    pub(crate) fn verify_pipeline(&self, input: &[Vec<i64>]) -> Result<(), String> {
        let group = self.pipeline_id();
        let ends = Vec::from_iter(input.iter().map(|values| values.len() as i64));
        process::wait_until(LIMIT, &format!("{group} commits the offsets {ends:?}"), || {
            Ok(self.topics.committed_offsets(&group).as_ref() == Some(&ends))
        })?;
        process::wait_until(LIMIT, &format!("{group} leaves no transaction open"), || {
            Ok(self.topics.has_no_open_transaction(&self.output()))
        })?;
        compare(&self.output(), &self.topics.numbers(&self.output())?, input)
    }

    fn running(&mut self) -> Result<&mut Running, String> {
        self.running.as_mut().ok_or_else(|| format!("{} does not run", self.name))
    }

    fn input(&self) -> String {
        format!("{}-input", self.name)
    }

    fn output(&self) -> String {
        format!("{}-output", self.name)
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
