//! Measurements of transactions. The client is one process that receives case after case (e2e/bench/txn/README.md).

use super::worker::Worker;
use crate::brokers::Broker;
use crate::figures::Sample;
use crate::work::Transactions;
use crate::{programs, system};
use ottla_harness::launch::kafka;
use ottla_harness::process;
use std::time::Duration;

/// The same load runs this long before the clock starts.
const WARM_UP_MILLIS: u64 = 300;

/// The Java program. It starts when it is needed, and anew after a failure.
#[derive(Default)]
pub(crate) struct TransactionClient(Option<Worker>);

impl TransactionClient {
    pub(super) fn measure(
        &mut self,
        work: Transactions,
        broker: &Broker,
        millis: u64,
    ) -> Result<Sample, String> {
        // This also waits for the coordinators.
        process::output(programs::load().args(["topics", &broker.address]), Duration::from_secs(60))?;
        let mut worker = self.0.take().map_or_else(start, Ok)?;
        measure(&mut worker, work, broker, WARM_UP_MILLIS)?;
        let sample = measure(&mut worker, work, broker, millis)?;
        self.0 = Some(worker);
        Ok(sample)
    }
}

fn start() -> Result<Worker, String> {
    let mut java = programs::java(&kafka::fetch()?);
    Worker::start(java.arg(process::root().join("e2e/bench/txn/Txn.java")))
}

/// The CPU times are those between `go` and `done`.
fn measure(worker: &mut Worker, work: Transactions, broker: &Broker, millis: u64) -> Result<Sample, String> {
    let limit = Duration::from_millis(millis) + Duration::from_secs(40);
    let Transactions { producers, records } = work;
    worker.ask(&format!("cell {} {producers} {records} {millis}", broker.address), "ready", limit)?;
    let broker_before = system::cpu_seconds(broker.id())?;
    let client_before = system::cpu_seconds(worker.guard.id())?;
    let line = worker.ask("go", "done ", limit)?;
    let broker_cpu = system::cpu_seconds(broker.id())? - broker_before;
    let client_cpu = system::cpu_seconds(worker.guard.id())? - client_before;
    let mut sample = read(&line)?;
    sample.add("broker_cpu", broker_cpu);
    sample.add("client_cpu", client_cpu);
    Ok(sample)
}

/// Reads `done SECONDS T,C T,C ...`: the microseconds of each transaction and of its commit call.
fn read(line: &str) -> Result<Sample, String> {
    let mut words = line.split_whitespace().skip(1);
    let seconds = words.next().and_then(|word| word.parse().ok()).filter(|seconds| *seconds > 0.0);
    let mut sample = Sample::default();
    sample.add("seconds", seconds.ok_or("the client has reported no time")?);
    for word in words {
        let (whole, commit) = word.split_once(',').unwrap_or((word, ""));
        for (histogram, micros) in [("within", whole), ("commit_within", commit)] {
            let micros: u32 = micros.parse().map_err(|_| format!("the client has reported {word}"))?;
            sample.add(&format!("{histogram}_{micros}"), 1.0);
        }
        sample.add("transactions", 1.0);
    }
    sample.get("transactions").ok_or("no transaction has ended")?;
    Ok(sample)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::figures::COLUMNS;
    use crate::results::{Results, Series};
    use crate::sides::Side;

    #[test]
    fn the_rate_is_a_median_over_rounds_and_times_are_those_of_all_transactions() {
        let series = Series::new("a", Side::OttlaDisk);
        let mut results = Results::default();
        for (round, line) in ["done 1.0 1000,500 3000,750", "done 0.5 2000,625 2000,625"].iter().enumerate() {
            let mut sample = read(line).unwrap();
            sample.add("broker_cpu", 0.01);
            results.add(series.clone(), round, Ok(sample));
        }
        let values = COLUMNS.iter().filter_map(|figure| {
            Some(format!("{}: {:.3}", figure.title, results.value(&series, *figure)?.middle))
        });
        let expected = [
            "transactions/s: 3.000",
            "p50 of all rounds, ms: 2.000",
            "p99 of all rounds, ms: 3.000",
            "commit call, p50, ms: 0.625",
            "commit call, p99, ms: 0.750",
            "broker CPU, us/transaction: 5000.000",
        ];
        assert_eq!(values.collect::<Vec<_>>(), expected);
    }

    #[test]
    fn a_line_that_is_no_result_is_refused() {
        for bad in ["done", "done 0 1,1", "done 1.0", "done 1.0 1", "done 1.0 1,x"] {
            assert!(read(bad).is_err(), "{bad}");
        }
    }
}
