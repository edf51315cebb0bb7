//! What a transaction consumed and produced, and why it ended.

use crate::event::{Ending, Partition, ProducerKey};
use crate::symptom::TopicNames;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

/// The maximum number of input partitions that the rules examine per transaction.
const MAX_INPUTS: usize = 64;
/// The maximum number of input partitions, and of output partitions, listed in a story.
const MAX_STORY_ROWS: usize = 8;

/// A recent transaction of a transactional id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransactionStory {
    /// The time of its first records or offsets, in milliseconds since the Unix epoch.
    pub began_ms: i64,
    /// None while it is open.
    pub ended_ms: Option<i64>,
    /// The producer epoch of its requests.
    pub epoch: i16,
    /// `open`, `committed`, `aborted`, `timed-out`, `fenced`, `lost-in-crash` or `aborted-externally`.
    pub outcome: String,
    /// The outcome and its cause, as a sentence.
    pub reason: String,
    /// The offsets that it carried.
    pub consumed: Vec<ConsumedOffsets>,
    /// The records that it wrote.
    pub produced: Vec<ProducedRecords>,
    /// Whether it had more partitions than are listed.
    pub has_more: bool,
}

impl TransactionStory {
    /// Its input in a few words, such as `30 offsets of orders`.
    pub fn consumed_summary(&self) -> String {
        let counts = self.consumed.iter().map(|row| row.from.map(|from| row.to.saturating_sub(from)));
        let count =
            counts.collect::<Option<Vec<_>>>().map(|counts| counts.into_iter().fold(0, i64::saturating_add));
        self.summary(count, "offset", "of", self.consumed.iter().map(|row| &*row.topic).collect())
    }

    /// Its output in a few words, such as `30 records to receipts`.
    pub fn produced_summary(&self) -> String {
        let count = self.produced.iter().map(|row| row.records).fold(0, i64::saturating_add);
        self.summary(Some(count), "record", "to", self.produced.iter().map(|row| &*row.topic).collect())
    }

    fn summary(&self, count: Option<i64>, noun: &str, preposition: &str, topics: BTreeSet<&str>) -> String {
        let topics = Vec::from_iter(topics).join(", ");
        match count {
            _ if topics.is_empty() => "nothing".to_owned(),
            None => topics,
            Some(count) if self.has_more => format!("{count}+ {noun}s {preposition} {topics}"),
            Some(1) => format!("1 {noun} {preposition} {topics}"),
            Some(count) => format!("{count} {noun}s {preposition} {topics}"),
        }
    }
}

/// The offset of one partition that a transaction carried.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsumedOffsets {
    /// The consumer group.
    pub group: String,
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: i32,
    /// The group's committed offset before the transaction, if known.
    pub from: Option<i64>,
    /// The group's next offset if the transaction commits.
    pub to: i64,
}

/// The records that a transaction wrote to one partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProducedRecords {
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: i32,
    /// The offset of the first one.
    pub first: i64,
    /// The offset of the last one. Records of other producers may lie in between.
    pub last: i64,
    /// How many there are.
    pub records: i64,
}

/// A transaction as the observer has seen it.
#[derive(Debug)]
pub(crate) struct Transaction {
    pub(crate) producer: ProducerKey,
    pub(crate) began: i64,
    pub(crate) end: Option<(i64, Ending)>,
    /// Its consumer has sent a heartbeat in the second half of the timeout.
    pub(crate) has_live_consumer: bool,
    pub(crate) inputs: Vec<InputRow>,
    outputs: Vec<OutputRow>,
    has_more: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct InputRow {
    pub(crate) group: Arc<str>,
    pub(crate) partition: Partition,
    pub(crate) from: Option<i64>,
    pub(crate) to: i64,
}

#[derive(Debug)]
struct OutputRow {
    partition: Partition,
    offsets: Range<i64>,
    records: i64,
}

impl Transaction {
    /// Starts a transaction, reusing the allocations of the evicted transaction `forgotten`.
    pub(crate) fn begin(producer: ProducerKey, now: i64, forgotten: Option<Transaction>) -> Transaction {
        let (mut inputs, mut outputs) = forgotten.map(|old| (old.inputs, old.outputs)).unwrap_or_default();
        inputs.clear();
        outputs.clear();
        Transaction {
            producer,
            began: now,
            end: None,
            has_live_consumer: false,
            inputs,
            outputs,
            has_more: false,
        }
    }

