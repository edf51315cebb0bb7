//! The brokers, the input and the programs of one run, and the states into which it brings them before a fault.

use super::brokers::{Brokers, SCRAPE_INTERVAL};
use super::connection::Connection;
use super::input::Input;
use super::outcome::State;
use super::pipeline::Pipeline;
use super::programs::{self, Program};
use super::{LIMIT, Options, Scenario, doctor, topics};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// A dozen JVMs start at once.
const START_LIMIT: Duration = Duration::from_secs(300);
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);
/// Records per partition that are written just before a fault, so that every program is inside a transaction.
const BACKLOG: i32 = 2;
const MAX_FAULT_DELAY_MILLIS: u64 = 200;
/// An idle producer keeps its permit for early acknowledgements at least this long.
const MAX_IDLE_TIME: Duration = Duration::from_secs(3);
const IDLE_ATTEMPTS: usize = 10;

pub(super) struct Run {
    /// Those that have not started yet.
    programs: Vec<Program>,
    pipelines: Vec<Pipeline>,
    pub(super) brokers: Brokers,
    pub(super) input: Input,
    connection: Connection,
    hang_time: Duration,
    scenario: Scenario,
}

impl Run {
    pub(super) fn new(options: &Options) -> Result<Run, String> {
        let programs = programs::prepare(&options.programs, options.protocol)?;
        let brokers = Brokers::start(options)?;
        topics::create(&brokers.bootstrap(), &Vec::from_iter(programs.iter().flat_map(Program::outputs)))?;
        Ok(Run {
            programs,
            pipelines: Vec::new(),
            input: Input::new(brokers.connection()),
            connection: brokers.connection(),
            hang_time: Duration::from_secs(options.hang_seconds),
            scenario: options.scenario,
            brokers,
        })
    }

    pub(super) fn stop(self) {
        self.pipelines.into_iter().for_each(Pipeline::kill);
    }

    /// Returns when every program has copied its first records.
    pub(super) fn start_programs(&mut self) -> Result<(), String> {
        for program in std::mem::take(&mut self.programs) {
            self.pipelines.push(Pipeline::start(program, &self.brokers.bootstrap(), self.brokers.folder())?);
        }
        self.input.write_to_all(1)?;
        self.catch_up(START_LIMIT)?;
        self.check_running().map_err(|why| format!("{why} before any fault"))
    }

    /// Writes to every partition, and waits until each program has committed all input. Where the broker may fail a
    /// transaction, a program that has exited or hangs gets one restart.
    pub(super) fn copy_more(&mut self) -> Result<(), String> {
        self.input.write_to_all(1)?;
        self.catch_up(self.hang_time)?;
        if matches!(self.scenario, Scenario::Cluster | Scenario::Disk) {
            return Ok(());
        }
        for pipeline in self.pipelines.iter().filter(|pipeline| pipeline.state == State::Hung) {
            doctor::check_warns_of(&self.brokers, &pipeline.program)?;
        }
        for pipeline in
            Vec::from_iter(self.pipelines.extract_if(.., |pipeline| pipeline.state != State::Running))
        {
            self.pipelines.push(pipeline.restart(&self.brokers.bootstrap(), self.brokers.folder())?);
        }
        self.catch_up(START_LIMIT)?;
        self.check_running().map_err(|why| format!("{why} after its restart"))
    }

    /// Forgets the input and the progress that the recovery has lost.
    pub(super) fn continue_after_recovery(&mut self) -> Result<(), String> {
        self.input.continue_after(&topics::read(&self.brokers.bootstrap(), topics::INPUT)?);
        self.pipelines.iter_mut().for_each(|pipeline| pipeline.committed = 0);
        Ok(())
    }

    fn catch_up(&mut self, hang_time: Duration) -> Result<(), String> {
        let mut last_progress = vec![Instant::now(); self.pipelines.len()];
        while self.pipelines.iter().any(|pipeline| pipeline.is_behind(self.input.count())) {
            sleep(PROGRESS_INTERVAL);
            for (pipeline, last_progress) in self.pipelines.iter_mut().zip(&mut last_progress) {
                if !pipeline.is_behind(self.input.count()) || pipeline.observe(&mut self.connection)? {
                    *last_progress = Instant::now();
                } else if pipeline.state == State::Running && last_progress.elapsed() > hang_time {
                    pipeline.state = State::Hung;
                }
            }
        }
        Ok(())
    }

