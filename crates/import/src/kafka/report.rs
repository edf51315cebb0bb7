//! What a run has copied, and what it has left out.

use super::Importer;
use super::source::PartitionPair;
use super::verify::Verification;
use crate::failure::ImportFailure;
use ottla_client::ClientError;
use ottla_core::Shard;
use ottla_types::TopicPartition;
use ottla_types::record::ImportStage;
use ottla_wire::ErrorCode;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of names listed in one message.
const MAX_NAMES: usize = 20;

/// The outcome of a run.
#[derive(Debug, Default)]
pub struct Report {
    /// The source's cluster id.
    pub cluster_id: String,
    /// Whether brokers may serve the copy.
    pub is_finished: bool,
    /// What the copy holds. In a dry run, the topics are those of the source.
    pub contents: Contents,
    /// What the copy lacks, each with the reason.
    pub left_out: BTreeMap<String, String>,
    /// The entries of `left_out` without which applications would lose or reprocess records, or gain permissions.
    pub missing: BTreeMap<String, String>,
    /// The source's broker defaults that were set explicitly on topics, as `KEY=VALUE`.
    pub inherited: BTreeSet<String>,
    /// The settings that are stored with the copy, because they protect its data.
    pub stored_settings: BTreeMap<String, String>,
    /// The source's broker settings that differ from what a broker serving the copy would use.
    pub other_settings: BTreeMap<String, String>,
    /// The topics in which this run found record format 0 or 1.
    pub converted_topics: BTreeSet<String>,
    /// The topics with records that are past their retention, and that the source has not deleted yet.
    pub expired_topics: BTreeSet<String>,
    /// The topics of which the copy may have missed tombstones or markers.
    pub late_topics: Vec<String>,
    /// The SCRAM users of the source that have no password in the copy.
    pub users: BTreeSet<String>,
    /// What is missing or different in the copy's schema registry.
    pub schema_warnings: Vec<String>,
    /// The bytes of batches that this run has copied.
    pub copied_bytes: u64,
    /// How much this run has compared.
    pub verification: Option<Verification>,
    /// How far the source's offsets advanced during the run.
    pub lag: i64,
    /// The transactions that were aborted in the copy.
    pub aborted: Vec<String>,
    /// The groups that had members when the copy was finished.
    pub active_groups: Vec<String>,
    /// The groups whose offsets a repeated `--finish` has copied again.
    pub updated_groups: Vec<String>,
    /// The groups that are further ahead in the source, but may also have run on the copy.
    pub advanced_groups: Vec<String>,
    /// The other groups that may have run on the copy, and have other offsets or metadata there.
    pub changed_groups: Vec<String>,
    /// The differences between the source and a finished copy that `--force` has accepted.
    pub differences: Vec<String>,
    /// The topics and schemas that a finished copy has, and the source lacks.
    pub only_in_copy: Vec<String>,
    /// The topics whose `max.message.bytes` is more than any Ottla broker accepts.
    pub oversized_topics: BTreeSet<String>,
    /// The topics of the source, in a dry run.
    preview: Option<Vec<TopicRow>>,
}

/// The size of a topic.
#[derive(Debug, Serialize)]
pub struct TopicRow {
    /// Its name.
    pub topic: String,
    /// The number of its partitions.
    pub partitions: usize,
    /// The end offset minus the start offset, summed over all partitions.
    pub offsets: i64,
    /// None if the source does not say.
    pub bytes: Option<u64>,
}

/// What the copy holds.
#[derive(Debug, Default, Serialize)]
#[expect(missing_docs, reason = "each field holds or counts what its name says")]
pub struct Contents {
    pub topics: Vec<TopicRow>,
    pub groups: usize,
    pub acls: usize,
    pub quotas: usize,
    pub subjects: usize,
}

impl Report {
    pub(super) fn leave_out(&mut self, what: String, why: impl ToString) {
        self.left_out.insert(what, why.to_string());
    }

    /// Records that something essential was left out, so that finishing the import requires `--force`.
    pub(super) fn miss(&mut self, what: String, why: impl ToString) {
        self.missing.insert(what.clone(), why.to_string());
        self.leave_out(what, why);
    }

    /// Records `what` as left out if the source rejects or does not support the request. An outage ends the run.
    pub(super) fn optional<T>(
        &mut self,
        what: &str,
        result: Result<T, ClientError>,
    ) -> Result<Option<T>, ImportFailure> {
        Ok(refusal(result)?.map_err(|why| self.leave_out(what.to_owned(), why)).ok())
    }

    /// Like [`Report::optional`], but if `what` is left out, finishing the import requires `--force`.
    pub(super) fn essential<T>(
        &mut self,
        what: String,
        result: Result<T, ClientError>,
    ) -> Result<Option<T>, ImportFailure> {
        Ok(refusal(result)?.map_err(|why| self.miss(what, why)).ok())
    }

    pub(super) fn preview(&mut self, partitions: &[PartitionPair], mut sizes: Option<&[u64]>) {
        let topics = partitions.chunk_by(|one, next| one.at.topic == next.at.topic).map(|pairs| TopicRow {
            topic: pairs[0].topic.name.clone(),
            partitions: pairs.len(),
            offsets: pairs.iter().map(|pair| pair.source.end - pair.source.start).sum(),
            bytes: sizes
                .as_mut()
                .and_then(|sizes| sizes.split_off(..pairs.len()))
                .map(|sizes| sizes.iter().sum()),
        });
        self.preview = Some(topics.collect());
    }

