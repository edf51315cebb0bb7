//! Plans reads on the state machine: where the batches of each partition lie, and how much of them is read.

use ottla_core::outboxes::Serving;
use ottla_core::partitions::{Isolation, OutOfRange, Partition, ReadPlan};
use ottla_core::{Refusal, Shard};
use ottla_types::{Offset, TopicId, TopicPartition};
use ottla_wire::{Text, Uuid};
use std::fmt::{self, Display};

/// A topic as the client names it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TopicKey {
    Name(Text),
    Id(Uuid),
}

/// A read of one partition.
#[derive(Clone, Debug)]
pub(crate) struct PartitionRead {
    pub(crate) topic: TopicKey,
    pub(crate) partition: i32,
    /// The first offset to read.
    pub(crate) from: Offset,
    /// The most bytes of records to read.
    pub(crate) max_bytes: u64,
    /// The current leader epoch according to the client, or -1 if it sent none.
    pub(crate) leader_epoch: i32,
    /// The epoch of the last record that the client has; -1 if it names none.
    pub(crate) last_fetched_epoch: i32,
    /// Another node serves the records, so only the bounds of the partition are read.
    pub(crate) is_redirected: bool,
}

impl PartitionRead {
    /// A read without a check of leader epochs.
    pub(crate) fn new(at: TopicPartition, from: Offset, max_bytes: u64) -> PartitionRead {
        let topic = TopicKey::Id(Uuid(at.topic.0));
        PartitionRead {
            topic,
            partition: at.partition,
            from,
            max_bytes,
            leader_epoch: -1,
            last_fetched_epoch: -1,
            is_redirected: false,
        }
    }
}

impl Display for PartitionRead {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.topic {
            TopicKey::Name(name) => write!(f, "{name}-{}", self.partition),
            TopicKey::Id(id) => write!(f, "{id}-{}", self.partition),
        }
    }
}

/// The bounds of a read over all its partitions.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ReadBounds {
    /// The most bytes of records, except for a first batch that is larger.
    pub(crate) max_bytes: u64,
    /// The read waits until this many bytes can be read.
    pub(crate) min_bytes: u64,
    pub(crate) isolation: Isolation,
}

/// Why a partition was not read.
#[derive(Debug)]
pub(crate) enum ReadError {
    UnknownTopicName,
    UnknownTopicId,
    UnknownPartition,
    LeaderEpochBehind,
    LeaderEpochAhead,
    FetchedEpochAhead,
    OutOfRange(OutOfRange),
    /// The batches cannot be read from the disk.
    Storage,
}

impl Display for ReadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ReadError::UnknownTopicName | ReadError::UnknownTopicId => "there is no such topic",
            ReadError::UnknownPartition => "the topic has no such partition",
            ReadError::LeaderEpochBehind => "the leader epoch is older than the partition's",
            ReadError::LeaderEpochAhead => "the leader epoch is newer than the partition's",
            ReadError::FetchedEpochAhead => "the last fetched epoch is newer than the partition's",
            ReadError::OutOfRange(range) => return range.fmt(f),
            ReadError::Storage => "the batches cannot be read from the log",
        })
    }
}

impl Refusal for ReadError {
    fn rule(&self) -> Option<&'static str> {
        None
    }
}

/// The plan for one partition.
pub(super) type PartitionPlan = Result<(TopicPartition, ReadPlan), ReadError>;

/// The plans for all partitions of a read.
#[derive(Debug)]
pub(super) struct Plans {
    pub(super) partitions: Vec<PartitionPlan>,
    /// The bytes that could be read if only the per-partition limits applied, counted up to `min_bytes`.
    readable: u64,
    /// Whether a database applies the records of any of these partitions.
    pub(super) has_linked_input: bool,
}

impl Plans {
    /// Whether the read need not wait: there are enough bytes, or there is an error to report.
    pub(super) fn is_enough(&self, min_bytes: u64) -> bool {
        self.readable >= min_bytes || self.has_error()
    }

    pub(super) fn has_error(&self) -> bool {
        self.partitions.iter().any(Result::is_err)
    }

    /// The most bytes of records that these plans can read.
    pub(super) fn most(&self) -> u64 {
        self.plans().map(|plan| plan.most).sum()
    }

    /// An estimate of the bytes of records that these plans read.
    pub(super) fn bytes(&self) -> u64 {
        self.plans().map(|plan| plan.bytes).sum()
    }

    /// Changes the plans so that they read no records.
    pub(super) fn clear(&mut self) {
        for (_, plan) in self.partitions.iter_mut().flatten() {
            clear(plan);
        }
    }

    /// The partitions that can be read.
    pub(super) fn readable_partitions(&self) -> Vec<TopicPartition> {
        self.partitions.iter().flatten().map(|(at, _)| *at).collect()
    }

