//! The plan of a run, drawn from its seed: sizes, speeds, clients, and the rates of faults.

use crate::pipe::Latency;
use crate::random::Random;
use crate::{
    BACKFILL_SEEDS, BUCKET_SEEDS, CHAIN_SEEDS, EARLY_ACK_SEEDS, HISTORY_SEEDS, LATE_BATCHES_SEEDS,
    LIBRDKAFKA_SEEDS, NETWORKED_SEEDS, OUTBOX_SEEDS, RECOVERY_SEEDS, REGISTRY_SEEDS, TAKEOVER_SEEDS,
    WAL_SEEDS,
};
use ottla_broker::host::{HostOptions, Snapshots};
use ottla_core::config::Settings;
use ottla_store::{Durability, Options};
use ottla_types::Millis;
use std::collections::BTreeMap;
use std::time::Duration;

/// The parameters of a run.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    pub(crate) seed: u64,
    /// Partitions of each topic.
    pub(crate) partitions: i32,
    pub(crate) crew: Crew,
    pub(crate) faults: Faults,
    pub(crate) latency: Latency,
    pub(crate) disk: Latency,
    segment_size: u64,
    recent: usize,
    zero_fill: bool,
    /// Syncs are left to the system: acknowledged records survive the process, not the machine.
    pub(crate) lazy: bool,
    snapshots: Snapshots,
    rebalance_delay: u64,
    pub(crate) cleaner: Cleaner,
    /// Batches that the tail may hold: rewriting begins at half.
    pub(crate) tail_batches: u64,
    /// Runs before small ones are merged.
    runs: u64,
    /// Milliseconds that a part may span.
    part_span: u64,
    /// Every segment is adopted, and swept soon afterwards.
    adopts_all: bool,
    /// How many of a thousand occasions to continue a job are skipped, so that the data it reads grows old.
    pub(crate) slow_jobs: u64,
    /// The log begins with transactional ids whose epochs are nearly exhausted.
    pub(crate) exhausted_epochs: bool,
    /// Each life of a group member uses one of these.
    pub(crate) protocols: &'static [Protocol],
    /// `group.share.delivery.count.limit`.
    pub(crate) delivery_limit: i16,
    /// All transactional producers behave as librdkafka, and their applications abort without a flush.
    pub(crate) librdkafka: Option<Purge>,
    /// Bytes that are added to each value.
    pub(crate) padding: usize,
    /// None for a single broker.
    pub(crate) cluster: Option<ClusterPlan>,
}

/// The number of nodes of a cluster with a network.
pub(crate) const NODES: usize = 3;

/// The parameters of such a cluster.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClusterPlan {
    /// Nodes have one fault at a time, and the other nodes must serve during it.
    pub(crate) has_single_events: bool,
    /// How many of a thousand requests to the bucket have each kind of fault, unless there are single events.
    pub(crate) bucket_faults: u64,
    /// `ottla.cluster.inline.max.bytes`: with 0, replicas write all batches to data objects.
    inline_bytes: u64,
    /// `ottla.cluster.flush.ms`.
    flush_ms: u64,
}

/// How many batches of one partition may be unanswered when an application of librdkafka aborts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purge {
    OneBatch,
    /// A later one of them can enter the next transaction, and version 1 of transactions cannot tell.
    SeveralBatches,
}

/// The protocol of a member that owns partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    Classic,
    Consumer,
    Streams,
}

/// The session timeout of all members, in milliseconds.
pub(crate) const SESSION: u64 = 6000;
/// The lock duration of the share group, in milliseconds.
pub(crate) const LOCK_DURATION: u64 = 2000;

/// The compaction settings of the table.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Cleaner {
    /// `log.cleaner.backoff.ms`.
    pub(crate) backoff: u64,
    /// `delete.retention.ms`.
    pub(crate) retention: u64,
    /// `min.cleanable.dirty.ratio`.
    pub(crate) ratio: &'static str,
}

