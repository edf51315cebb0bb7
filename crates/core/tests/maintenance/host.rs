//! A model of the host: appends batches without bytes, polls the planner, and lets its jobs take time.

use crate::maintenance::reads::read_bytes;
use crate::maintenance::store::Store;
use bytes::Bytes;
use ottla_core::catalog::{CreateTopics, NewTopic};
use ottla_core::config::Settings;
use ottla_core::maintenance::{
    Action, Conditions, ErasureGoal, Job, JobCost, JobFailure, JobId, JobKind, Planner, ReplayBounds,
    Storage, Tail, Task,
};
use ottla_core::partitions::{InstallParts, Partition, PartitionCommand};
use ottla_core::{Command, Effect, Effects, Input, RecordPosition, Shard, Ticket, TicketId};
use ottla_types::record::{BatchAppended, BatchReferenced, LogRecord, LogStartMoved};
use ottla_types::{
    BatchSummary, LogPosition, Millis, ObjectAddress, Offset, ProducerEpoch, ProducerId, TimestampType,
    TopicId, TopicPartition,
};
use std::collections::BTreeMap;
use std::ops::Range;

pub(crate) const MIB: u64 = 1 << 20;
pub(crate) const MINUTE: i64 = 60_000;
pub(crate) const HOUR: i64 = 60 * MINUTE;
pub(crate) const DAY: i64 = 24 * HOUR;
pub(crate) const DISK: Storage = Storage {
    segment_bytes: 128 * MIB,
    has_bucket: false,
    archive_start: LogPosition(0),
    holes_free_space: true,
};
pub(crate) const BUCKET: Storage = Storage {
    segment_bytes: 32 * MIB,
    has_bucket: true,
    archive_start: LogPosition(0),
    holes_free_space: false,
};
/// A job copies 200 MB/s, and has 16 requests of 30 ms in flight.
const JOB_BYTES_PER_MS: u64 = 200_000;
const REQUEST_MS: u64 = 2;
/// The bytes of a batch's record in addition to the batch.
const RECORD_BYTES: u64 = 100;

pub(crate) fn at(topic: u8, partition: i32) -> TopicPartition {
    TopicPartition { topic: TopicId([topic; 16]), partition }
}

pub(crate) struct Host {
    pub(crate) shard: Shard,
    pub(crate) planner: Planner,
    pub(crate) store: Store,
    pub(crate) now: Millis,
    pub(crate) conditions: Conditions,
    /// The running jobs, by the time at which they end.
    pub(crate) jobs: BTreeMap<(Millis, JobId), Box<Job>>,
    /// Jobs of these kinds never end.
    pub(crate) hanging: Vec<JobKind>,
    /// Jobs of these kinds fail.
    pub(crate) failing: Vec<JobKind>,
    /// The sweeps of this segment fail until its index has been repaired.
    pub(crate) damaged_index: Option<u64>,
    /// New batches go to data objects instead of the log, which is the default with a bucket.
    pub(crate) uses_objects: bool,
    pub(crate) produced_bytes: u64,
    /// The bytes of the log and of data objects.
    pub(crate) log_bytes: u64,
    /// What erasure passes write besides runs.
    pub(crate) pass_bytes: u64,
    /// The maximum of each figure over all jobs.
    pub(crate) largest_job: JobCost,
    pub(crate) holes: Vec<(u64, Range<u64>)>,
    written: BTreeMap<JobKind, u64>,
    read: BTreeMap<JobKind, u64>,
    storage: Storage,
    is_erasing: bool,
    last_pass: Millis,
}

impl Host {
    /// Nothing is adopted, so every byte is flushed.
    pub(crate) fn new(storage: Storage, configs: &[(&str, &str)]) -> Host {
        Host::adopting(storage, &[configs, &[("ottla.adopt.max.batches", "0")]].concat())
    }

    pub(crate) fn adopting(storage: Storage, configs: &[(&str, &str)]) -> Host {
        let configs = configs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        let shard = Shard::new(Settings::from_configs(&configs).unwrap());
        let now = Millis(1_700_000_000_000);
        Host {
            planner: Planner::new(now, &shard, storage, LogPosition(0)),
            shard,
            store: Store::default(),
            now,
            conditions: Conditions {
                end: LogPosition(0),
                durable: LogPosition(0),
                written_slots: None,
                has_waiting_producers: false,
                free_bytes: u64::MAX,
                reserve_bytes: 0,
                is_scarce: false,
                keeps_history: false,
            },
            jobs: BTreeMap::new(),
            hanging: Vec::new(),
            failing: Vec::new(),
            damaged_index: None,
            uses_objects: storage.has_bucket,
            produced_bytes: 0,
            log_bytes: 0,
            largest_job: JobCost::default(),
            holes: Vec::new(),
            written: BTreeMap::new(),
            read: BTreeMap::new(),
            storage,
            is_erasing: false,
            last_pass: now,
            pass_bytes: 0,
        }
    }

