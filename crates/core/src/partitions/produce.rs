//! Produce: batches are appended, in a transaction or not, once each (T-40 to T-73).

use super::command::{AppendResult, Produce, ProduceBatch, ProduceError, ProduceReply};
use super::producer::{Verdict, stale};
use super::{Others, Partition, Partitions};
use crate::catalog::{Catalog, LEADER_EPOCH, Topic, TopicRef, is_internal};
use crate::config::TopicSettings;
use crate::effect::Effects;
use crate::refusal::{Facts, Rejection};
use crate::transactions::{TransactionCheck, TransactionClaim, is_reserved};
use ottla_types::record::{BatchAppended, BatchReferenced};
use ottla_types::{BatchSummary, Millis, ProducerEpoch, ProducerId, TimestampType, TopicPartition};
use std::cmp::Ordering;
use std::collections::BTreeSet;

type Refusal = Rejection<ProduceError>;

/// A batch being processed, with either its target partition or the reason it was rejected.
struct Entry {
    place: Result<TopicPartition, Refusal>,
    batch: ProduceBatch,
    by_broker: bool,
}

impl Entry {
    /// The target partition, if the batch is transactional and has not been rejected.
    fn transactional_place(&self) -> Option<TopicPartition> {
        self.place.ok().filter(|_| self.batch.summary.transactional)
    }
}

impl Partitions {
    pub(super) fn produce(
        &self,
        now: Millis,
        command: Produce,
        others: Others<'_>,
        out: &mut Effects,
    ) -> ProduceReply {
        let Produce { transactional_id, check, is_internal, batches } = command;
        let transactional_id = transactional_id.filter(|id| is_internal || !is_reserved(id));
        let mut entries = entries(transactional_id.is_some(), is_internal, batches, others.catalog);
        if entries.len() > 1 {
            self.prefetch(&entries);
        }
        if let Some(transactional_id) = transactional_id {
            let mut admission = Admission { now, check, transactional_id, others, out };
            self.admit_batches(&mut entries, &mut admission);
        }
        let append = |entry: Entry| self.append_batch(others.wall, check, entry, others.catalog, out);
        entries.into_iter().map(append).collect()
    }

    /// The reply to batches of a transaction that can no longer commit (T-303). It names plausible offsets, because
    /// Kafka Streams logs a warning for each record without one.
    pub(crate) fn discard(&self, command: &Produce, catalog: &Catalog) -> ProduceReply {
        let result = |batch| {
            let partition =
                self.stored(place(batch, false, catalog)?).ok_or(ProduceError::UnknownPartition)?;
            Ok(AppendResult {
                base_offset: partition.next_offset(),
                log_append_time: Millis::NONE,
                log_start: partition.log_start(),
                presumed_duplicate: None,
            })
        };
        command.batches.iter().map(result).collect()
    }

    /// Loads what the appends will need into the processor's cache. With thousands of partitions, each append is a
    /// chain of cache misses; in this short loop the chains of all batches overlap.
    fn prefetch(&self, entries: &[Entry]) {
        let partitions: Vec<_> = entries.iter().filter_map(|entry| self.stored(entry.place.ok()?)).collect();
        for partition in partitions {
            partition.producers.prefetch();
            partition.index.tail().prefetch();
            std::hint::black_box((partition.next_offset, partition.index.unindexed_end));
        }
    }

    /// Checks the remaining transactional batches against their transaction (T-62 to T-72).
    fn admit_batches(&self, entries: &mut [Entry], admission: &mut Admission<'_>) {
        let mut asked = Vec::new();
        for entry in entries.iter_mut() {
            let Some(at) = entry.transactional_place() else { continue };
            match self.known_to_partition(at, &entry.batch.summary) {
                ProducerStanding::Open => {}
                ProducerStanding::Stale(epoch) => {
                    entry.place = Err(stale("T-62", &entry.batch.summary, epoch).map(Into::into));
                }
                ProducerStanding::No => asked.push((at, entry)),
            }
        }
        let Some((_, first)) = asked.first() else { return };
        let (producer_id, producer_epoch) = owner(&first.batch.summary);
        let Admission { now, check, others, .. } = *admission;
        let transactional_id = std::mem::take(&mut admission.transactional_id);
        let claim = TransactionClaim { transactional_id, producer_id, producer_epoch, check };
        let group_size = match check {
            TransactionCheck::Add => asked.len(),
            TransactionCheck::Verify => 1,
        };
        for group in asked.chunks_mut(group_size) {
            let data: Vec<_> = group.iter().map(|(at, _)| *at).collect();
            if let Err(error) = others.transactions.admit_any_id(now, &claim, &data, &[], admission.out) {
                let refused = error.map(ProduceError::from);
                group.iter_mut().for_each(|(_, entry)| entry.place = Err(refused));
            }
        }
    }