/// The number of clients of each kind.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Crew {
    pub(crate) senders: u64,
    /// Producers without idempotence.
    pub(crate) plain_senders: u64,
    pub(crate) transactors: u64,
    /// Transactional producers that send the records of an aborted transaction again.
    pub(crate) repeaters: u64,
    /// Transformers that read partitions of their own.
    pub(crate) transformers: u64,
    /// Transformers that share partitions as a group.
    pub(crate) members: u64,
    pub(crate) readers: u64,
    pub(crate) consumers: u64,
    /// Clients that fill, empty and delete topics.
    pub(crate) topic_churn: u64,
    /// Clients of the schema registry.
    pub(crate) registrars: u64,
    /// Clients that write to the compacted topic.
    pub(crate) table_writers: u64,
    pub(crate) share_consumers: u64,
    /// Members of a group that only take and release partitions.
    pub(crate) owners: u64,
    /// Operations of each client.
    pub(crate) ops: u64,
}

const NO_CLIENTS: Crew = Crew {
    senders: 0,
    plain_senders: 0,
    transactors: 0,
    repeaters: 0,
    transformers: 0,
    members: 0,
    readers: 0,
    consumers: 0,
    topic_churn: 0,
    registrars: 0,
    table_writers: 0,
    share_consumers: 0,
    owners: 0,
    ops: 0,
};

/// The rates of faults.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Faults {
    /// How many of a thousand requests lose their connection.
    pub(crate) network: u64,
    /// How many of a thousand operations end with a crash or a pause of their client.
    pub(crate) clients: u64,
    /// Average milliseconds between faults of the machine; none for no faults.
    pub(crate) machine: Option<u64>,
    pub(crate) disk_errors: bool,
    pub(crate) disk_full: bool,
    pub(crate) clock: bool,
}

impl Plan {
    pub(crate) fn of(seed: u64) -> Plan {
        let mut random = Random::new(seed);
        let c = &mut random;
        let crew = Crew {
            senders: c.within(1..4),
            transactors: c.within(0..4),
            transformers: c.within(0..3),
            members: c.pick(&[0, 0, 1, 2, 3]),
            readers: c.within(1..4),
            consumers: c.pick(&[0, 0, 1, 2]),
            topic_churn: c.pick(&[0, 0, 1, 2]),
            ops: c.within(4..20),
            ..NO_CLIENTS
        };
        let faults = Faults {
            network: c.pick(&[0, 5, 20, 60, 150]),
            clients: c.pick(&[0, 10, 50, 150]),
            machine: c.pick(&[None, Some(300), Some(800), Some(2000), Some(5000)]),
            disk_errors: c.per_mille(300),
            disk_full: c.per_mille(200),
            clock: c.per_mille(200),
        };
        let mut plan = Plan {
            seed,
            partitions: c.within(1..4) as i32,
            crew,
            faults,
            latency: Latency { usual: c.pick(&[0, 1, 5, 20]), slow: c.pick(&[0, 10, 100]) },
            disk: Latency { usual: c.pick(&[0, 1, 4, 15]), slow: c.pick(&[0, 10, 50]) },
            segment_size: c.pick(&[64 << 10, 64 << 10, 256 << 10, 1 << 20]),
            recent: c.pick(&[0, 16 << 10, 1 << 20]),
            zero_fill: c.per_mille(200),
            lazy: c.per_mille(100),
            snapshots: Snapshots {
                every: c.pick(&[16 << 10, 64 << 10, 256 << 10, 64 << 20]),
                after: Millis(c.pick(&[500, 5000, 60_000])),
                piece: c.pick(&[1, 4, 16, 1024]),
            },
            rebalance_delay: c.pick(&[0, 100, 1000]),
            cleaner: Cleaner { backoff: 0, retention: 0, ratio: "0" },
            tail_batches: 1_000_000,
            runs: 128,
            part_span: 604_800_000,
            adopts_all: false,
            slow_jobs: 0,
            exhausted_epochs: false,
            protocols: &[Protocol::Classic],
            delivery_limit: 5,
            librdkafka: None,
            padding: 0,
            cluster: None,
        };
        plan.crew.table_writers = c.pick(&[0, 1, 1, 2]);
        plan.cleaner = Cleaner {
            backoff: c.pick(&[20, 200, 2000]),
            retention: c.pick(&[0, 3000, 60_000]),
            ratio: c.pick(&["0", "0", "0.3"]),
        };
        plan.tail_batches = c.pick(&[10, 10, 20, 50, 1_000_000]);
        plan.runs = c.pick(&[2, 2, 5, 128]);
        plan.part_span = c.pick(&[1, 500, 604_800_000]);
        plan.slow_jobs = c.pick(&[0, 0, 500, 900]);
        plan.exhausted_epochs = c.per_mille(250) && seed < BUCKET_SEEDS;
        plan.add_kind_of_seed(c);
        plan
    }