    pub(super) fn plans(&self) -> impl Iterator<Item = &ReadPlan> {
        self.partitions.iter().flatten().map(|(_, plan)| plan)
    }
}

/// Changes a plan so that it reads no records.
pub(super) fn clear(plan: &mut ReadPlan) {
    plan.sources.clear();
    plan.aborted.clear();
    plan.following = None;
    plan.bytes = 0;
    plan.most = 0;
}

/// The limit on aborted transactions across the plans of one read. Beyond it, later partitions get no records.
const MAX_ABORTED_TXNS: usize = 100_000;

/// Plans the partitions of a read in order. The first batch of the first partition that has one is read whole, whatever
/// its size (KIP-74).
pub(super) struct Planner {
    plans: Plans,
    bounds: ReadBounds,
    /// Bytes that later partitions may still read.
    left: u64,
    /// Bytes of all plans.
    total: u64,
    aborted: usize,
}

impl Planner {
    pub(super) fn new(partitions: usize, bounds: ReadBounds) -> Planner {
        let plans =
            Plans { partitions: Vec::with_capacity(partitions), readable: 0, has_linked_input: false };
        Planner { plans, bounds, left: bounds.max_bytes, total: 0, aborted: 0 }
    }

    /// Plans the next partitions. Returns their plans.
    pub(super) fn add(&mut self, shard: &Shard, reads: &[PartitionRead]) -> &[PartitionPlan] {
        let first = self.plans.partitions.len();
        for read in reads {
            let plan = self.plan(shard, read, Offset(i64::MAX));
            self.plans.partitions.push(plan);
        }
        &self.plans.partitions[first..]
    }

    /// Plans the next partition, up to the batch boundary `end` at most.
    pub(super) fn plan(&mut self, shard: &Shard, read: &PartitionRead, end: Offset) -> PartitionPlan {
        let ReadBounds { min_bytes, isolation, .. } = self.bounds;
        let (at, partition) = find(shard, read)?;
        self.plans.has_linked_input |= shard.serving(at.topic) != Serving::AtOnce;
        let plan =
            partition.read_range(read.from..end, self.left.min(read.max_bytes), self.total == 0, isolation);
        let mut plan = plan.map_err(ReadError::OutOfRange)?;
        if read.is_redirected {
            clear(&mut plan);
        }
        // Counting costs time for each batch, so it ends when the read has enough.
        let wanted = read.max_bytes.min(min_bytes.saturating_sub(self.plans.readable));
        if wanted > 0 {
            self.plans.readable += partition.readable_bytes(read.from, wanted, isolation).min(wanted);
        }
        self.total += plan.bytes;
        self.aborted += plan.aborted.len();
        self.left = if self.aborted > MAX_ABORTED_TXNS { 0 } else { self.left.saturating_sub(plan.most) };
        Ok((at, plan))
    }

    pub(super) fn finish(self) -> Plans {
        Plans { readable: self.plans.readable.max(self.total), ..self.plans }
    }
}

/// The bounds of one partition in a plan.
#[derive(Clone, Copy, Debug)]
pub(super) struct PartitionBounds {
    pub(super) max_bytes: u64,
    pub(super) first_whole: bool,
    pub(super) isolation: Isolation,
}

/// Plans one partition again from an offset on, under the bounds of its earlier plan.
pub(super) fn plan_again(
    shard: &Shard,
    read: &PartitionRead,
    from: Offset,
    bounds: PartitionBounds,
) -> PartitionPlan {
    let PartitionBounds { max_bytes, first_whole, isolation } = bounds;
    let (at, partition) = find(shard, read)?;
    let plan = partition.read(from, max_bytes, first_whole, isolation).map_err(ReadError::OutOfRange)?;
    Ok((at, plan))
}

fn find<'a>(shard: &'a Shard, read: &PartitionRead) -> Result<(TopicPartition, &'a Partition), ReadError> {
    let topic = match &read.topic {
        TopicKey::Name(name) => shard.catalog().topic_named(name).ok_or(ReadError::UnknownTopicName),
        TopicKey::Id(id) => shard.catalog().topic(TopicId(id.0)).ok_or(ReadError::UnknownTopicId),
    }?;
    let at = TopicPartition { topic: topic.id, partition: read.partition };
    let partition = shard.partitions().get(at).ok_or(ReadError::UnknownPartition)?;
    if (0..topic.leader_epoch).contains(&read.leader_epoch) {
        return Err(ReadError::LeaderEpochBehind);
    }
    if read.leader_epoch > topic.leader_epoch {
        return Err(ReadError::LeaderEpochAhead);
    }
    if read.last_fetched_epoch > topic.leader_epoch {
        return Err(ReadError::FetchedEpochAhead);
    }
    Ok((at, partition))
}
