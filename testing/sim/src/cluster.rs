//! Three to five nodes share a bucket. Each has the real state machine, log, follower, data objects, rewriter and
//! sweeper, as a leader or as a replica. Before and after each request to the bucket a node may pause, and the others
//! then run for any time. Nodes crash, and lose the bucket.
//!
//! The simulator plays the connections between the nodes: messages are late, overtake each other, and reach any node
//! that believes it leads. It submits commands, so the code for sockets and Kafka's messages does not run here.

mod history;
mod node;

use crate::Report;
use crate::lock::hold;
use crate::past::Past;
use crate::plan::{history_of, ms};
use crate::random::Random;
use crate::schedule::{Schedule, Scheduled};
use history::History;
use node::{Node, PeerMessage};
use ottla_broker::host::{
    DrivenNode, HostOptions, Snapshots, drive, drive_on_bucket, import_data_objects, replay,
};
use ottla_bucket::{Bucket, Clock, MemoryBucket};
use ottla_core::Shard;
use ottla_core::config::Settings;
use ottla_store::{BucketOptions, HistoryReader, MemoryMedium, OpenError, Options, Restore};
use ottla_types::Millis;
use std::ops::Range;
use std::sync::{Arc, Mutex};

/// How often the last leader works without faults: at least, and at most.
const END_ROUNDS: Range<u32> = 30..100;

struct Cluster {
    bucket: MemoryBucket,
    schedule: Schedule<Node>,
    /// The messages that no node has received yet.
    network: Mutex<Vec<PeerMessage>>,
    history: Mutex<History>,
    /// `ottla.history.ms`, or 0.
    window: Millis,
    past: Mutex<Past>,
}

pub(crate) fn run(seed: u64) -> Report {
    let mut random = Random::new(seed);
    let bucket = crate::bucket::create(seed);
    bucket.set_faults(random.pick(&[0, 10, 50]));
    let schedule = Schedule::new(bucket.clone(), random.within(3..6), random);
    let window = history_of(seed).unwrap_or_default();
    let past = Mutex::new(Past::new(window, seed));
    let cluster = Arc::new(Cluster {
        bucket,
        schedule,
        network: Mutex::default(),
        history: Mutex::default(),
        window,
        past,
    });
    cluster.run_nodes();
    cluster.schedule.take_nodes().into_iter().for_each(|node| node.connection.disconnect_after(0));
    if let Err(error) = cluster.check_the_end() {
        hold(&cluster.history).findings.push(format!("at the end, without faults: {error}"));
    }
    let History { findings, counts, .. } = std::mem::take(&mut *hold(&cluster.history));
    let (lines, hash) = cluster.schedule.take_trace();
    Report { seed, hash, findings, figures: counts.into_iter().collect(), lines }
}

impl Scheduled for Cluster {
    type Node = Node;
    const STEPS: u64 = 600;
    const ACTIONS: u64 = 100;
    const PROGRESS_ACTIONS: Range<u64> = 17..100;

    fn schedule(&self) -> &Schedule<Node> {
        &self.schedule
    }

    fn leads(node: &Node) -> bool {
        node.leads()
    }

    fn step(self: &Arc<Self>, node: Option<Node>, action: u64, step: u64) -> Option<Node> {
        match node {
            None => self.start(step).inspect_err(|error| hold(&self.history).note_failure(error)).ok(),
            Some(node) => node.step(self, action),
        }
    }
}

impl Cluster {
    fn random(&self, range: Range<u64>) -> u64 {
        self.schedule.random(range)
    }

    fn now(&self) -> Millis {
        Millis(1_700_000_000_000 + self.bucket.now().as_millis() as i64)
    }

    /// Each process has settings of its own, because applying a record must not depend on them.
    fn options(&self) -> HostOptions {
        let given = [
            ("ottla.bucket.delete.delay.ms", 0),
            ("ottla.history.ms", self.window.0.unsigned_abs()),
            ("ottla.rewrite.buffer.bytes", 65_536),
            ("ottla.runs.max", self.random(2..8)),
            ("ottla.tail.max.batches", self.random(10..80)),
            ("ottla.tail.max.bytes", 1),
        ];
        let given = given.map(|(name, value)| (name.to_owned(), value.to_string())).into();
        let recent = self.random(0..2) as usize * (1 << 20);
        HostOptions {
            settings: Settings::from_configs(&given).unwrap_or_default(),
            log: Options { segment_size: 64 << 10, recent, log_id: Some(1), ..Options::memory() },
            cluster_id: "A".repeat(22),
            snapshots: Snapshots::every(self.random(32..256) << 10),
        }
    }