    /// A transaction that is already open on the partition needs no further verification (T-62, T-63).
    fn known_to_partition(&self, at: TopicPartition, batch: &BatchSummary) -> ProducerStanding {
        let partition = self.stored(at);
        let Some(known) = partition.and_then(|partition| partition.producer(batch.producer_id)) else {
            return ProducerStanding::No;
        };
        match known.epoch.cmp(&batch.producer_epoch) {
            Ordering::Greater => ProducerStanding::Stale(known.epoch),
            Ordering::Equal if known.transaction_start.is_some() => ProducerStanding::Open,
            Ordering::Equal | Ordering::Less => ProducerStanding::No,
        }
    }

    fn append_batch(
        &self,
        now: Millis,
        check: TransactionCheck,
        entry: Entry,
        catalog: &Catalog,
        out: &mut Effects,
    ) -> Result<AppendResult, Refusal> {
        let Entry { place, batch, by_broker } = entry;
        let at = place?;
        let topic = catalog.topic(at.topic).ok_or(ProduceError::UnknownTopic)?;
        let partition = self.stored(at).ok_or(ProduceError::UnknownPartition)?;
        // The broker's own timestamps are trusted, even if its clock has changed since it generated them.
        check_against_topic(if by_broker { batch.earliest } else { now }, topic, &batch)?;
        let from_zero = batch.summary.transactional && check == TransactionCheck::Add;
        let judged = partition.judge_batch(&batch.summary, from_zero);
        match judged.map_err(|refusal| refusal.map(ProduceError::from))? {
            Verdict::Duplicate(original) => {
                // At transaction version 2 the epoch shows that the original is of the same transaction.
                let may_differ = batch.summary.transactional && check == TransactionCheck::Verify;
                Ok(AppendResult {
                    base_offset: original.first_offset,
                    log_append_time: original.timestamp,
                    log_start: partition.log_start(),
                    presumed_duplicate: may_differ.then(|| Box::new(batch)),
                })
            }
            Verdict::Append => {
                let address = batch.address;
                let (record, appended) = placed(now, topic, at, partition, batch);
                match address {
                    None => out.append(record),
                    Some(address) => out.append(BatchReferenced { batch: record, address }),
                }
                Ok(appended)
            }
        }
    }
}

/// What the transaction needs to admit the batches of a Produce.
struct Admission<'a> {
    now: Millis,
    check: TransactionCheck,
    transactional_id: String,
    others: Others<'a>,
    out: &'a mut Effects,
}

/// Builds an entry for each batch, applying the checks that precede transaction verification (T-49, T-56, T-57, T-60,
/// T-61).
fn entries(has_id: bool, by_broker: bool, batches: Vec<ProduceBatch>, catalog: &Catalog) -> Vec<Entry> {
    let transactional = batches.iter().filter(|batch| batch.summary.transactional);
    let owners: BTreeSet<_> = transactional.map(|batch| owner(&batch.summary)).collect();
    let mut seen = BTreeSet::new();
    let judge = |batch: &ProduceBatch| {
        if !owners.is_empty() && !has_id {
            return Err(Rejection::by("T-60", ProduceError::NoTransactionalId, Facts::None));
        }
        if owners.len() > 1 {
            return Err(Rejection::by("T-56", ProduceError::SeveralProducers, Facts::None));
        }
        let at = place(batch, by_broker, catalog)?;
        if batches.len() > 1 && !seen.insert(at) {
            return Err(ProduceError::RepeatedPartition.into());
        }
        check_shape(&batch.summary)?;
        Ok(at)
    };
    let places: Vec<_> = batches.iter().map(judge).collect();
    batches.into_iter().zip(places).map(|(batch, place)| Entry { place, batch, by_broker }).collect()
}

fn place(batch: &ProduceBatch, by_broker: bool, catalog: &Catalog) -> Result<TopicPartition, Refusal> {
    let unknown = |error| Rejection::by("T-61", error, Facts::None);
    let topic = match &batch.topic {
        TopicRef::Name(name) => catalog.topic_named(name),
        TopicRef::Id(id) => catalog.topic(*id),
    };
    let name = match &batch.topic {
        TopicRef::Name(name) => Some(name),
        TopicRef::Id(_) => topic.map(|topic| &topic.name),
    };
    if !by_broker && name.is_some_and(|name| is_internal(name)) {
        return Err(ProduceError::InternalTopic.into());
    }
    let topic = topic.ok_or(unknown(ProduceError::UnknownTopic))?;
    let at = TopicPartition { topic: topic.id, partition: batch.partition };
    if topic.has(batch.partition) { Ok(at) } else { Err(unknown(ProduceError::UnknownPartition)) }
}