    /// The planner forgets everything, and the running jobs are lost.
    pub(crate) fn restart(&mut self) {
        self.jobs.clear();
        self.is_erasing = false;
        self.store.files.retain(|run, _| self.shard.partitions().run(*run).is_some());
        self.planner = Planner::new(self.now, &self.shard, self.storage, self.conditions.end);
    }

    pub(crate) fn written(&self, kind: JobKind) -> u64 {
        self.written.get(&kind).copied().unwrap_or(0)
    }

    pub(crate) fn read(&self, kind: JobKind) -> u64 {
        self.read.get(&kind).copied().unwrap_or(0)
    }

    pub(crate) fn partition(&self, at: TopicPartition) -> &Partition {
        self.shard.partitions().get(at).unwrap()
    }

    pub(crate) fn parts(&self) -> u64 {
        self.shard.partitions().runs().map(|(_, live)| live.parts).sum::<u64>()
            + self.shard.partitions().adopted_parts()
    }

    /// How full the tail is, in thousandths. Producers are throttled above 750.
    pub(crate) fn tail_fill(&self) -> u64 {
        self.planner.tail_bound().fill(Tail::of(self.shard.partitions(), self.conditions.end)).0
    }

    pub(crate) fn create(&mut self, topic: u8, partitions: i32, configs: &[(&str, &str)]) {
        let configs =
            configs.iter().map(|(key, value)| ((*key).to_owned(), Some((*value).to_owned()))).collect();
        let new = NewTopic {
            name: format!("topic-{topic}"),
            id: at(topic, 0).topic,
            partitions,
            replication_factor: 1,
            assignments: Vec::new(),
            configs,
        };
        self.step(
            CreateTopics { topics: vec![new], validate_only: false }.into_input(Ticket::new(TicketId(0))),
        );
    }

    /// Appends a batch of one record.
    pub(crate) fn produce(&mut self, partition: TopicPartition, bytes: u64) {
        self.produce_with_timestamp(partition, bytes, self.now);
    }

    pub(crate) fn produce_with_timestamp(
        &mut self,
        partition: TopicPartition,
        bytes: u64,
        timestamp: Millis,
    ) {
        let summary = BatchSummary {
            size: bytes as u32,
            last_offset_delta: 0,
            record_count: 1,
            base_timestamp: timestamp,
            max_timestamp: timestamp,
            timestamp_type: TimestampType::CreateTime,
            producer_id: ProducerId::NONE,
            producer_epoch: ProducerEpoch::NONE,
            base_sequence: -1,
            transactional: false,
            control: false,
        };
        let base_offset = self.partition(partition).next_offset();
        let batch = BatchAppended {
            partition,
            base_offset,
            leader_epoch: 0,
            at: self.now,
            summary,
            payload: Bytes::new(),
        };
        if self.uses_objects {
            // Data objects lie one behind the other in the space of addresses.
            let address = ObjectAddress::from_bits(self.produced_bytes);
            self.apply(&BatchReferenced { batch, address }.into(), false);
        } else {
            let end = &mut self.conditions.end.0;
            if *end % self.storage.segment_bytes + bytes > self.storage.segment_bytes {
                *end = end.next_multiple_of(self.storage.segment_bytes);
            }
            self.apply(&batch.into(), false);
            self.conditions.end.0 += bytes;
        }
        self.conditions.end.0 += RECORD_BYTES;
        self.produced_bytes += bytes;
        self.log_bytes += bytes + RECORD_BYTES;
    }

    /// Deletes all but the last `kept` records, as a client does.
    pub(crate) fn purge(&mut self, partition: TopicPartition, kept: i64) {
        let log_start = Offset(self.partition(partition).next_offset().0 - kept);
        if log_start > self.partition(partition).log_start() {
            self.apply(&LogStartMoved { partition, log_start }.into(), false);
        }
    }

    /// Begins an erasure pass that covers the whole tail. Returns false if the last one is still under way.
    pub(crate) fn erase(&mut self) -> bool {
        if self.is_erasing && self.planner.take_erasure_outcome().is_none() {
            return false;
        }
        self.is_erasing = true;
        let end = self.conditions.end.0.next_multiple_of(self.storage.segment_bytes);
        // A bucket's segment is filled up. The pass gets two snapshots, and large ones at most at 2 MiB a minute.
        let filler = if self.storage.has_bucket { end - self.conditions.end.0 } else { 0 };
        let minutes = std::mem::replace(&mut self.last_pass, self.now).0.abs_diff(self.now.0) / MINUTE as u64;
        self.pass_bytes += filler + 2 * self.shard.snapshot_bytes().min(minutes.max(1) * MIB);
        self.conditions.end.0 = end;
        let objects = self.shard.partitions().objects().collect();
        self.planner.begin_erasure(self.now, ErasureGoal { tail_below: Some(self.conditions.end), objects });
        true
    }

