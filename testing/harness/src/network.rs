//! `cargo xtask network`: stock clients at their default settings work while one node of three is sick. Each case runs
//! in network namespaces of its own. e2e/workload/README.md describes the faults and the limits.

mod case;
mod clocks;
mod faults;
pub(crate) mod one_address;
mod topology;

use crate::launch::ottla;
use crate::launch::store::Store;
use crate::{machine, process, workload};
use clap::ValueEnum;
use faults::Fault;
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

const CLIENTS: [&str; 2] = ["java", "librdkafka"];
const CASE_LIMIT: Duration = Duration::from_secs(900);
/// Cases that began together would also start their new JVMs together, and slow each other down.
const JOB_OFFSET: Duration = Duration::from_secs(30);

/// What to run.
#[derive(clap::Args)]
pub struct Options {
    /// The faults [default: all]
    faults: Vec<Fault>,
    /// Only with the log in this store [default: both]
    #[arg(long)]
    log: Option<LogStore>,
    /// How many cases run at once.
    #[arg(long, default_value_t = 2)]
    jobs: usize,
    /// This process is in a new network namespace, and runs one case.
    #[arg(long, hide = true, requires = "log")]
    in_namespace: bool,
}

/// Where the newest part of the log is.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum LogStore {
    /// The cluster has no WAL
    Bucket,
    /// The cluster has a WAL in PostgreSQL
    Wal,
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    if let (true, Some(log), &[fault]) = (options.in_namespace, options.log, &options.faults[..]) {
        return case::run(fault, log);
    }
    machine::require(&["network-faults"])?;
    ottla::build()?;
    Store::install()?;
    workload::prepare_clients(&CLIENTS)?;

    let faults = if options.faults.is_empty() { Fault::value_variants() } else { &options.faults };
    let logs = options.log.as_ref().map_or(LogStore::value_variants(), std::slice::from_ref);
    let cases = logs.iter().flat_map(|log| faults.iter().map(move |fault| (*fault, *log)));
    let cases = Mutex::new(cases.filter(|(fault, log)| fault.applies_to(*log)));
    let next_case = || cases.lock().unwrap_or_else(PoisonError::into_inner).next();
    let failures = Mutex::new(Vec::new());
    std::thread::scope(|scope| {
        for job in 0..options.jobs.max(1) {
            if job > 0 {
                std::thread::sleep(JOB_OFFSET);
            }
            scope.spawn(|| {
                while let Some((fault, log)) = next_case() {
                    let failure = run_in_namespace(fault, log).err();
                    failures.lock().unwrap_or_else(PoisonError::into_inner).extend(failure);
                }
            });
        }
    });
    let failures = failures.into_inner().unwrap_or_else(PoisonError::into_inner);
    if failures.is_empty() { Ok(()) } else { Err(format!("see target/network\n{}", failures.join("\n"))) }
}

/// The namespace has no link to the machine's network, and ends with its processes.
fn run_in_namespace(fault: Fault, log: LogStore) -> Result<(), String> {
    let xtask = std::env::current_exe().map_err(|error| format!("cannot find this program: {error}"))?;
    let mut command = Command::new("unshare");
    command.arg("--net").arg(xtask).args(["network", "--in-namespace", "--log", &name(&log), &name(&fault)]);
    let output = process::capture(&mut command, CASE_LIMIT)?;
    print!("{}", output.stdout);
    let reason = match output.status {
        Some(status) if status.success() => return Ok(()),
        Some(_) => output.stderr.trim().trim_start_matches("xtask: "),
        None => "the case has not ended in time",
    };
    println!("  {} FAILED: {reason}", case_name(fault, log));
    Err(format!("{}: {reason}", case_name(fault, log)))
}

fn case_name(fault: Fault, log: LogStore) -> String {
    format!("{}-{}", name(&fault), name(&log))
}

fn name(value: &impl ValueEnum) -> String {
    value.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
}