    /// Adds what the range of the seed stands for.
    fn add_kind_of_seed(&mut self, c: &mut Random) {
        let seed = self.seed;
        match seed {
            ..LIBRDKAFKA_SEEDS => self.specialize(c),
            LIBRDKAFKA_SEEDS..NETWORKED_SEEDS => self.aborts_without_flush(Purge::OneBatch, c),
            _ if history_of(seed).is_some() => self.specialize(c),
            REGISTRY_SEEDS..WAL_SEEDS if seed % 2 == 1 => self.specialize(c),
            NETWORKED_SEEDS..LATE_BATCHES_SEEDS => self.networked_cluster(c),
            LATE_BATCHES_SEEDS..EARLY_ACK_SEEDS => self.aborts_without_flush(Purge::SeveralBatches, c),
            EARLY_ACK_SEEDS..RECOVERY_SEEDS => self.early_acks(c),
            RECOVERY_SEEDS..OUTBOX_SEEDS => self.recoveries(c),
            OUTBOX_SEEDS..CHAIN_SEEDS => self.outbox(c),
            CHAIN_SEEDS..BACKFILL_SEEDS => self.recoveries(c),
            BACKFILL_SEEDS.. => self.backfill(c),
        }
        self.crew.registrars = if (REGISTRY_SEEDS..WAL_SEEDS).contains(&seed) { 3 } else { 0 };
    }

    /// Lets most runs concentrate on one part of the broker.
    fn specialize(&mut self, c: &mut Random) {
        match c.within(0..8) {
            0 => self.pieces(c),
            1 => self.rewriting(c),
            2 => self.rebalances(c),
            3 => self.broker_side_assignment(c),
            4 => (self.crew.share_consumers, self.delivery_limit) = (c.within(2..5), c.pick(&[2, 3, 5])),
            5 if c.per_mille(400) => self.large_batches(c),
            6 if !self.has_bucket() => self.adoption(c),
            _ => {}
        }
    }

    /// Batches that are large enough to be read ahead, and that readers do not find in memory.
    fn large_batches(&mut self, c: &mut Random) {
        self.crew = Crew { senders: 2, transactors: 1, readers: 2, ops: 8, ..NO_CLIENTS };
        self.partitions = 1;
        self.padding = c.pick(&[2500, 4500]);
        self.segment_size = 64 << 10;
        self.recent = 0;
        self.faults.machine = c.pick(&[None, None, None, self.faults.machine]);
    }

    /// Producers of librdkafka on a bad network, and a broker that often starts from a recent snapshot.
    fn aborts_without_flush(&mut self, purge: Purge, c: &mut Random) {
        self.librdkafka = Some(purge);
        self.partitions = c.pick(&[1, 1, 2]);
        self.crew = Crew {
            transactors: c.within(1..3),
            repeaters: 2,
            transformers: c.within(0..2),
            readers: 1,
            ops: 25,
            ..NO_CLIENTS
        };
        self.faults.network = c.pick(&[150, 300]);
        self.faults.clients = c.pick(&[0, 10]);
        self.faults.machine = c.pick(&[None, Some(2000), Some(5000)]);
        self.snapshots.after = Millis(500);
    }

    /// Producers, transformers and readers on three nodes.
    fn networked_cluster(&mut self, c: &mut Random) {
        let has_single_events = c.per_mille(300);
        self.cluster = Some(ClusterPlan {
            has_single_events,
            bucket_faults: c.pick(&[0, 10, 50]),
            inline_bytes: c.pick(&[0, 0, 131_072]),
            flush_ms: c.pick(&[5, 50, 250]),
        });
        self.librdkafka = c.pick(&[None, None, Some(Purge::OneBatch)]);
        self.crew = Crew {
            senders: 1,
            plain_senders: 1,
            transactors: c.within(1..3),
            repeaters: u64::from(self.librdkafka.is_some()),
            transformers: c.within(1..3),
            members: c.pick(&[0, 0, 2]),
            readers: 1,
            ops: c.within(8..16),
            ..NO_CLIENTS
        };
        self.faults.network = if has_single_events { 0 } else { c.pick(&[0, 20, 60]) };
        self.faults.clients = c.pick(&[0, 10, 50]);
        self.faults.machine = c.pick(&[Some(2000), Some(5000)]);
        self.disk = Latency { usual: c.pick(&[5, 20, 50]), slow: c.pick(&[0, 10]) };
        self.lazy = false;
        self.snapshots.every = c.pick(&[256 << 10, 1 << 20]);
        self.snapshots.after = Millis(c.pick(&[5000, 60_000]));
    }

