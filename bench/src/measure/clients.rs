//! Stock clients: Kafka's own perf tools, and a C program with librdkafka (e2e/bench/data/perf.c).

use super::Trial;
use crate::figures::Sample;
use crate::programs;
use crate::sides::Side;
use crate::work::Client;
use ottla_harness::launch::kafka;
use ottla_harness::process;
use std::process::Command;
use std::time::Duration;

/// Neither tool takes so long, unless it hangs.
const TIMEOUT: Duration = Duration::from_secs(120);
/// Records of 1 KiB that are consumed; there are a few more.
const CONSUMED: u32 = 200_000;

/// Produces records with acks=all and all else the client's default, the first fifth not counted.
pub(super) fn produce(trial: Trial<'_>, client: Client, record: u32) -> Result<Sample, String> {
    // No client can be asked to stop after a time, so a slow one gets less to do.
    let count: u32 = match trial.broker.side {
        Side::KafkaFlush => 10_000,
        _ if record < 1000 => 1_500_000,
        _ => 300_000,
    };
    trial.create_topic(1, "")?;
    let broker = &trial.broker.address;
    let topic = trial.topic;
    let warm = count / 5;
    let mut command = match client {
        Client::Java => java(
            "ProducerPerformance",
            &format!(
                "--bootstrap-server {broker} --topic {topic} --num-records {count} --warmup-records {warm} --throughput -1 \
             --record-size {record} --command-property acks=all"
            ),
        )?,
        Client::Librdkafka => {
            let mut command = Command::new(programs::librdkafka("data/perf"));
            command.args(["produce", broker, topic, &record.to_string(), &count.to_string()]);
            command
        }
    };
    run(trial, &mut command, |said| match client {
        Client::Java => produced(said, record),
        Client::Librdkafka => Sample::read(said),
    })
}

/// Consumes what is there from the beginning.
pub(super) fn consume(trial: Trial<'_>, client: Client) -> Result<Sample, String> {
    trial.preload(256 << 20)?;
    let broker = &trial.broker.address;
    let topic = trial.topic;
    let mut command = match client {
        Client::Java => java(
            "ConsumerPerformance",
            &format!(
                "--bootstrap-server {broker} --topic {topic} --num-records {CONSUMED} --hide-header --timeout 20000"
            ),
        )?,
        Client::Librdkafka => {
            let mut command = Command::new(programs::librdkafka("data/perf"));
            command.args(["consume", broker, topic, "0", &CONSUMED.to_string()]);
            command
        }
    };
    run(trial, &mut command, |said| match client {
        Client::Java => consumed(said),
        Client::Librdkafka => Sample::read(said),
    })
}

fn java(class: &str, words: &str) -> Result<Command, String> {
    let mut command = programs::java(&kafka::fetch_tools()?);
    command.arg(format!("org.apache.kafka.tools.{class}")).args(words.split_whitespace());
    Ok(command)
}

/// Runs a client to its end. The broker's CPU time is that of the whole run.
fn run(
    trial: Trial<'_>,
    command: &mut Command,
    read: impl Fn(&str) -> Result<Sample, String>,
) -> Result<Sample, String> {
    let before = trial.broker_cpu()?;
    let mut sample = read(&process::output(command, TIMEOUT)?)?;
    sample.add("whole_cpu", trial.broker_cpu()? - before);
    Ok(sample)
}

/// `N records sent, R records/sec (M MB/sec), A ms avg latency, X ms max latency, P ms 50th, ... P ms 99th, ...`: the
/// last such line, that of the time after the warm-up.
fn produced(said: &str, record: u32) -> Result<Sample, String> {
    let odd = || format!("the producer tool said: {said}");
    let line = said.lines().rfind(|line| line.contains("50th")).ok_or_else(odd)?;
    let before = |what: &str| {
        let word = line.split(what).next()?.split_whitespace().last()?;
        word.trim_start_matches('(').parse::<f64>().ok()
    };
    let sent = before(" records sent").or_else(|| before(" steady state records sent")).ok_or_else(odd)?;
    let rate = before(" records/sec").filter(|rate| *rate > 0.0).ok_or_else(odd)?;
    let mut sample = Sample::read(&format!(
        "requests={sent} records={sent} bytes={} seconds={}",
        sent * f64::from(record),
        sent / rate
    ))?;
    for (name, what) in [("p50", " ms 50th"), ("p99", " ms 99th")] {
        sample.add(name, before(what).ok_or_else(odd)? * 1e3);
    }
    Ok(sample)
}

/// Start, end, MiB, MiB/s, records, records/s, milliseconds of joining the group, milliseconds of fetching, MiB/s and
/// records/s of fetching.
fn consumed(said: &str) -> Result<Sample, String> {
    let odd = || format!("the consumer tool said: {said}");
    let line = said.lines().rfind(|line| line.split(", ").count() == 10).ok_or_else(odd)?;
    let number = |place: usize| line.split(", ").nth(place).and_then(|word| word.parse::<f64>().ok());
    let (Some(mebibytes), Some(records), Some(millis)) = (number(2), number(4), number(7)) else {
        return Err(odd());
    };
    let bytes = mebibytes * f64::from(1 << 20);
    Sample::read(&format!("requests={records} records={records} bytes={bytes} seconds={}", millis / 1e3))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::figures::RECORDS;

    #[test]
    fn the_tools_lines_are_read() {
        let said = "100 records sent, 50.0 records/sec (0.05 MB/sec), 1.0 ms avg latency, 9.0 ms max latency, 1 ms 50th, 2 ms 95th, 8 ms 99th, 9 ms 99.9th.\n\
                    80 steady state records sent, 40.5 records/sec (0.04 MB/sec), 1.0 ms avg latency, 9.0 ms max latency, 1 ms 50th, 2 ms 95th, 7 ms 99th, 9 ms 99.9th.\n";
        let sample = produced(said, 1000).unwrap();
        assert_eq!(sample.get("p99"), Some(7000.0));
        assert_eq!(RECORDS.of(&sample).map(|rate| (rate * 10.0).round()), Some(405.0));
        let said = "2026-01-01 00:00:00:000, 2026-01-01 00:00:02:000, 10.0, 5.0, 1000, 500.0, 1000, 1000, 10.0, 1000.0\n";
        assert_eq!(RECORDS.of(&consumed(said).unwrap()), Some(1000.0));
        assert!(produced("nothing", 1).is_err() && consumed("nothing").is_err());
    }
}