    /// What the user should know, in one line each.
    pub fn notes(&self) -> Vec<String> {
        let mut by_reason = BTreeMap::<(bool, &str), Vec<String>>::new();
        for (what, why) in &self.left_out {
            by_reason.entry((self.missing.contains_key(what), why)).or_default().push(what.clone());
        }
        let left_out = |((is_essential, why), all): (&(bool, &str), &Vec<String>)| match is_essential {
            true => format!("warning: not copied, so --finish needs --force: {}: {why}", some_of(all)),
            false => format!("not copied: {}: {why}", some_of(all)),
        };
        let mut notes: Vec<_> = by_reason.iter().map(left_out).collect();
        let pairs = |settings: &BTreeMap<String, String>| {
            settings.iter().map(|(key, value)| format!("{key}={value}")).collect()
        };
        let few = |names: &BTreeSet<String>| {
            Vec::from_iter((!names.is_empty()).then(|| some_of(&Vec::from_iter(names.clone()))))
        };
        for (what, names) in [
            (
                "set on the topics, because the source's brokers have different defaults",
                Vec::from_iter(self.inherited.clone()),
            ),
            ("stored with the copy, and used unless the broker sets them", pairs(&self.stored_settings)),
            (
                "will change unless you pass `ottla serve` these values from the source's brokers",
                pairs(&self.other_settings),
            ),
            (
                "will change: record formats 0 and 1 are converted to 2, at the same offsets, in",
                few(&self.converted_topics),
            ),
            (
                "will change: records past their retention.ms are deleted at the first start, except those that a group \
                 has yet to read, which remain for another retention.ms, in",
                few(&self.expired_topics),
            ),
            (
                "warning: Ottla rejects record batches of about 32 MiB or more, although max.message.bytes allows \
                 them in",
                few(&self.oversized_topics),
            ),
            ("users that need a password (`ottla user add`)", Vec::from_iter(self.users.clone())),
            ("transactions aborted in the copy", self.aborted.clone()),
            ("groups that were active and may reprocess records", self.active_groups.clone()),
            ("groups whose newer offsets were copied", self.updated_groups.clone()),
            (
                "warning: groups that kept reading from the source and will reprocess records on the copy",
                self.advanced_groups.clone(),
            ),
            ("groups that keep the offsets that they have on the copy", self.changed_groups.clone()),
            ("warning: the source and the copy differ in", self.differences.clone()),
            ("only in the copy", self.only_in_copy.clone()),
        ] {
            notes.extend((!names.is_empty()).then(|| format!("{what}: {}", names.join(", "))));
        }
        notes.extend(self.schema_warnings.iter().map(|warning| format!("warning: {warning}")));
        notes.extend(self.late_topics.iter().map(|topic| late_warning(topic)));
        notes
    }
}

/// Separates a permanent rejection, whose reason becomes the inner error, from an error that may be transient. Hosted
/// services reject requests with all kinds of error codes.
fn refusal<T>(result: Result<T, ClientError>) -> Result<Result<T, String>, ImportFailure> {
    const DENIALS: [ErrorCode; 3] = [
        ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
        ErrorCode::GROUP_AUTHORIZATION_FAILED,
        ErrorCode::TOPIC_AUTHORIZATION_FAILED,
    ];
    Ok(Err(match result {
        Ok(found) => return Ok(Ok(found)),
        Err(ClientError::Unsupported { api, .. }) => {
            format!("the source does not support a version of {api} that lists it")
        }
        Err(ClientError::Kafka { code, api, .. }) if DENIALS.contains(&code) => {
            format!("the source denies {api} to this user")
        }
        Err(ClientError::Kafka { code, api, .. }) if !code.retriable() => {
            format!("the source responds to {api} with {}", code.name())
        }
        Err(error) => return Err(error.into()),
    }))
}

pub(super) fn some_of(names: &[String]) -> String {
    match names.split_at_checked(MAX_NAMES) {
        Some((first, others)) if !others.is_empty() => {
            format!("{} and {} more", first.join(", "), others.len())
        }
        _ => names.join(", "),
    }
}

pub(super) fn late_warning(topic: &str) -> String {
    format!(
        "warning: the copy of topic {topic:?} has lagged for longer than its delete.retention.ms, so it \
         may still contain deleted keys or aborted records; raise that setting in the source, and run \
         again with --recopy {topic}"
    )
}

impl Importer {
    pub(super) async fn into_report(mut self) -> Result<Report, ImportFailure> {
        self.meter.end();
        let mut contents = self.target.read(contents).await?;
        contents.topics = self.report.preview.take().unwrap_or(contents.topics);
        let oversized = self.target.read(|shard| {
            let is_oversized = |limit: i64| limit.unsigned_abs() >= ottla_broker::LARGEST_BATCH;
            let topics =
                shard.catalog().topics().filter(|topic| is_oversized(topic.settings.max_message_bytes));
            topics.map(|topic| topic.name.clone()).collect()
        });
        self.report.oversized_topics = oversized.await?;
        Ok(Report {
            cluster_id: self.source.cluster_id,
            is_finished: self.state.stage == ImportStage::Finished,
            contents,
            late_topics: self.state.late_topics,
            ..self.report
        })
    }
}

fn contents(shard: &Shard) -> Contents {
    let topics = shard.catalog().topics_by_name().map(|topic| {
        let places = (0..topic.partitions).map(|partition| TopicPartition { topic: topic.id, partition });
        let partitions: Vec<_> = places.filter_map(|at| shard.partitions().get(at)).collect();
        TopicRow {
            topic: topic.name.clone(),
            partitions: partitions.len(),
            offsets: partitions.iter().map(|one| one.next_offset().0 - one.log_start().0).sum(),
            bytes: Some(partitions.iter().map(|one| one.bytes()).sum()),
        }
    });
    Contents {
        topics: topics.collect(),
        groups: shard.groups().ids().count(),
        acls: shard.acls().all().count(),
        quotas: shard.quotas().all().count(),
        subjects: shard.registry().counts().subjects,
    }
}