    /// Flushes the whole tail, as for a waiting producer.
    pub(crate) fn flush(&mut self) {
        for _ in 0..1000 {
            self.conditions.has_waiting_producers = self.shard.partitions().tail_entries() > 0;
            if !self.conditions.has_waiting_producers {
                return;
            }
            self.pass(100);
        }
        panic!("the tail is not flushed");
    }

    /// Makes the log durable, and lets time pass.
    pub(crate) fn pass(&mut self, millis: i64) {
        self.conditions.durable = self.conditions.end;
        self.step(Input::Durable(self.conditions.end));
        let until = self.now.after(Millis(millis));
        loop {
            while self.shard.deadline().is_some_and(|due| due <= self.now) {
                self.step(Input::Tick);
            }
            while let Some(entry) = self.jobs.first_entry().filter(|entry| entry.key().0 <= self.now) {
                let job = entry.remove();
                self.finish(*job);
            }
            self.poll();
            if self.now == until {
                return;
            }
            let next_end = self.jobs.keys().next().map_or(until, |(end, _)| *end);
            self.now = until.min(next_end).min(self.planner.deadline());
        }
    }

    fn poll(&mut self) {
        // Snapshots take no time.
        self.planner.set_replay_bounds(ReplayBounds {
            first_segment: u64::MAX,
            history_start: LogPosition(u64::MAX),
        });
        for _ in 0..100_000 {
            let mut actions = Vec::new();
            if !self.planner.poll(self.now, &self.shard, self.conditions, &mut actions) {
                return;
            }
            self.carry_out(actions);
        }
        panic!("the planner never settles");
    }

    fn carry_out(&mut self, actions: Vec<Action>) {
        for action in actions {
            match action {
                Action::Start(job) => self.start(job),
                Action::RemoveRuns(runs) => {
                    for run in runs {
                        assert_eq!(self.shard.partitions().run(run), None);
                        self.store.files.remove(&run).unwrap();
                    }
                }
                Action::Punch(run, range) => self.holes.push((run, range)),
                Action::Continue => {}
            }
        }
    }

    fn start(&mut self, job: Box<Job>) {
        self.largest_job = JobCost {
            bytes: self.largest_job.bytes.max(job.cost.bytes),
            parts: self.largest_job.parts.max(job.cost.parts),
            requests: self.largest_job.requests.max(job.cost.requests),
        };
        let duration = 30 + job.cost.bytes / JOB_BYTES_PER_MS + job.cost.requests * REQUEST_MS;
        let duration = if self.hanging.contains(&job.kind) { i64::MAX } else { duration as i64 };
        self.jobs.insert((self.now.after(Millis(duration)), job.id), job);
    }

    fn finish(&mut self, job: Job) {
        let outcome = if self.failing.contains(&job.kind) {
            Err(JobFailure::default())
        } else if let Task::Sweep(sweep) = &job.task
            && self.damaged_index == Some(sweep.segment)
        {
            self.planner.note_damaged_index(self.now, sweep.segment);
            Err(JobFailure::default())
        } else {
            if let Task::RepairIndex(repair) = &job.task {
                self.damaged_index.take_if(|segment| *segment == repair.segment);
            }
            *self.read.entry(job.kind).or_default() += read_bytes(&job, self.storage);
            let mut output = self.store.execute(job.task);
            *self.written.entry(job.kind).or_default() += output.written_bytes();
            let command = PartitionCommand::InstallParts(InstallParts { installs: output.installs });
            output.report.installed = self.step(Input::Partitions(command));
            Ok(output.report)
        };
        let actions = self.planner.finish(self.now, &self.shard, job.id, outcome);
        self.carry_out(actions);
    }

    /// Returns the number of records that the step has appended.
    fn step(&mut self, input: Input) -> usize {
        let is_timer = matches!(input, Input::Tick);
        let mut effects = Effects::default();
        self.shard.step(self.now, input, &mut effects);
        let mut records = 0;
        for effect in effects.drain() {
            if let Effect::Append(record) = effect {
                self.apply(&record, is_timer);
                records += 1;
            }
        }
        records
    }

    pub(crate) fn apply(&mut self, record: &LogRecord, is_timer: bool) {
        self.planner.note(self.now, &self.shard, record, is_timer);
        self.shard
            .apply(RecordPosition { position: self.conditions.end, payload: self.conditions.end }, record);
    }
}
