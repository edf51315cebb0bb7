//! Three nodes compete for the log in one bucket. They append, read, write snapshots and runs, delete, stop and crash.
//! Before and after each request a node may pause, and the other nodes then run for any time.
//!
//! The state of a node is the list of all records. The nodes have no clients: this exercises the store alone.

use crate::Report;
use crate::lock::hold;
use crate::plan::ms;
use crate::random::Random;
use crate::schedule::{Schedule, Scheduled};
use ottla_bucket::{Bucket, Clock, MemoryBucket};
use ottla_store::{BucketOptions, Callbacks, Location, Log, OpenError, Options, ReplayItem};
use ottla_types::record::{GroupDeleted, GroupRecord, LogRecord};
use std::ops::Range;
use std::sync::{Arc, Mutex};

/// Fills half of a segment.
const LARGE_RECORD_BYTES: usize = 30_000;

/// A run of the epoch before the first leader.
const HELD_ORPHAN: &str = "run/00000000000000000001";

struct Cluster {
    bucket: MemoryBucket,
    schedule: Schedule<Node>,
    history: Mutex<History>,
}

#[derive(Default)]
struct History {
    /// The longest state that a node has acknowledged.
    acknowledged: Vec<String>,
    takeovers: u64,
    depositions: u64,
    findings: Vec<String>,
}

struct Node {
    connection: MemoryBucket,
    log: Log,
    state: Vec<String>,
}

pub(crate) fn run(seed: u64) -> Report {
    let mut random = Random::new(seed);
    let bucket = crate::bucket::create(seed);
    bucket.set_faults(random.pick(&[0, 20, 100]));
    let schedule = Schedule::new(bucket.clone(), 3, random);
    let cluster = Arc::new(Cluster { bucket, schedule, history: Mutex::default() });
    cluster.run_nodes();
    cluster.schedule.take_nodes().into_iter().for_each(|node| node.connection.disconnect_after(0));
    if cluster.sweep().is_none() {
        cluster.find("no node can lead although nothing fails".to_owned());
    }
    let History { acknowledged, takeovers, depositions, findings } =
        std::mem::take(&mut *hold(&cluster.history));
    let (lines, hash) = cluster.schedule.take_trace();
    let mut figures = vec![
        ("records", acknowledged.len() as u64),
        ("takeovers", takeovers),
        ("deposed leaders", depositions),
    ];
    figures.push(("requests", cluster.bucket.properties().requests.values().sum()));
    Report { seed, hash, findings, figures, lines }
}

impl Scheduled for Cluster {
    type Node = Node;
    const STEPS: u64 = 400;
    const ACTIONS: u64 = 24;
    const PROGRESS_ACTIONS: Range<u64> = 9..24;

    fn schedule(&self) -> &Schedule<Node> {
        &self.schedule
    }

    fn leads(_: &Node) -> bool {
        true
    }

    fn step(self: &Arc<Self>, node: Option<Node>, action: u64, step: u64) -> Option<Node> {
        let Some(mut node) = node else { return self.start() };
        if self.act(&mut node, action, step).is_some() {
            return Some(node);
        }
        hold(&self.history).depositions += u64::from(node.log.reader().is_deposed());
        if let Some(failure) = node.log.failure().filter(|failure| failure.error.contains("did not write")) {
            self.find(format!("a leader reports damage: {failure}"));
        }
        None
    }
}

impl Cluster {
    fn random(&self, range: Range<u64>) -> u64 {
        self.schedule.random(range)
    }

    fn find(&self, finding: String) {
        hold(&self.history).findings.push(finding);
    }

    fn start(self: &Arc<Self>) -> Option<Node> {
        let connection = self.connect();
        let mut state = Vec::new();
        let location = Location::Bucket(BucketOptions::new(connection.client(), self.random(0..u64::MAX)));
        let options =
            Options { segment_size: 64 << 10, threads: false, log_id: Some(1), ..Options::memory() };
        let opened = Log::open(location, options, Callbacks::none(), &mut |item| {
            let (ReplayItem::Snapshot(record) | ReplayItem::Entry(_, record)) = item;
            if let LogRecord::Groups(GroupRecord::Deleted(record)) = record {
                state.extend(record.group_id.split(' ').next().map(str::to_owned));
            }
        });
        let runs = state.iter().filter_map(|name| name.strip_prefix("run-")?.parse().ok()).collect();
        match opened.and_then(|opened| opened.log.runs().settle(&runs).map(|_| opened.log)) {
            Ok(log) => {
                hold(&self.history).takeovers += 1;
                return Some(Node { connection, log, state });
            }
            Err(OpenError::Outdated | OpenError::Bucket(_) | OpenError::Medium { .. }) => {}
            Err(error) => self.find(format!("the log does not open: {error}")),
        }
        None
    }