    /// Busy transformers on a log that is slower than their network, so that a crash finds acknowledged steps which are
    /// not durable.
    fn early_acks(&mut self, c: &mut Random) {
        if self.seed.is_multiple_of(8) {
            self.disk = Latency { usual: c.pick(&[4, 50, 200]), slow: c.pick(&[0, 50]) };
            self.faults.machine = c.pick(&[Some(800), Some(2000), Some(5000)]);
        } else {
            self.networked_cluster(c);
            self.disk = Latency { usual: c.pick(&[20, 50, 200]), slow: 0 };
            self.faults.network = c.pick(&[0, 0, 20]);
            self.faults.clients = c.pick(&[0, 0, 10]);
        }
        self.librdkafka = None;
        self.latency.usual = c.pick(&[0, 1, 5]);
        self.crew = Crew {
            senders: 2,
            transactors: c.within(0..2),
            transformers: 3,
            members: c.pick(&[0, 0, 2]),
            readers: 2,
            ops: c.within(40..70),
            ..NO_CLIENTS
        };
    }

    /// Whether the leader and its witness can fail together, so that a step which was acknowledged early can be lost.
    pub(crate) fn may_lose_steps(&self) -> bool {
        self.has_early_acks() && self.cluster.is_some() && self.seed.is_multiple_of(2)
    }

    pub(crate) fn has_early_acks(&self) -> bool {
        (EARLY_ACK_SEEDS..RECOVERY_SEEDS).contains(&self.seed)
    }

    /// The clients are those of [`crate::recoveries`] or [`crate::chain`]. Other faults are rare, so that groups and
    /// producers last from a backup until its restoration.
    fn recoveries(&mut self, c: &mut Random) {
        self.crew = Crew { ops: 40, ..NO_CLIENTS };
        self.faults = Faults {
            network: c.pick(&[0, 0, 20]),
            clients: 0,
            machine: c.pick(&[None, Some(5000)]),
            disk_errors: false,
            disk_full: false,
            clock: false,
        };
        self.protocols = c.pick(&[&[Protocol::Classic][..], &[Protocol::Consumer], &[Protocol::Streams]]);
    }

    pub(crate) fn has_recoveries(&self) -> bool {
        (RECOVERY_SEEDS..OUTBOX_SEEDS).contains(&self.seed)
    }

    /// The relay is the only producer. Small segments make it publish a large transaction in pieces.
    fn outbox(&mut self, c: &mut Random) {
        self.lazy = c.per_mille(400);
        if self.seed % 4 >= 2 {
            self.networked_cluster(c);
        }
        self.crew = NO_CLIENTS;
        self.segment_size = 64 << 10;
        self.faults.machine = c.pick(&[Some(3000), Some(8000)]);
        self.faults.clock = false;
    }

    pub(crate) fn has_outbox(&self) -> bool {
        (OUTBOX_SEEDS..BACKFILL_SEEDS).contains(&self.seed)
    }

    pub(crate) fn has_chain(&self) -> bool {
        (CHAIN_SEEDS..BACKFILL_SEEDS).contains(&self.seed)
    }

    /// A disk that has adopted segments in every other seed, and a machine that ends often.
    fn backfill(&mut self, c: &mut Random) {
        if self.seed.is_multiple_of(2) {
            self.adoption(c);
        } else {
            self.specialize(c);
        }
        self.crew.ops = self.crew.ops.max(20);
        self.faults.machine = c.pick(&[Some(300), Some(800), Some(2000)]);
    }

    /// Whether the broker begins without a bucket, and gets an archive later.
    pub(crate) fn has_backfill(&self) -> bool {
        self.seed >= BACKFILL_SEEDS
    }

    pub(crate) fn deletes_outbox_rows(&self) -> bool {
        self.seed % 5 != 4
    }

    pub(crate) fn changes_publication(&self) -> bool {
        self.seed.is_multiple_of(3) && !self.has_chain()
    }

