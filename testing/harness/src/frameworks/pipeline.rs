//! One running program, and whether it still makes progress.

use super::connection::Connection;
use super::outcome::{Comparison, Outcome, State};
use super::programs::Program;
use super::topics;
use crate::program::Running;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

/// An output that has not grown for this time is complete.
const SETTLING_TIME: Duration = Duration::from_secs(3);

pub(super) struct Pipeline {
    pub(super) program: Program,
    pub(super) state: State,
    /// How often it has exited or hung, and was started again.
    pub(super) restarts: Vec<State>,
    running: Running,
    /// The number of input records before the offsets of its group.
    pub(super) committed: i64,
}

impl Pipeline {
    pub(super) fn start(program: Program, bootstrap: &str, folder: &Path) -> Result<Pipeline, String> {
        let mut command = program.command()?;
        command.env("BOOTSTRAP", bootstrap).env("STATE_DIR", folder.join("state").join(&program.name));
        let running = Running::start(command, folder, &program.name, |_| ())?;
        Ok(Pipeline { program, state: State::Running, restarts: Vec::new(), running, committed: 0 })
    }

    /// What a supervisor or an operator does with a program that has exited or hangs.
    pub(super) fn restart(mut self, bootstrap: &str, folder: &Path) -> Result<Pipeline, String> {
        self.running.kill();
        self.restarts.push(self.state);
        Ok(Pipeline { restarts: self.restarts, ..Pipeline::start(self.program, bootstrap, folder)? })
    }

    pub(super) fn is_behind(&self, input_count: i64) -> bool {
        self.state == State::Running && self.committed < input_count
    }

    /// Notices an exit, and returns whether the group's offsets have advanced since the last call.
    pub(super) fn observe(&mut self, connection: &mut Connection) -> Result<bool, String> {
        if self.running.has_ended()? {
            self.state = State::Exited;
        }
        let before = self.committed;
        self.committed = topics::committed(connection, &self.program.name)?;
        Ok(self.committed > before)
    }

    /// Compares each output with the input. Call this when the program is no longer behind.
    pub(super) fn outcome(
        &self,
        bootstrap: &str,
        input: &[String],
        is_recovered: bool,
    ) -> Result<Outcome, String> {
        let mut outputs = Vec::new();
        // Nothing repeats a transaction without offsets that a recovery has lost or failed.
        for topic in
            self.program.outputs().into_iter().filter(|topic| !is_recovered || *topic == self.program.name)
        {
            outputs.push((topic.clone(), compare_when_complete(bootstrap, &topic, input)?));
        }
        Ok(Outcome { state: self.state, lag: input.len() as i64 - self.committed, outputs })
    }

    pub(super) fn kill(self) {
        self.running.kill();
    }
}

/// The offsets of a group say nothing about transactions without offsets, which may still be running.
fn compare_when_complete(bootstrap: &str, topic: &str, input: &[String]) -> Result<Comparison, String> {
    let mut previous = None;
    loop {
        let comparison = Comparison::new(input, &topics::read(bootstrap, topic)?);
        if comparison.missing.is_empty() || previous == Some(comparison.missing.len()) {
            return Ok(comparison);
        }
        previous = Some(comparison.missing.len());
        sleep(SETTLING_TIME);
    }
}
