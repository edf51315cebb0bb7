//! Reads of a backlog on a node that has just started. Cases with the same data share one node.

mod catch_up;

use super::probe;
use super::relay::Relay;
use crate::brokers::{self, DataFolder};
use crate::figures::Sample;
use crate::sides::Side;
use crate::work::{Backlog, BacklogReader, Client, Shape};
use crate::{programs, system};
use catch_up::Traffic;
use ottla_harness::launch::{Deployment, Layout, Node, Storage, kafka};
use ottla_harness::{files, process};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

const DELAY: Duration = Duration::from_millis(30);
const LIMIT: Duration = Duration::from_secs(600);
/// Longer than the time without a GET between two merges, in which the first one finishes its upload.
const QUIET_TIME: Duration = Duration::from_secs(4);
const TOPIC: &str = "backlog";
/// A batch with one record of 200 bytes has 270 bytes.
const SPARSE_BYTES: u64 = 20_000 * 270;
const RANGE_BYTES: u64 = 4 << 20;

#[derive(Default)]
pub(crate) struct Backlogs {
    setup: Option<Setup>,
}

impl Backlogs {
    pub(crate) fn catch_up(&mut self, client: Client, pause: Duration) -> Result<Sample, String> {
        self.setup = None;
        Traffic::start(pause)?.catch_up(client)
    }

    pub(crate) fn measure(
        &mut self,
        backlog: Backlog,
        reader: BacklogReader,
        side: Side,
        bytes: u64,
    ) -> Result<Sample, String> {
        let running = self.setup.take().filter(|running| running.key == (side, backlog));
        let mut setup = running.map_or_else(|| Setup::start(side, backlog, bytes), Ok)?;
        setup.restart()?;
        let process = setup.node.process().ok_or("the node has exited")?.id();
        let before = setup.downloads();
        let cpu_before = system::cpu_seconds(process)?;
        let machine_before = system::machine_cpu_seconds()?;
        let mut sample = setup.read(reader)?;
        sample.add("machine_cpu", system::machine_cpu_seconds()? - machine_before);
        if let Some((before, after)) = before.zip(setup.downloads()) {
            sample.add("gets", f64::from(after.0 - before.0));
            sample.add("downloaded", (after.1 - before.1) as f64);
        }
        sample.add("broker_cpu", system::cpu_seconds(process)? - cpu_before);
        sample.add("peak", system::peak_mebibytes(process)?);
        self.setup = Some(setup);
        Ok(sample)
    }
}

/// The fields are in the order in which they end.
struct Setup {
    key: (Side, Backlog),
    records: u64,
    node: Node,
    /// Of the cluster, only the store runs.
    bucket: Option<(Arc<Relay>, Deployment)>,
    data: DataFolder,
}

impl Setup {
    fn start(side: Side, backlog: Backlog, bytes: u64) -> Result<Setup, String> {
        let folder = files::fresh_folder(&format!("bench/backlog-{side}"))?;
        let mut node = brokers::node(side, None, &format!("backlog-{side}"))?;
        node.flags.push("--http=off".to_owned());
        let mut bucket = None;
        if side == Side::OttlaBucket {
            let cluster = Deployment::builder(Layout::Bucket(0), &folder).build()?;
            // The delay decides how large slots are. Single records have one each anyway, and would take minutes.
            let delay = if backlog.shape == Shape::Sparse { Duration::ZERO } else { DELAY };
            let (relay, port) =
                Relay::start(cluster.store_port(), delay).map_err(|error| error.to_string())?;
            node.storage = Storage::Bucket(port);
            bucket = Some((relay, cluster));
        }
        let data = DataFolder(if bucket.is_some() { folder.join("store") } else { node.data() });
        node.start()?;
        let records = fill(&node, backlog, bytes)?;
        Ok(Setup { key: (side, backlog), records, node, bucket, data })
    }

    fn downloads(&self) -> Option<(u32, u64)> {
        self.bucket.as_ref().map(|(relay, _)| relay.downloads())
    }

    fn restart(&mut self) -> Result<(), String> {
        self.node.kill();
        self.bucket.iter().for_each(|(relay, _)| relay.set_delay(Duration::ZERO));
        self.node.start()?;
        probe::first_record(self.node.address())?;
        // The requests of the start and of remaining jobs are not the reader's.
        let deadline = Instant::now() + LIMIT;
        let mut gets = None;
        while std::mem::replace(&mut gets, self.downloads().map(|(gets, _)| gets)) != gets {
            if Instant::now() > deadline {
                return Err("the idle node keeps reading from its bucket".to_owned());
            }
            std::thread::sleep(QUIET_TIME);
        }
        rustix::fs::sync();
        self.bucket.iter().for_each(|(relay, _)| relay.set_delay(DELAY));
        Ok(())
    }

