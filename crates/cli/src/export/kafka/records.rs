//! Copies committed records. The end offset of a copy says how many have arrived, and the journal says which.

use super::Exporter;
use super::journal::{Entry, Journal};
use super::offset_map::Stretch;
use super::topics::{Offsets, TopicPair, offsets, unusable_copy};
use crate::arguments::position::now_ms;
use crate::failure::Failure;
use crate::output::progress::Progress;
use crate::output::terminal::say;
use bytes::Bytes;
use ottla_client::{
    ConsumedRecord, Consumer, Isolation, Producer, ProducerOptions, Record, Start, is_out_of_range,
};
use ottla_wire::ErrorCode;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const FETCH_WAIT: Duration = Duration::from_millis(250);
/// The last requests of an interrupted run may still be on their way for this long.
const SETTLING_TIME: Duration = Duration::from_secs(3);
/// With this many, the journal's entry for a partition fits into a record even if each has a run of its own.
const RECORDS_PER_ROUND: usize = 40_000;
const TOPICS_PER_ENTRY: usize = 1000;
const FOREIGN_WRITES: &str = "has lost records, or another producer has written to it";

impl Exporter {
    /// Copies at least the records that are committed now, and continues for at least `duration`.
    pub(super) async fn copy_records(
        &self,
        journal: &mut Journal,
        topics: &[TopicPair],
        duration: Duration,
    ) -> Result<(), Failure> {
        let begun = now_ms();
        let until = Instant::now() + duration;
        self.find_ends(journal, topics).await?;
        let goals = offsets(
            &self.source,
            topics.iter().map(|pair| &pair.source),
            Start::Latest,
            Isolation::ReadCommitted,
        )
        .await?;
        let mut consumer = self.resume(journal, topics, &goals).await?;
        let options = ProducerOptions { compression: self.compression, ..ProducerOptions::default() };
        let mut producer = Producer::start(self.destination.clone(), options).await?;
        let compacted = BTreeSet::from_iter(
            topics.iter().filter(|pair| pair.has_policy("compact")).map(|pair| pair.source.name.as_str()),
        );
        let progress = duration.is_zero().then(|| Progress::bytes("copying", None));
        let mut written = BTreeSet::new();
        while Instant::now() < until
            || consumer.positions().iter().any(|at| at.offset < goals[&at.topic][&at.partition])
        {
            let mut records = match consumer.poll(FETCH_WAIT).await {
                Err(error) if is_out_of_range(&error) => {
                    // Retention has overtaken the copy.
                    consumer = self.resume(journal, topics, &goals).await?;
                    continue;
                }
                records => records?,
            };
            let read = records.len();
            records.retain(|record| record.key.is_some() || !compacted.contains(&*record.topic));
            if records.len() < read {
                say(format!(
                    "{} records without a key were left out, because their topic is compacted now",
                    read - records.len()
                ));
            }
            written.extend(records.iter().map(|record| Arc::clone(&record.topic)));
            let bytes: usize = records.iter().flat_map(|record| &record.value).map(Bytes::len).sum();
            for round in records.chunks(RECORDS_PER_ROUND) {
                send(journal, &mut producer, round).await?;
            }
            progress.iter().for_each(|progress| progress.advance(bytes as u64));
        }
        // A value that was copied has its tombstone for at least delete.retention.ms afterwards.
        let is_late = |pair: &&TopicPair| {
            let name = pair.source.name.as_str();
            written.contains(name)
                && pair
                    .tombstone_millis()
                    .is_some_and(|millis| now_ms() - journal.topics()[name].complete_at > millis)
        };
        let late = topics.iter().filter(is_late).map(|pair| Entry::Late { topic: pair.source.name.clone() });
        let compacted = Vec::from_iter(compacted.into_iter().map(str::to_owned));
        let complete = compacted
            .chunks(TOPICS_PER_ENTRY)
            .map(|some| Entry::CaughtUp { topics: some.to_vec(), time: begun });
        journal.append(late.chain(complete).collect()).await
    }