    pub(crate) fn add_input(&mut self, row: InputRow) {
        let is_same = |known: &&mut InputRow| known.partition == row.partition && known.group == row.group;
        if let Some(known) = self.inputs.iter_mut().find(is_same) {
            known.to = row.to;
        } else if self.has_room_for_input() {
            self.inputs.push(row);
        }
    }

    pub(crate) fn has_output(&self) -> bool {
        !self.outputs.is_empty()
    }

    pub(crate) fn has_room_for_input(&self) -> bool {
        self.inputs.len() < MAX_INPUTS
    }

    pub(crate) fn add_output(&mut self, partition: Partition, offsets: Range<i64>) {
        let records = offsets.end.saturating_sub(offsets.start);
        if let Some(known) = self.outputs.iter_mut().find(|known| known.partition == partition) {
            // The retry of a batch reports the same offsets again.
            if offsets.start >= known.offsets.end || offsets.end <= known.offsets.start {
                known.records = known.records.saturating_add(records);
                known.offsets = known.offsets.start.min(offsets.start)..known.offsets.end.max(offsets.end);
            }
        } else if self.outputs.len() < MAX_STORY_ROWS {
            self.outputs.push(OutputRow { partition, offsets, records });
        } else {
            self.has_more = true;
        }
    }

    /// Drops the inputs that only the rules needed.
    pub(crate) fn shrink(&mut self) {
        if self.inputs.len() > MAX_STORY_ROWS {
            self.has_more = true;
            self.inputs.truncate(MAX_STORY_ROWS);
            self.inputs.shrink_to_fit();
        }
    }

    pub(crate) fn story(&self, names: TopicNames<'_>) -> TransactionStory {
        let name = |partition: Partition| names(partition.topic).map(|name| name.to_string());
        let consumed = self.inputs.iter().take(MAX_STORY_ROWS).filter_map(|row| {
            let InputRow { partition, from, to, .. } = *row;
            let group = row.group.to_string();
            Some(ConsumedOffsets { group, topic: name(partition)?, partition: partition.index, from, to })
        });
        let produced = self.outputs.iter().filter_map(|row| {
            Some(ProducedRecords {
                topic: name(row.partition)?,
                partition: row.partition.index,
                first: row.offsets.start,
                last: row.offsets.end.saturating_sub(1),
                records: row.records,
            })
        });
        let ending = self.end.map(|(_, ending)| ending);
        TransactionStory {
            began_ms: self.began,
            ended_ms: self.end.map(|(at, _)| at),
            epoch: self.producer.epoch,
            outcome: ending.map_or("open", Ending::name).to_owned(),
            reason: ending.map_or_else(|| "It is still open.".to_owned(), Ending::reason),
            consumed: consumed.collect(),
            produced: produced.collect(),
            has_more: self.has_more || self.inputs.len() > MAX_STORY_ROWS,
        }
    }
}

impl Ending {
    fn name(self) -> &'static str {
        match self {
            Ending::Commit => "committed",
            Ending::Abort => "aborted",
            Ending::Timeout(_) => "timed-out",
            Ending::Fenced => "fenced",
            Ending::LostSteps => "lost-in-crash",
            Ending::UnexplainedAbort => "aborted-externally",
        }
    }

    fn reason(self) -> String {
        match self {
            Ending::Commit => "The producer committed it.".to_owned(),
            Ending::Abort => "The producer aborted it.".to_owned(),
            Ending::Timeout(millis) => {
                format!(
                    "The broker aborted it because it was open for longer than transaction.timeout.ms \
                     ({millis} ms)."
                )
            }
            Ending::Fenced => {
                "The broker aborted it because another producer took over this transactional id.".to_owned()
            }
            Ending::LostSteps => {
                "The broker aborted it because a crash may have lost steps that were acknowledged early. The \
                 application is not at fault."
                    .to_owned()
            }
            Ending::UnexplainedAbort => {
                "It was aborted by an administrator, or by a client that disconnected before receiving the \
                 response."
                    .to_owned()
            }
        }
    }
}
