//! Measurements of transactions. Each client is one process that receives case after case (e2e/bench/txn/README.md).

use super::Pace;
use crate::brokers::Broker;
use crate::figures::Sample;
use crate::work::{Client, Transactions};
use crate::{programs, system};
use ottla_harness::launch::kafka;
use ottla_harness::process::{self, Guard};
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

/// The client programs. Each starts when it is needed, and anew after a failure.
#[derive(Default)]
pub(crate) struct Workers(BTreeMap<Option<Client>, Worker>);

impl Workers {
    pub(super) fn measure(
        &mut self,
        work: Transactions,
        broker: &Broker,
        pace: Pace,
    ) -> Result<Sample, String> {
        if !broker.side.is_sink() {
            // This also waits for the coordinators.
            process::output(programs::load().args(["topics", &broker.address]), Duration::from_secs(60))?;
        }
        let mut worker = self.0.remove(&work.client).map_or_else(|| Worker::start(work.client), Ok)?;
        if pace.warm_millis > 0 {
            worker.measure(work, broker, pace.warm_millis)?;
        }
        let sample = worker.measure(work, broker, pace.millis)?;
        self.0.insert(work.client, worker);
        Ok(sample)
    }
}

struct Worker {
    guard: Guard,
    lines: Receiver<String>,
}

impl Worker {
    fn start(client: Option<Client>) -> Result<Worker, String> {
        let mut command = match client {
            None => programs::load(),
            Some(Client::Java) => programs::java(&kafka::fetch()?),
            Some(Client::Librdkafka) => Command::new(programs::librdkafka("txn/txn")),
        };
        match client {
            None => command.arg("worker"),
            Some(Client::Java) => command.arg(process::root().join("e2e/bench/txn/Txn.java")),
            Some(Client::Librdkafka) => &mut command,
        };
        let mut guard = Guard::start(command.stdin(Stdio::piped()).stdout(Stdio::piped()))?;
        let stdout = BufReader::new(guard.child().stdout.take().ok_or("the client has no output")?);
        let (sender, lines) = channel();
        std::thread::spawn(move || {
            stdout.lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
        });
        Ok(Worker { guard, lines })
    }

    /// The CPU times are those between `go` and `done`.
    fn measure(&mut self, work: Transactions, broker: &Broker, millis: u64) -> Result<Sample, String> {
        let limit = Duration::from_millis(millis) + Duration::from_secs(40);
        let Transactions { version, producers, records, .. } = work;
        self.ask(
            &format!("cell {} {version} {producers} {records} {millis}", broker.address),
            "ready",
            limit,
        )?;
        let broker_before = system::cpu_seconds(broker.id())?;
        let client_before = system::cpu_seconds(self.guard.id())?;
        let line = self.ask("go", "done ", limit)?;
        let broker_cpu = system::cpu_seconds(broker.id())? - broker_before;
        let client_cpu = system::cpu_seconds(self.guard.id())? - client_before;
        let mut sample = read(&line)?;
        sample.add("broker_cpu", broker_cpu);
        sample.add("client_cpu", client_cpu);
        Ok(sample)
    }

    /// Writes a line, and returns the next line that begins with `answer`.
    fn ask(&mut self, request: &str, answer: &str, limit: Duration) -> Result<String, String> {
        let stdin = self.guard.child().stdin.as_mut().ok_or("the client has no input")?;
        writeln!(stdin, "{request}").map_err(|e| format!("the client has ended: {e}"))?;
        let deadline = Instant::now() + limit;
        loop {
            let line = self.lines.recv_timeout(deadline.saturating_duration_since(Instant::now()));
            match line.map_err(|e| format!("the client does not answer: {e}"))? {
                line if line.starts_with(answer) => return Ok(line),
                line if line.starts_with("error ") => return Err(line),
                _ => {}
            }
        }
    }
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
