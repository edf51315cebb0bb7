//! `ottla redrive`: sends dead letters back to where they came from.

use super::filter::RecordFilter;
use super::range_reader::{RangeReader, copy_of};
use super::selector::Selector;
use crate::arguments::lookup::{self, PartitionFlag};
use crate::arguments::position::Position;
use crate::connection::Connect;
use crate::failure::{Failure, refused};
use crate::output::out::{Out, counted};
use crate::output::terminal::say;
use crate::registry::locator::RegistryFlags;
use clap::Args;
use ottla_admin::dead_letter::Origin;
use ottla_admin::redriven::{RedrivenOffsets, group_of};
use ottla_client::{Client, ConsumedRecord, Coordinator, Isolation, Producer, ProducerOptions, Record};
use ottla_wire::{ErrorCode, Versions};
use serde_json::json;
use std::collections::BTreeMap;
use std::ops::Range;

/// The progress is stored after this many dead letters, so an interrupted run repeats no more than these.
const RECORDS_PER_STEP: usize = 100;
/// Ottla keeps the group as long as its topic. Apache Kafka needs a retention time for that, here 100 years.
const RETENTION_ON_KAFKA_MS: i64 = 100 * 365 * 24 * 3_600_000;
/// The versions of OffsetCommit that have a retention time.
const VERSIONS_WITH_RETENTION: Versions = Versions::new(2, 4);

/// Send dead letters back to the topics they came from.
///
/// This understands the headers of share groups, Kafka Connect, Kafka Streams and Spring. The dead letters stay in
/// their topic. The group ottla-redrive.TOPIC remembers which ones were sent, and a later run skips them.
#[derive(Args)]
pub(crate) struct Redrive {
    #[command(flatten)]
    connect: Connect,
    /// The topic with the dead letters.
    topic: String,
    /// Send the records to this topic instead. They are sent unchanged, unless it is the topic that they came from.
    #[arg(long, value_name = "TOPIC")]
    to: Option<String>,
    #[command(flatten)]
    partitions: PartitionFlag,
    /// Where to start: an offset, -N for N offsets before the end, or a time such as -15m.
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true, default_value = "beginning")]
    from: Position,
    /// Also send the records that an earlier redrive has sent.
    #[arg(long)]
    again: bool,
    /// Count the records without sending them.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    registry: RegistryFlags,
    #[command(flatten)]
    filter: RecordFilter,
}

struct RunningRedrive<'a> {
    options: &'a Redrive,
    client: Client,
    selector: Selector<'a>,
    originals: RangeReader,
    /// None in a dry run.
    producer: Option<Producer>,
    /// By target topic.
    sent: BTreeMap<String, usize>,
    skipped: usize,
    uncertain: usize,
}

/// A topic and partition. If the partition is `None`, it is chosen by key.
type Target = (String, Option<i32>);

impl Redrive {
    pub(crate) async fn run(self, out: &mut Out) -> Result<(), Failure> {
        let cluster = self.connect.access()?;
        let client = cluster.client().await?;
        let locator = self.registry.locator(&cluster)?;
        let mut running = RunningRedrive {
            options: &self,
            selector: Selector::new(&self.filter, locator, false, |_| false),
            originals: RangeReader::new(&client),
            producer: match self.dry_run {
                true => None,
                false => Some(Producer::start(client.clone(), ProducerOptions::default()).await?),
            },
            client,
            sent: BTreeMap::new(),
            skipped: 0,
            uncertain: 0,
        };
        let result = running.send_all().await;
        self.filter.warn_of_unseen_paths();
        if result.is_ok() || !running.sent.is_empty() {
            running.report(out)?;
        }
        result
    }
}