    /// Restores some of the recorded instants. No node runs meanwhile.
    fn check_past(&self) {
        let mut past = hold(&self.past);
        if past.samples.is_empty() {
            return;
        }
        let reader = HistoryReader::of_bucket(&self.bucket.client());
        let checked = reader.map_err(Into::into).and_then(|reader| past.check(&reader, self.now()));
        let mut history = hold(&self.history);
        history.findings.extend(checked.err().map(|error| format!("the past is not restored: {error}")));
        history.counts.insert("instants restored in clusters", past.restores);
    }

    /// `life` identifies the process.
    fn start(self: &Arc<Self>, life: u64) -> Result<Node, OpenError> {
        let connection = self.connect();
        let bucket = BucketOptions {
            cache_bytes: self.random(0..3) * 10_000,
            delete_delay: ms(self.random(0..2) * 3000),
            ..BucketOptions::new(connection.client(), self.random(0..u64::MAX))
        };
        Ok(Node::new(self, life, connection, drive_on_bucket(bucket, self.options(), &|| self.now())?))
    }

    /// A restored folder and a last leader must have every acknowledged batch, and no orphan may remain.
    fn check_the_end(self: &Arc<Self>) -> Result<(), OpenError> {
        self.bucket.set_faults(0);
        self.bucket.complete_late_writes();
        hold(&self.network).clear();
        let mut node = self.start(u64::MAX)?;
        // A job may release an object in any round, and the sweep follows some rounds later.
        for round in 0..END_ROUNDS.end {
            if round >= END_ROUNDS.start && self.deletable_orphans(&node)?.is_empty() {
                break;
            }
            self.bucket.sleep(ms(3000));
            node = node.work(self).ok_or(OpenError::Refused("the last node has ended"))?;
        }
        let orphans = self.deletable_orphans(&node)?;
        hold(&self.history).findings.extend(orphans.into_iter().map(|key| format!("orphan: {key}")));
        node::read_everything(self, &node.driven);
        node::read_everything(self, &self.restore()?);
        Ok(())
    }

    fn deletable_orphans(&self, node: &Node) -> Result<Vec<String>, OpenError> {
        Ok(self.orphans(node)?.into_iter().filter(|key| !self.bucket.is_held(key)).collect())
    }

    /// The keys of the data objects that the leader's state does not refer to.
    fn orphans(&self, node: &Node) -> Result<Vec<String>, OpenError> {
        let DrivenNode::Leader(leader) = &node.driven else {
            return Err(OpenError::Refused("no node leads"));
        };
        let referenced = leader.shard().needed_objects().referenced;
        let is_needed = |key: &str| {
            key.trim_start_matches("data/").parse().is_ok_and(|number| referenced.contains(&number))
        };
        let keys = self.bucket.list("data/", "")?.into_iter().map(|object| object.key);
        Ok(keys.filter(|key| !is_needed(key)).collect())
    }

    fn restore(&self) -> Result<DrivenNode, OpenError> {
        let client = self.bucket.client();
        let folder = Arc::new(MemoryMedium::new());
        let mut shard = Shard::new(Settings::default());
        let restore = Restore::replay(&client, &|_| {}, &mut |item| replay(&mut shard, &item))?;
        let runs = shard.partitions().runs().map(|(run, _)| run).collect();
        let objects = restore.data_objects(&Vec::from_iter(shard.partitions().objects()))?;
        restore.copy(folder.clone(), &|from, to| shard.partitions().needs_log(from, to), Some(&runs))?;
        import_data_objects(folder.clone(), objects)?;
        Ok(DrivenNode::Leader(Box::new(drive(folder, self.options(), self.now())?)))
    }
}
