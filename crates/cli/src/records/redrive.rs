//! `ottla redrive`: sends dead letters back to where they came from.

use super::filter::RecordFilter;
use super::range_reader::{RangeReader, RecordAddress, RecordFinder, copy_of};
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
use ottla_admin::redriven::{RedrivenOffsets, commit, group_of};
use ottla_client::{
    Client, ConsumedRecord, Coordinator, Isolation, Producer, ProducerOptions, Record, RecordsByTopic, Topic,
    TopicPartition,
};
use ottla_wire::Versions;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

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
    originals: RecordFinder,
    /// The targets that have been looked up.
    topics: BTreeMap<String, Topic>,
    /// None in a dry run.
    producer: Option<Producer>,
    /// By target topic.
    sent: BTreeMap<String, usize>,
    skipped: usize,
    uncertain: usize,
}

/// A dead letter, and where it goes.
struct Delivery {
    letter: ConsumedRecord,
    topic: String,
    /// If it is `None`, it is chosen by key.
    partition: Option<i32>,
    /// None if the letter goes to another topic, unchanged.
    origin: Option<Origin>,
}

/// Which letters of a partition have been sent.
#[derive(Default)]
struct Progress {
    /// By earlier runs.
    earlier: RedrivenOffsets,
    /// Also by this one.
    redriven: RedrivenOffsets,
    /// The offset after the last letter that was read.
    after_previous: i64,
}