impl RunningRedrive<'_> {
    async fn send_all(&mut self) -> Result<(), Failure> {
        let Redrive { topic, partitions, from, .. } = self.options;
        let partitions = partitions.resolve(&lookup::topic(&self.client, topic).await?)?;
        let committed = self.client.committed_so_far(&group_of(topic)).await?;
        // Capture the end offsets first, because a record that fails again comes back as a new dead letter.
        for at in from.resolve(&self.client, topic, &partitions, Isolation::ReadCommitted).await? {
            let stored = committed
                .iter()
                .find(|one| one.offset.topic == *topic && one.offset.partition == at.partition);
            let redriven = RedrivenOffsets::parse(stored.map_or("", |one| &one.metadata));
            self.send_partition(at.partition, at.clamped()..at.end, &redriven).await?;
        }
        Ok(())
    }

    async fn send_partition(
        &mut self,
        partition: i32,
        offsets: Range<i64>,
        earlier: &RedrivenOffsets,
    ) -> Result<(), Failure> {
        let mut redriven = earlier.clone();
        let mut after_previous = offsets.start;
        let mut reader = RangeReader::new(&self.client);
        reader.seek(&self.options.topic, partition, offsets);
        while let Some(letters) = reader.next().await? {
            for step in letters.chunks(RECORDS_PER_STEP) {
                let mut deliveries = BTreeMap::<Target, Vec<Record>>::new();
                for letter in step {
                    if self.is_wanted(letter, earlier).await? {
                        let (target, record) = self.recover(letter.clone()).await?;
                        deliveries.entry(target).or_default().push(record);
                        // Include the preceding gap, so that markers and aborted records do not split the ranges.
                        redriven.add(after_previous..letter.offset + 1);
                    }
                    after_previous = letter.offset + 1;
                }
                if deliveries.is_empty() {
                    continue;
                }
                if self.sent.is_empty() {
                    // Commit once up front, so that a missing permission is detected before anything is sent.
                    self.remember(partition, earlier).await?;
                }
                self.deliver(deliveries).await?;
                self.remember(partition, &redriven).await?;
            }
        }
        Ok(())
    }

    async fn is_wanted(
        &mut self,
        letter: &ConsumedRecord,
        earlier: &RedrivenOffsets,
    ) -> Result<bool, Failure> {
        if self.selector.select(letter).await?.is_none() {
            return Ok(false);
        }
        let is_repeat = earlier.contains(letter.offset) && !self.options.again;
        self.skipped += usize::from(is_repeat);
        self.uncertain += usize::from(is_repeat && earlier.is_uncertain(letter.offset));
        Ok(!is_repeat)
    }

    /// The record that failed, and where it goes.
    async fn recover(&mut self, mut letter: ConsumedRecord) -> Result<(Target, Record), Failure> {
        let origin =
            Origin::of(letter.headers.iter().map(|(name, value)| (name.as_bytes(), value.as_deref())));
        // In its own topic, a record that kept its count of attempts would get none.
        if let Some(to) = &self.options.to
            && origin.as_ref().is_none_or(|origin| origin.topic != *to)
        {
            lookup::topic(&self.client, to).await?;
            return Ok(((to.clone(), None), copy_of(letter)));
        }
        let place = format!("offset {} of {}[{}]", letter.offset, letter.topic, letter.partition);
        let origin = origin.ok_or_else(|| {
            Failure::new(format!("{place} has no headers that say where it came from"))
                .remedy("Name the target with --to, or exclude the record with a filter.")
        })?;
        let partitions = lookup::topic(&self.client, &origin.topic).await?.partitions;
        let partition = origin.partition.filter(|partition| partitions.contains_key(partition));
        if origin.is_incomplete() {
            let is_reference = letter.key.is_none() && letter.value.is_none();
            let is_same =
                |one: &ConsumedRecord| is_reference || (one.key == letter.key && one.value == letter.value);
            if let Some(original) = self.original(&origin).await?.filter(is_same) {
                return Ok(((origin.topic, partition), copy_of(original)));
            }
            if is_reference {
                return Err(Failure::new(format!(
                    "{place} refers to a record that is no longer in {:?}",
                    origin.topic
                ))
                .remedy("Start after it with --partition and --from."));
            }
        }
        letter.headers.retain(|(name, _)| !origin.has_added(name.as_bytes()));
        Ok(((origin.topic, partition), copy_of(letter)))
    }

    async fn original(&mut self, origin: &Origin) -> Result<Option<ConsumedRecord>, Failure> {
        let Some((partition, offset)) = origin.partition.zip(origin.offset) else { return Ok(None) };
        match self.originals.first(&origin.topic, partition, offset..offset.saturating_add(1)).await {
            Err(failure) if failure.code() == Some(ErrorCode::OFFSET_OUT_OF_RANGE) => Ok(None),
            found => found,
        }
    }

    async fn deliver(&mut self, deliveries: BTreeMap<Target, Vec<Record>>) -> Result<(), Failure> {
        for ((topic, partition), records) in deliveries {
            let count = records.len();
            if let Some(producer) = &mut self.producer {
                producer.send(&topic, partition, records).await?;
            }
            *self.sent.entry(topic).or_default() += count;
        }
        Ok(())
    }

    async fn remember(&self, partition: i32, redriven: &RedrivenOffsets) -> Result<(), Failure> {
        if self.options.dry_run {
            return Ok(());
        }
        let client = &self.client;
        let group = group_of(&self.options.topic);
        let mut request = redriven.commit(&self.options.topic, partition);
        request.retention_time_ms = RETENTION_ON_KAFKA_MS;
        let coordinator = client.coordinator(Coordinator::Group, &group).await?;
        let response = client.call_within(coordinator, request, VERSIONS_WITH_RETENTION).await?;
        let mut results = response.topics.iter().flat_map(|topic| &topic.partitions);
        results.try_for_each(|result| {
            refused(result.error_code, "OffsetCommit", || format!("group {group:?}"), None)
        })
    }

    fn report(&self, out: &mut Out) -> Result<(), Failure> {
        if self.skipped > 0 {
            say(format!(
                "skipped {} that an earlier redrive sent; use --again to resend",
                counted(self.skipped, "record")
            ));
        }
        if self.uncertain > 0 {
            say(format!(
                "{} of those may not have been sent: the list of offsets was too long to store",
                self.uncertain
            ));
        }
        let dry_run = self.options.dry_run;
        if self.options.connect.is_json() {
            return Ok(out.json(&json!({ "sent": self.sent, "skipped": self.skipped, "dry_run": dry_run }))?);
        }
        if self.sent.is_empty() {
            out.line("no records to send")?;
        }
        let verb = if dry_run { "would be sent" } else { "sent" };
        for (topic, count) in &self.sent {
            out.line(format!("{} {verb} to {topic}", counted(*count, "record")))?;
        }
        Ok(())
    }
}