    /// None if the node stops.
    fn act(&self, node: &mut Node, action: u64, step: u64) -> Option<()> {
        match action {
            0 => return None,
            1 => node.connection.disconnect_after(self.random(0..4) as u32),
            2 => self.bucket.sleep(ms(self.random(0..3000))),
            3 => {
                let number = node.log.runs().next_number();
                node.log.runs().writer(number).ok()?.finish().ok()?;
                self.append(node, format!("run-{number}"), 0)?;
            }
            4..9 => self.reply(node)?,
            9..13 => node.snapshot_and_free()?,
            // The first round finds the orphans of earlier epochs, and the second deletes them.
            13..15 => (0..2).for_each(|_| node.log.drive_maintenance()),
            _ => self.append(node, step.to_string(), self.random(0..2) as usize * LARGE_RECORD_BYTES)?,
        }
        Some(())
    }

    fn append(&self, node: &mut Node, name: String, padding: usize) -> Option<()> {
        node.log.append(&record(name.clone() + &" ".repeat(padding))).ok()?;
        node.state.push(name);
        self.reply(node)
    }

    /// Shows the node's state to a client, as the host would, and checks that the history is linearizable.
    fn reply(&self, node: &mut Node) -> Option<()> {
        let known_before = hold(&self.history).acknowledged.len();
        if node.log.reply_position() > node.log.durable() {
            node.log.flush().ok()?;
        }
        let mut history = hold(&self.history);
        if let Some((lost, _)) =
            history.acknowledged.iter().zip(&node.state).find(|(one, other)| one != other)
        {
            let finding = format!("lost-write: record {lost}");
            history.findings.push(finding);
        } else if node.state.len() < known_before {
            history.findings.push(format!("stale-read: {} of {known_before} records", node.state.len()));
        } else if node.state.len() > history.acknowledged.len() {
            history.acknowledged.clone_from(&node.state);
        }
        Some(())
    }

    /// Checks that a last leader deletes all objects of earlier epochs, except seals and runs that are in use. One
    /// orphan cannot be deleted, which must not protect the others.
    fn sweep(self: &Arc<Self>) -> Option<()> {
        self.bucket.set_faults(0);
        self.bucket.complete_late_writes();
        let earlier = self.bucket.with_objects(|objects| objects.clone());
        self.bucket.with_objects(|objects| objects.insert(HELD_ORPHAN.to_owned(), "run".into()));
        self.bucket.set_held(vec![HELD_ORPHAN.to_owned()]);
        let mut node = self.start()?;
        for round in 0..6 {
            self.append(&mut node, format!("last-{round}"), LARGE_RECORD_BYTES)?;
            node.snapshot_and_free()?;
        }
        for (key, bytes) in self.bucket.with_objects(|objects| objects.clone()) {
            let run =
                key.strip_prefix("run/").map(|number| format!("run-{}", number.trim_start_matches('0')));
            let is_needed = key == "identity"
                || bytes.starts_with(b"OTSEAL")
                || run.is_some_and(|run| node.state.contains(&run));
            if earlier.contains_key(&key) && !is_needed && !self.bucket.is_held(&key) {
                self.find(format!("orphan: {key}"));
            }
        }
        Some(())
    }
}

impl Node {
    fn snapshot_and_free(&mut self) -> Option<()> {
        self.log.snapshotter().write(self.log.end(), &mut self.state.iter().cloned().map(record)).ok()?;
        self.log.free_segments(&self.log.segments());
        self.log.drive_maintenance();
        Some(())
    }
}

fn record(group_id: String) -> LogRecord {
    LogRecord::Groups(GroupRecord::Deleted(GroupDeleted { group_id }))
}