    /// Fails if a program has exited or hangs.
    pub(super) fn check_running(&self) -> Result<(), String> {
        self.pipelines.iter().try_for_each(|pipeline| match pipeline.state {
            State::Running => Ok(()),
            State::Exited => Err(format!("{} has exited", pipeline.program.name)),
            State::Hung => Err(format!("{} hangs", pipeline.program.name)),
        })
    }

    /// Keeps the programs working until each one gets early acknowledgements, if the brokers give any.
    pub(super) fn await_early_acks(&mut self) -> Result<(), String> {
        if !(self.brokers.has_pattern && self.brokers.is_cluster()) {
            return Ok(());
        }
        let running = self.pipelines.iter().filter(|pipeline| pipeline.state == State::Running);
        let programs = running.map(|pipeline| &pipeline.program).filter(|program| program.earns_early_acks());
        self.brokers.await_witness()?;
        self.input.write_during(|| await_early_acks(&self.brokers, programs.collect()))
    }

    /// Causes the fault while the programs have a backlog and further input arrives.
    pub(super) fn while_busy(
        &mut self,
        fault: impl FnOnce(&mut Brokers) -> Result<(), String>,
    ) -> Result<(), String> {
        self.input.write_to_all(BACKLOG)?;
        self.input.write_during(|| {
            sleep(Duration::from_millis(fastrand::u64(..MAX_FAULT_DELAY_MILLIS)));
            fault(&mut self.brokers)
        })
    }

    /// Returns when no transaction is open, but every program has just committed one.
    pub(super) fn become_idle(&mut self) -> Result<(), String> {
        self.copy_more()?;
        for _ in 0..IDLE_ATTEMPTS {
            let begun = Instant::now();
            self.input.write_one()?;
            self.catch_up(self.hang_time)?;
            if begun.elapsed() < MAX_IDLE_TIME {
                return Ok(());
            }
        }
        Err(format!("the programs need more than {MAX_IDLE_TIME:?} to copy one record"))
    }

    /// Prints what has become of each program, and fails unless all are exact. Call this after [`Run::copy_more`].
    pub(super) fn check_outputs(&self) -> Result<(), String> {
        let input = self.input.values();
        let mut inexact = Vec::new();
        for pipeline in &self.pipelines {
            let outcome =
                pipeline.outcome(&self.brokers.bootstrap(), &input, self.scenario == Scenario::Recovery)?;
            let Pipeline { program, restarts, .. } = pipeline;
            match restarts.is_empty() {
                true => println!("{}: {outcome}", program.name),
                false => println!("{}: {outcome}, with restarts: {restarts:?}", program.name),
            }
            if !outcome.is_exact() {
                inexact.push(format!("{} {outcome}", program.name));
            }
        }
        if inexact.is_empty() { Ok(()) } else { Err(inexact.join("; ")) }
    }
}

/// Waits until the leader has listed a producer of each program, and its count of early acknowledgements has risen.
fn await_early_acks(brokers: &Brokers, mut waiting: Vec<&Program>) -> Result<(), String> {
    let begun = Instant::now();
    let mut previous_count = None;
    while !waiting.is_empty() {
        if begun.elapsed() > LIMIT {
            let names: Vec<&str> = waiting.iter().map(|program| program.name.as_str()).collect();
            return Err(format!("these programs get no early acknowledgements: {}", names.join(", ")));
        }
        sleep(SCRAPE_INTERVAL);
        let metrics = brokers.metrics(brokers.leader()?)?;
        if previous_count.is_some() && metrics.early_acks() > previous_count {
            waiting.retain(|program| !metrics.early_ids().any(|id| program.owns(id)));
        }
        previous_count = metrics.early_acks();
    }
    Ok(())
}