impl Redrive {
    pub(crate) async fn run(self, out: &mut Out) -> Result<(), Failure> {
        let cluster = self.connect.access()?;
        let client = cluster.client().await?;
        let locator = self.registry.locator(&cluster)?;
        let mut running = RunningRedrive {
            options: &self,
            selector: Selector::new(&self.filter, locator, false, |_| false),
            originals: RecordFinder::new(&client),
            topics: BTreeMap::new(),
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
        let partitions = partitions.resolve_all(&[lookup::topic(&self.client, topic).await?])?;
        let committed = self.client.committed_so_far(&group_of(topic)).await?.into_iter();
        let stored: BTreeMap<i32, String> = committed
            .filter(|one| one.offset.topic == *topic)
            .map(|one| (one.offset.partition, one.metadata))
            .collect();
        // Capture the end offsets first, because a record that fails again comes back as a new dead letter.
        let ranges = from.resolve(&self.client, &partitions, Isolation::ReadCommitted).await?;
        let mut reader = RangeReader::new(&self.client);
        let mut progress = BTreeMap::new();
        for (at, range) in ranges {
            let earlier = RedrivenOffsets::parse(stored.get(&at.partition).map_or("", String::as_str));
            progress.insert(
                at.partition,
                Progress { redriven: earlier.clone(), earlier, after_previous: range.clamped() },
            );
            reader.add(at, range.clamped()..range.end);
        }
        while let Some(letters) = reader.next().await? {
            for step in letters.chunks(RECORDS_PER_STEP) {
                self.send_step(step, &mut progress).await?;
            }
        }
        Ok(())
    }

    async fn send_step(
        &mut self,
        letters: &[ConsumedRecord],
        progress: &mut BTreeMap<i32, Progress>,
    ) -> Result<(), Failure> {
        let mut wanted = Vec::new();
        for letter in letters {
            let Progress { earlier, redriven, after_previous } =
                progress.entry(letter.partition).or_default();
            if self.is_wanted(letter, earlier).await? {
                wanted.push(letter);
                // Include the preceding gap, so that markers and aborted records do not split the ranges.
                redriven.add(*after_previous..letter.offset + 1);
            }
            *after_previous = letter.offset + 1;
        }
        let Some(first) = wanted.first() else { return Ok(()) };
        // This fills the client's cache in one round trip. A topic that is missing fails below.
        let origins = wanted.iter().filter_map(|letter| origin_of(letter)).map(|origin| origin.topic);
        self.client.shared_topics(origins.filter(|name| !self.topics.contains_key(name)), false).await;
        let mut deliveries = Vec::new();
        for letter in &wanted {
            deliveries.push(self.route((*letter).clone()).await?);
        }
        let records = self.recover(deliveries).await?;
        if self.sent.is_empty() {
            // Commit once up front, so that a missing permission is detected before anything is sent.
            self.remember([(first.partition, &progress[&first.partition].earlier)]).await?;
        }
        self.deliver(records).await?;
        let changed = BTreeSet::from_iter(wanted.iter().map(|letter| letter.partition));
        self.remember(changed.into_iter().map(|partition| (partition, &progress[&partition].redriven))).await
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

    async fn route(&mut self, letter: ConsumedRecord) -> Result<Delivery, Failure> {
        let origin = origin_of(&letter);
        // In its own topic, a record that kept its count of attempts would get none.
        if let Some(to) = &self.options.to
            && origin.as_ref().is_none_or(|origin| origin.topic != *to)
        {
            self.target(to).await?;
            return Ok(Delivery { letter, topic: to.clone(), partition: None, origin: None });
        }
        let origin = origin.ok_or_else(|| {
            Failure::new(format!("{} has no headers that say where it came from", place(&letter)))
                .remedy("Name the target with --to, or exclude the record with a filter.")
        })?;
        let partitions = &self.target(&origin.topic).await?.partitions;
        let partition = origin.partition.filter(|partition| partitions.contains_key(partition));
        Ok(Delivery { letter, topic: origin.topic.clone(), partition, origin: Some(origin) })
    }

    async fn target(&mut self, name: &str) -> Result<&Topic, Failure> {
        if !self.topics.contains_key(name) {
            self.topics.insert(name.to_owned(), lookup::topic(&self.client, name).await?);
        }
        Ok(&self.topics[name])
    }

    /// The records that failed, by their target.
    async fn recover(&mut self, deliveries: Vec<Delivery>) -> Result<RecordsByTopic, Failure> {
        let originals = self.originals.find(deliveries.iter().filter_map(Delivery::needed_original)).await?;
        let mut records = RecordsByTopic::new();
        for delivery in deliveries {
            let original = delivery.needed_original().and_then(|address| originals.get(&address));
            let Delivery { letter, topic, partition, origin } = delivery;
            let record = match origin {
                Some(origin) => failed_record(letter, &origin, original)?,
                None => copy_of(letter),
            };
            records.entry(topic).or_default().push((partition, record));
        }
        Ok(records)
    }

    async fn deliver(&mut self, records: RecordsByTopic) -> Result<(), Failure> {
        let counts = Vec::from_iter(records.iter().map(|(topic, records)| (topic.clone(), records.len())));
        if let Some(producer) = &mut self.producer {
            producer.send_all(records).await?;
        }
        for (topic, count) in counts {
            *self.sent.entry(topic).or_default() += count;
        }
        Ok(())
    }

    async fn remember(
        &self,
        partitions: impl IntoIterator<Item = (i32, &RedrivenOffsets)>,
    ) -> Result<(), Failure> {
        if self.options.dry_run {
            return Ok(());
        }
        let client = &self.client;
        let group = group_of(&self.options.topic);
        let mut request = commit(&self.options.topic, partitions);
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

impl Delivery {
    /// Where the record that failed is, if the letter may lack a part of it.
    fn needed_original(&self) -> Option<RecordAddress> {
        let origin = self.origin.as_ref().filter(|origin| origin.is_incomplete())?;
        Some((TopicPartition::new(&origin.topic, self.partition?), origin.offset?))
    }
}

fn origin_of(letter: &ConsumedRecord) -> Option<Origin> {
    Origin::of(letter.headers.iter().map(|(name, value)| (name.as_bytes(), value.as_deref())))
}

fn failed_record(
    mut letter: ConsumedRecord,
    origin: &Origin,
    original: Option<&ConsumedRecord>,
) -> Result<Record, Failure> {
    let is_reference = origin.is_incomplete() && letter.key.is_none() && letter.value.is_none();
    let is_same =
        |one: &&ConsumedRecord| is_reference || (one.key == letter.key && one.value == letter.value);
    if let Some(original) = original.filter(is_same) {
        return Ok(copy_of(original.clone()));
    }
    if is_reference {
        let what = format!("{} refers to a record that is no longer in {:?}", place(&letter), origin.topic);
        return Err(Failure::new(what).remedy("Start after it with --partition and --from."));
    }
    letter.headers.retain(|(name, _)| !origin.has_added(name.as_bytes()));
    Ok(copy_of(letter))
}

fn place(letter: &ConsumedRecord) -> String {
    format!("offset {} of {}[{}]", letter.offset, letter.topic, letter.partition)
}