    /// In a third of the clusters, the topics take the paths in turn, so that transactions span them.
    pub(crate) fn write_path(&self, topic: usize) -> Option<&'static str> {
        let turn = (self.seed / 3 % 3) as usize + topic;
        (self.cluster.is_some() && self.seed.is_multiple_of(3)).then_some(["fast", "cheap", "auto"][turn % 3])
    }

    pub(crate) fn has_wal(&self) -> bool {
        (WAL_SEEDS..LATE_BATCHES_SEEDS).contains(&self.seed)
            || (self.has_early_acks() && matches!(self.seed % 8, 3 | 6))
            || (self.has_outbox() && self.seed % 4 == 3)
    }

    /// Consumer groups, streams groups, or groups that migrate between the classic and the consumer protocol.
    fn broker_side_assignment(&mut self, c: &mut Random) {
        if c.per_mille(500) {
            self.rebalances(c);
        }
        self.crew.owners = 3;
        self.protocols = c.pick(&[
            &[Protocol::Consumer][..],
            &[Protocol::Streams],
            &[Protocol::Consumer, Protocol::Classic],
        ]);
    }

    /// Continuous snapshots in many pieces, while topics are created and deleted, and a machine that ends often.
    fn pieces(&mut self, c: &mut Random) {
        self.snapshots = Snapshots { every: c.pick(&[8 << 10, 16 << 10]), after: Millis(500), piece: 1 };
        self.disk = Latency { usual: c.pick(&[1, 4]), slow: 10 };
        self.crew.topic_churn = c.within(1..4);
        self.faults.machine = c.pick(&[Some(300), Some(800)]);
    }

    /// Data that is moved to runs and deleted again, in small segments that snapshots soon release.
    fn rewriting(&mut self, c: &mut Random) {
        self.snapshots = Snapshots { every: 16 << 10, after: Millis(500), piece: c.pick(&[16, 1024]) };
        self.segment_size = 64 << 10;
        self.runs = 2;
        self.slow_jobs = c.pick(&[0, 700, 950]);
        self.faults.machine = c.pick(&[Some(300), Some(800)]);
        self.crew.topic_churn = c.within(1..4);
        self.tail_batches = c.pick(&[10, 20, 1_000_000]);
        if self.tail_batches > 1000 {
            // Whole segments hold only records that are deleted while they are rewritten.
            self.crew = Crew { readers: 1, topic_churn: c.within(1..3), ops: 50, ..NO_CLIENTS };
            self.disk = Latency { usual: 15, slow: 10 };
            self.slow_jobs = 950;
            self.faults.machine = Some(5000);
        }
    }

    /// Batches that stay in their segments, beside others that are copied or deleted and then punched out.
    fn adoption(&mut self, c: &mut Random) {
        self.adopts_all = true;
        self.segment_size = 64 << 10;
        self.recent = 0;
        self.tail_batches = 1_000_000;
        self.part_span = c.pick(&[500, 604_800_000, 604_800_000]);
        self.lazy = c.per_mille(300);
        self.crew.topic_churn = c.within(1..3);
        self.faults.machine = c.pick(&[None, Some(800), Some(2000)]);
    }

    /// A group whose members are removed in the middle of transactions that last longer than their sessions.
    fn rebalances(&mut self, c: &mut Random) {
        self.partitions = c.within(2..4) as i32;
        self.crew.members = c.within(2..4);
        self.crew.transformers = 0;
        self.crew.ops = c.within(10..20);
        self.faults.clients = c.pick(&[100, 250]);
        self.faults.machine = c.pick(&[None, Some(5000)]);
        self.faults.clock = false;
    }

    /// Whether the log is in a bucket, or has its archive there.
    pub(crate) fn has_bucket(&self) -> bool {
        (BUCKET_SEEDS..TAKEOVER_SEEDS).contains(&self.seed)
            || (history_of(self.seed).is_some() && self.seed % 4 < 2)
            || self.has_chain()
            || self.cluster.is_some()
    }

    /// Whether the bucket is the archive of a disk.
    pub(crate) fn has_archive(&self) -> bool {
        self.seed % 2 == 1 || self.has_chain() || self.has_backfill()
    }

    /// Whether every read of the storage succeeds.
    pub(crate) fn has_faultless_disk(&self) -> bool {
        self.faults.machine.is_none() && !self.has_bucket()
    }

    pub(crate) fn host(&self) -> HostOptions {
        let log = Options {
            segment_size: self.segment_size,
            recent: self.recent,
            zero_fill: self.zero_fill,
            threads: false,
            durability: if self.lazy { Durability::Os } else { Durability::Sync },
            log_id: Some(self.seed ^ 0x10_6d),
            ..Options::disk()
        };
        HostOptions {
            settings: self.settings(),
            log,
            cluster_id: "simulated-cluster-0000".to_owned(),
            snapshots: self.snapshots,
        }
    }

    pub(crate) fn settings(&self) -> Settings {
        let mut given: BTreeMap<String, String> = [
            ("group.initial.rebalance.delay.ms", self.rebalance_delay.to_string()),
            ("group.share.delivery.count.limit", self.delivery_limit.to_string()),
            ("group.share.min.record.lock.duration.ms", LOCK_DURATION.to_string()),
            ("group.share.partition.max.record.locks", "100".to_owned()),
            ("group.share.record.lock.duration.ms", LOCK_DURATION.to_string()),
            ("group.streams.initial.rebalance.delay.ms", self.rebalance_delay.to_string()),
            ("log.cleaner.backoff.ms", self.cleaner.backoff.to_string()),
            ("log.retention.check.interval.ms", "5000".to_owned()),
            ("log.roll.ms", self.part_span.to_string()),
            // In two of five seeds, jobs are divided into shares.
            ("num.io.threads", [2, 4, 2, 8, 2][(self.seed % 5) as usize].to_string()),
            // In a third of the seeds every partition that is not compacted is adopted, and in a third some are.
            ("ottla.adopt.min.batch.bytes", [65_536, 0, 600][(self.seed % 3) as usize].to_string()),
            ("ottla.rewrite.buffer.bytes", "65536".to_owned()),
            // In four of seven seeds, merges take several slices and compaction passes several steps.
            (
                "ottla.run.max.bytes",
                [1024, 1 << 30, 1024, 1 << 30, 2048, 1 << 30, 16_384][(self.seed % 7) as usize].to_string(),
            ),
            ("ottla.runs.max", self.runs.to_string()),
            ("ottla.tail.max.batches", self.tail_batches.to_string()),
            ("ottla.tail.max.bytes", "1".to_owned()),
        ]
        .map(|(name, value)| (name.to_owned(), value))
        .into();
        for group_type in ["consumer", "share", "streams"] {
            let times = [
                ("min.session.timeout", SESSION),
                ("session.timeout", SESSION),
                ("assignment.interval", self.rebalance_delay),
            ];
            given.extend(
                times.map(|(name, millis)| (format!("group.{group_type}.{name}.ms"), millis.to_string())),
            );
        }
        if self.adopts_all {
            given.insert("ottla.adopt.min.batch.bytes".to_owned(), "0".to_owned());
            given.insert("ottla.erase.delay.ms".to_owned(), "100".to_owned());
            given.remove("ottla.run.max.bytes");
        }
        if self.has_outbox() {
            given.insert("num.partitions".to_owned(), "3".to_owned());
            given.insert("ottla.outbox.model.url".to_owned(), "postgres://model".to_owned());
            given.insert("ottla.outbox.model.delete".to_owned(), self.deletes_outbox_rows().to_string());
        }
        if self.has_early_acks() {
            given.insert("ottla.transactions.early.ack.pattern".to_owned(), ".*".to_owned());
        }
        if let Some(window) = history_of(self.seed) {
            given.insert("ottla.history.ms".to_owned(), window.0.to_string());
            given.insert("ottla.erase.delay.ms".to_owned(), "500".to_owned());
        }
        if let Some(cluster) = self.cluster {
            let limits = [
                ("ottla.cluster.flush.ms", cluster.flush_ms.to_string()),
                ("ottla.cluster.inline.max.bytes", cluster.inline_bytes.to_string()),
            ];
            // A limit that is not given adapts to the clients.
            let defaults = Settings::default();
            let changed =
                limits.into_iter().filter(|(key, value)| defaults.value(key).as_ref() != Some(value));
            given.extend(changed.map(|(key, value)| (key.to_owned(), value)));
        }
        Settings::from_configs(&given).unwrap_or_default()
    }
}

/// `ottla.history.ms`, if the brokers of a seed keep a history.
pub(crate) fn history_of(seed: u64) -> Option<Millis> {
    let window = [16_000, 3000, 16_000, 48_000, 8000][(seed % 5) as usize];
    (HISTORY_SEEDS..WAL_SEEDS).contains(&seed).then_some(Millis(window))
}

/// A span in milliseconds.
pub(crate) fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}