    /// Finds out how much of each partition's last stretch has arrived.
    pub(super) async fn find_ends(&self, journal: &mut Journal, topics: &[TopicPair]) -> Result<(), Failure> {
        loop {
            let copies = topics.iter().map(|pair| &pair.destination);
            let mut has_moved = false;
            for (name, ends) in
                offsets(&self.destination, copies, Start::Latest, Isolation::ReadUncommitted).await?
            {
                for (partition, end) in ends {
                    let copy = &journal.topics()[&name];
                    if !copy
                        .partitions
                        .get(&partition)
                        .map_or(end == 0, |copy| copy.last.resume_at(end).is_some())
                    {
                        return Err(unusable_copy(&name, FOREIGN_WRITES));
                    }
                    has_moved |= end != copy.end(partition);
                    journal.set_end(&name, partition, end);
                }
            }
            if !has_moved {
                return Ok(());
            }
            sleep(SETTLING_TIME).await;
        }
    }

    /// A consumer of the source that is positioned after the last copied record of each partition.
    async fn resume(
        &self,
        journal: &Journal,
        topics: &[TopicPair],
        goals: &Offsets,
    ) -> Result<Consumer, Failure> {
        let sources = || topics.iter().map(|pair| &pair.source);
        let starts = offsets(&self.source, sources(), Start::Earliest, Isolation::ReadUncommitted).await?;
        let ends = offsets(&self.source, sources(), Start::Latest, Isolation::ReadUncommitted).await?;
        let mut consumer = Consumer::new(&self.source, Isolation::ReadCommitted);
        for (name, partitions) in goals {
            for partition in partitions.keys() {
                let copy = journal.topics()[name].partitions.get(partition);
                let next = copy.and_then(|copy| copy.last.resume_at(copy.end)).unwrap_or(0);
                if next > ends[name][partition] {
                    return Err(unusable_copy(
                        name,
                        "has records that the source has lost, as after a restore",
                    ));
                }
                consumer.assign(name, *partition, next.max(starts[name][partition]));
            }
        }
        Ok(consumer)
    }
}

/// Writes the offsets of the records to the journal, and then the records to their topics.
async fn send(
    journal: &mut Journal,
    producer: &mut Producer,
    records: &[ConsumedRecord],
) -> Result<(), Failure> {
    let mut by_topic: BTreeMap<&str, BTreeMap<i32, Vec<&ConsumedRecord>>> = BTreeMap::new();
    for record in records {
        by_topic.entry(&record.topic).or_default().entry(record.partition).or_default().push(record);
    }
    let mut entries = Vec::new();
    let mut all_copies = BTreeMap::new();
    let mut all_expected = Vec::new();
    for (topic, partitions) in by_topic {
        let mut copies = Vec::new();
        let mut expected = Vec::new();
        for (partition, records) in partitions {
            let stretch = Stretch::new(
                journal.topics()[topic].end(partition),
                records.iter().map(|record| record.offset),
            );
            expected.extend(stretch.start..stretch.end());
            copies.extend(records.into_iter().map(|record| (Some(partition), copy_of(record))));
            entries.push(Entry::Records { topic: topic.to_owned(), partition, stretch });
        }
        all_copies.insert(topic.to_owned(), copies);
        all_expected.push((topic, expected));
    }
    journal.append(entries).await.map_err(|failure| failure.within("the destination"))?;
    let placed = producer.send_all(all_copies).await.map_err(|error| explain(error.into()))?;
    for (topic, expected) in all_expected {
        // A broker need not report the offsets of a batch that it recognizes as a retry.
        if placed[topic]
            .iter()
            .zip(expected)
            .any(|(placed, offset)| placed.offset >= 0 && placed.offset != offset)
        {
            return Err(unusable_copy(topic, FOREIGN_WRITES));
        }
    }
    Ok(())
}

fn copy_of(record: &ConsumedRecord) -> Record {
    let ConsumedRecord { key, value, headers, timestamp, .. } = record.clone();
    Record { key, value, headers, timestamp: Some(timestamp) }
}

fn explain(failure: Failure) -> Failure {
    let is_too_large = failure.code() == Some(ErrorCode::MESSAGE_TOO_LARGE);
    let failure = failure.within("the destination");
    if is_too_large {
        failure.remedy("The record may fit only if it is compressed: add --compression zstd.")
    } else {
        failure
    }
}