    fn read(&self, reader: BacklogReader) -> Result<Sample, String> {
        let partitions = self.key.1.partitions;
        let address = self.node.address().to_string();
        let run = |client, action, partitions: u32, records: u64| {
            let mut command = consumer(client, action)?;
            command.args([&address, TOPIC, &partitions.to_string(), &records.to_string()]);
            Sample::read(&process::output(&mut command, LIMIT)?)
        };
        match reader {
            BacklogReader::Consumers { client, count } => {
                let records = self.records;
                together(count, || run(client, "consume", partitions, records))
            }
            BacklogReader::OnePartition => {
                run(Client::Librdkafka, "consume", 1, self.records / u64::from(partitions))
            }
            BacklogReader::TimeLookup => run(Client::Librdkafka, "look-up", partitions, 0),
            BacklogReader::Streams => {
                let state = DataFolder(files::fresh_folder("bench/backlog-streams")?);
                let mut command = changelog("restore", &self.node, self.records)?;
                Sample::read(&process::output(command.arg(&state.0), LIMIT)?)
            }
            BacklogReader::RangedGets => {
                let Storage::Bucket(port) = self.node.storage else {
                    return Err("this side has no store".to_owned());
                };
                ranged_gets(port, &self.data.0)
            }
        }
    }
}

/// The program of a stock consumer. The caller adds the address, the topic, the partitions and the records.
fn consumer(client: Client, action: &str) -> Result<Command, String> {
    let mut command;
    if client == Client::Java {
        command = programs::java(&kafka::fetch()?);
        command.arg(process::root().join("e2e/bench/data/Backlog.java"));
    } else {
        command = Command::new(programs::librdkafka("data/backlog"));
        command.arg(action);
    }
    Ok(command)
}

fn changelog(action: &str, node: &Node, records: u64) -> Result<Command, String> {
    let mut command = programs::java(&kafka::fetch_streams()?);
    command.arg(process::root().join("e2e/bench/data/Changelog.java"));
    command.args([action, &node.address().to_string(), &records.to_string()]);
    Ok(command)
}

/// Returns the number of records.
fn fill(node: &Node, backlog: Backlog, bytes: u64) -> Result<u64, String> {
    if backlog.shape == Shape::Changelog {
        let records = bytes / 2 / 1024;
        process::output(changelog("write", node, records)?.arg(backlog.partitions.to_string()), LIMIT)?;
        return Ok(records);
    }
    let run = |words: &str| {
        let words =
            format!("{words} broker={} topic={TOPIC} partitions={}", node.address(), backlog.partitions);
        process::output(programs::load().args(words.split(' ')), LIMIT)
    };
    run("topic do=create")?;
    let shape = if backlog.shape == Shape::Sparse {
        format!("record=200 batch=200 inflight=1 bytes={SPARSE_BYTES}")
    } else {
        // A connection has few requests in flight, so 50 batches share a request or have a connection each.
        let each = backlog.partitions.min(50);
        format!("record=1024 batch=16384 inflight=10 each={each} connections={} bytes={bytes}", 50 / each)
    };
    let sample = Sample::read(&run(&format!("produce warm=0 millis={} {shape}", 2 * LIMIT.as_millis()))?)?;
    Ok(sample.get("records").ok_or("the producer has not counted its records")? as u64)
}

/// Runs several readers at once, and returns the sample of the slowest.
fn together(count: u32, read: impl Fn() -> Result<Sample, String> + Sync) -> Result<Sample, String> {
    let samples: Result<Vec<Sample>, String> = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..count).map(|_| scope.spawn(&read)).collect();
        threads.into_iter().map(|thread| thread.join().map_err(|_| "a reader has panicked")?).collect()
    });
    let seconds = |sample: &Sample| sample.get("seconds").unwrap_or(0.0);
    samples?
        .into_iter()
        .max_by(|one, other| seconds(one).total_cmp(&seconds(other)))
        .ok_or("no reader".to_owned())
}

/// Downloads all runs. The credentials are those of e2e/bucket/store.
fn ranged_gets(port: u16, store: &Path) -> Result<Sample, String> {
    let mut requests = Vec::new();
    for path in system::files_below(&store.join("events/test/run")) {
        let key = path.strip_prefix(store).map_err(|error| error.to_string())?.display();
        for number in 0..path.metadata().map_err(|error| error.to_string())?.len() / RANGE_BYTES {
            requests.push(format!(
                "url http://127.0.0.1:{port}/{key}\nrange {}-{}\noutput /dev/null\nfail\nnoproxy *\n\
                 aws-sigv4 aws:amz:us-east-1:s3\nuser ottla:ottla-secret\n\
                 header \"x-amz-content-sha256: UNSIGNED-PAYLOAD\"\n",
                number * RANGE_BYTES,
                (number + 1) * RANGE_BYTES - 1
            ));
        }
    }
    let list = store.with_file_name("ranges.txt");
    files::write(&list, requests.join("next\n"))?;
    let mut curl = Command::new("curl");
    curl.args([
        "-q",
        "--no-progress-meter",
        "--fail-early",
        "--parallel",
        "--parallel-immediate",
        "--parallel-max",
        "16",
    ]);
    let begun = Instant::now();
    process::output(curl.arg("--config").arg(list), LIMIT)?;
    let count = requests.len() as u64;
    Sample::read(&format!(
        "requests={count} bytes={} seconds={}",
        count * RANGE_BYTES,
        begun.elapsed().as_secs_f64()
    ))
}
