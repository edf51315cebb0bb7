//! One stock client that copies the input, and what it has reported.

use super::{LIMIT, topics};
use crate::e2e::clients::Client;
use crate::launch::Node;
use crate::process;
use crate::program::Running;
use ottla_checker::pipeline::{History, Record, judge};
use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// The times are those at which the lines were read.
#[derive(Default)]
struct Events {
    acknowledged: Vec<(Instant, String)>,
    commits: Vec<Instant>,
    refusals: usize,
}

pub(super) struct Pipeline {
    /// Of the client, its group and its output topic.
    pub(super) name: String,
    bootstrap: String,
    running: Running,
    events: Arc<(Mutex<Events>, Condvar)>,
}

impl Pipeline {
    pub(super) fn start(client: &Client, bootstrap: &str, folder: &Path) -> Result<Pipeline, String> {
        let events = Arc::<(Mutex<Events>, Condvar)>::default();
        let shared = Arc::clone(&events);
        let hear = move |line: &str| {
            let mut events = shared.0.lock().unwrap_or_else(PoisonError::into_inner);
            match line.split_once(' ').unwrap_or((line, "")) {
                ("acked", value) => events.acknowledged.push((Instant::now(), value.to_owned())),
                ("committed", _) => events.commits.push(Instant::now()),
                ("refused", _) => events.refusals += 1,
                _ => {}
            }
            shared.1.notify_all();
        };
        let mut command = client.command()?;
        command.args([bootstrap, &client.name]).arg(folder.join("state"));
        let running = Running::start(command, folder, &client.name, hear)?;
        Ok(Pipeline { name: client.name.clone(), bootstrap: bootstrap.to_owned(), running, events })
    }

    fn events(&self) -> MutexGuard<'_, Events> {
        self.events.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn refusals(&self) -> usize {
        self.events().refusals
    }

    /// Fails if the program has ended, because nothing starts it again.
    pub(super) fn has_committed(&mut self, times: usize, since: Instant) -> Result<bool, String> {
        if self.running.has_ended()? {
            return Err(format!("{} has ended", self.name));
        }
        Ok(self.events().commits.iter().rev().take_while(|time| **time > since).count() >= times)
    }

    pub(super) fn await_acknowledgement(&self) -> Result<(), String> {
        let events = self.events();
        let before = events.acknowledged.len();
        match self.events.1.wait_timeout_while(events, LIMIT, |events| events.acknowledged.len() == before) {
            Ok((_, wait)) if !wait.timed_out() => Ok(()),
            _ => Err(format!("{} writes nothing", self.name)),
        }
    }

    /// For each kill, whether the killed process has acknowledged a record that the log lacks, even as an aborted one.
    pub(super) fn losses(&self, kills: &[Range<Instant>]) -> Result<Vec<bool>, String> {
        let stored = topics::records(&self.bootstrap, &self.name, "read_uncommitted")?;
        let stored = BTreeSet::from_iter(stored.into_iter().map(|record| record.value));
        let events = self.events();
        let lost = Vec::from_iter(events.acknowledged.iter().filter(|(_, value)| !stored.contains(value)));
        Ok(kills.iter().map(|kill| lost.iter().any(|(time, _)| kill.contains(time))).collect())
    }

    pub(super) fn report(&self, kills: &[Range<Instant>], losses: &[bool]) {
        let events = self.events();
        // The first commit may be a retry, which says nothing about the recovery.
        let pause = |kill: &Range<Instant>| {
            Some(*events.commits.iter().filter(|at| **at > kill.end).nth(1)? - kill.end)
        };
        let mut pauses: Vec<Duration> = kills.iter().filter_map(pause).collect();
        pauses.sort();
        println!(
            "  {}: lost records in {} kills, {} commits refused; median pause {:.1?}, longest {:.1?}",
            self.name,
            losses.iter().filter(|is_lost| **is_lost).count(),
            events.refusals,
            pauses.get(pauses.len() / 2).copied().unwrap_or_default(),
            pauses.last().copied().unwrap_or_default()
        );
    }

    /// Call this when the input is complete.
    pub(super) fn verify(&mut self, input: &[Record], nodes: &[Node]) -> Result<(), String> {
        let committed = || topics::committed(nodes, &self.name);
        let has_caught_up = || Ok(committed()?.values().sum::<i64>() >= input.len() as i64);
        process::wait_until(LIMIT, &format!("{} catches up", self.name), has_caught_up)?;
        let history = History {
            sent: input.iter().map(|record| record.value.clone()).collect(),
            acked: input.to_vec(),
            seen: Vec::new(),
            input: vec![topics::read(&nodes[0], topics::INPUT)?],
            output: vec![topics::read(&nodes[0], &self.name)?],
            committed: committed()?,
        };
        match &judge(&history)[..] {
            [] => Ok(()),
            all @ [first, ..] => Err(format!("{} has {} anomalies, such as {first}", self.name, all.len())),
        }
    }
}