/// What a partition knows of a transactional batch's producer.
enum ProducerStanding {
    /// It has a transaction of this epoch open here.
    Open,
    /// The partition has seen this newer epoch.
    Stale(ProducerEpoch),
    /// The partition's state is inconclusive, so the transaction must be checked.
    No,
}

fn owner(summary: &BatchSummary) -> (ProducerId, ProducerEpoch) {
    (summary.producer_id, summary.producer_epoch)
}

/// Rejects client batches that are invalid for any topic (T-49, T-57).
fn check_shape(batch: &BatchSummary) -> Result<(), Refusal> {
    let invalid = |rule, why| Err(Rejection::by(rule, ProduceError::Invalid(why), Facts::None));
    if batch.control {
        return invalid("T-49", "clients may not write control batches");
    }
    if batch.record_count < 1 || batch.last_offset_delta != batch.record_count - 1 {
        return invalid("T-40", "the last offset delta must be the record count minus one");
    }
    if !batch.producer_id.is_some() {
        let ok = !batch.transactional;
        return if ok { Ok(()) } else { invalid("T-57", "a transactional batch needs a producer id") };
    }
    if batch.base_sequence < 0 || batch.producer_epoch < ProducerEpoch(0) {
        return invalid("T-49", "a batch with a producer id needs a non-negative epoch and sequence number");
    }
    Ok(())
}

/// Checks the topic's rules for batch size, timestamps and keys.
fn check_against_topic(now: Millis, topic: &Topic, batch: &ProduceBatch) -> Result<(), Refusal> {
    let settings = &topic.settings;
    let summary = &batch.summary;
    if i64::from(summary.size) > settings.max_message_bytes {
        let most = settings.max_message_bytes;
        return Err(Rejection::on(
            ProduceError::TooLarge { most },
            Facts::Most { given: summary.size.into(), most },
        ));
    }
    if settings.compact && batch.keyless {
        return Err(ProduceError::NeedsKeys.into());
    }
    check_times(now, settings, batch)
}

/// Checks that every timestamp set by the producer is close enough to the broker's clock.
fn check_times(now: Millis, settings: &TopicSettings, batch: &ProduceBatch) -> Result<(), Refusal> {
    let latest = batch.summary.max_timestamp;
    let appends = settings.timestamp_type == TimestampType::LogAppendTime;
    if batch.stamped && (appends || latest == Millis::NONE) {
        return Err(ProduceError::NotItsTime.into());
    }
    if appends {
        return Ok(());
    }
    let given = |time: Millis| Some(time).filter(|time| *time != Millis::NONE);
    let least = now.since(settings.timestamp_before_max);
    let most = now.after(settings.timestamp_after_max);
    let early = given(batch.earliest).filter(|time| *time < least);
    let late = given(latest).filter(|time| *time > most);
    let (given, span) = match (early, late) {
        (None, None) => return Ok(()),
        (Some(time), _) => (time, settings.timestamp_before_max),
        (None, Some(time)) => (time, settings.timestamp_after_max),
    };
    Err(Rejection::on(ProduceError::BadTimestamp { least, most }, Facts::Clock { given, now, most: span }))
}

/// Assigns the batch the partition's next offset, and the timestamps that it will be stored with.
fn placed(
    now: Millis,
    topic: &Topic,
    at: TopicPartition,
    partition: &Partition,
    batch: ProduceBatch,
) -> (BatchAppended, AppendResult) {
    let ProduceBatch { mut summary, payload, .. } = batch;
    summary.timestamp_type = topic.settings.timestamp_type;
    let log_append_time = match topic.settings.timestamp_type {
        TimestampType::CreateTime => Millis::NONE,
        TimestampType::LogAppendTime => {
            summary.max_timestamp = now;
            now
        }
    };
    let base_offset = partition.next_offset();
    let record =
        BatchAppended { partition: at, base_offset, leader_epoch: LEADER_EPOCH, at: now, summary, payload };
    let appended = AppendResult {
        base_offset,
        log_append_time,
        log_start: partition.log_start(),
        presumed_duplicate: None,
    };
    (record, appended)
}
