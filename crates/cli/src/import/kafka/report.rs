//! What a run has copied, and what it has left out.

use super::source::PartitionPair;
use super::verify::Verification;
use super::{ImportKafka, Importer};
use crate::failure::Failure;
use crate::output::out::{Out, counted};
use bytesize::ByteSize;
use ottla_client::ClientError;
use ottla_core::Shard;
use ottla_types::TopicPartition;
use ottla_types::record::ImportStage;
use ottla_wire::ErrorCode;
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Names in one sentence.
const MAX_NAMES: usize = 20;

#[derive(Default)]
pub(super) struct Report {
    /// What the copy lacks, each with the reason.
    pub(super) left_out: BTreeMap<String, String>,
    /// The defaults of the source's brokers that are set on topics, as KEY=VALUE.
    pub(super) inherited: BTreeSet<String>,
    /// The SCRAM users of the source that have no password in the copy.
    pub(super) users: BTreeSet<String>,
    /// What the registry of the copy lacks, or has in another way.
    pub(super) schema_warnings: Vec<String>,
    pub(super) copied_bytes: u64,
    pub(super) verification: Option<Verification>,
    /// The offsets that the source has gained during the run.
    pub(super) lag: i64,
    pub(super) aborted: Vec<String>,
    pub(super) active_groups: Vec<String>,
    /// The topics of the source, in a dry run.
    preview: Option<Vec<TopicRow>>,
}

#[derive(Serialize)]
struct TopicRow {
    topic: String,
    partitions: usize,
    offsets: i64,
    bytes: Option<u64>,
}

/// What the copy holds.
#[derive(Serialize)]
struct Contents {
    topics: Vec<TopicRow>,
    groups: usize,
    acls: usize,
    quotas: usize,
    subjects: usize,
}

impl Report {
    pub(super) fn leave_out(&mut self, what: String, why: impl ToString) {
        self.left_out.insert(what, why.to_string());
    }

    /// Leaves out what the source does not offer, or not to this user. Any other error ends the run.
    pub(super) fn optional<T>(
        &mut self,
        what: &str,
        result: Result<T, ClientError>,
    ) -> Result<Option<T>, Failure> {
        let denials = [ErrorCode::CLUSTER_AUTHORIZATION_FAILED, ErrorCode::GROUP_AUTHORIZATION_FAILED];
        let why = match result {
            Ok(found) => return Ok(Some(found)),
            Err(ClientError::Unsupported { api, .. }) => {
                format!("the source lacks {api} in a version that lists it")
            }
            Err(ClientError::Kafka { code, api, .. }) if denials.contains(&code) => {
                format!("the source denies {api} to this user")
            }
            Err(error) => return Err(error.into()),
        };
        self.leave_out(what.to_owned(), why);
        Ok(None)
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

    fn notes(&self) -> Vec<String> {
        let mut by_reason = BTreeMap::<&str, Vec<String>>::new();
        for (what, why) in &self.left_out {
            by_reason.entry(why).or_default().push(what.clone());
        }
        let mut notes: Vec<_> =
            by_reason.iter().map(|(why, all)| format!("not copied: {}: {why}", some_of(all))).collect();
        for (what, names) in [
            (
                "set on the topics, because the source's brokers have other defaults",
                Vec::from_iter(self.inherited.clone()),
            ),
            ("users that need a password (`ottla user add`)", Vec::from_iter(self.users.clone())),
            ("transactions aborted in the copy", self.aborted.clone()),
            ("groups that were active, and may repeat records", self.active_groups.clone()),
        ] {
            notes.extend((!names.is_empty()).then(|| format!("{what}: {}", names.join(", "))));
        }
        notes.extend(self.schema_warnings.iter().map(|warning| format!("warning: {warning}")));
        notes
    }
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
        "warning: the copy of topic {topic:?} has lagged for longer than its delete.retention.ms, so it may keep deleted \
         keys or aborted records; raise that key in the source, and run again with --recopy {topic}"
    )
}

impl Importer {
    pub(super) async fn print_report(mut self, flags: &ImportKafka, out: &mut Out) -> Result<(), Failure> {
        self.meter.end();
        let mut contents = self.target.read(contents).await?;
        contents.topics = self.report.preview.take().unwrap_or(contents.topics);
        if flags.output.is_json() {
            return Ok(out.json(&self.document(&contents, flags.dry_run))?);
        }
        if flags.dry_run {
            let row = |row: &TopicRow| {
                let size = row.bytes.map_or_else(|| "?".to_owned(), |bytes| ByteSize(bytes).to_string());
                vec![row.topic.clone(), row.partitions.to_string(), row.offsets.to_string(), size]
            };
            out.table(
                &["TOPIC", "PARTITIONS", "OFFSETS", "SIZE"],
                &Vec::from_iter(contents.topics.iter().map(row)),
            )?;
            out.line(format!("would copy {}", contents.sentence()))?;
        } else {
            out.line(format!(
                "copied {}; the copy has {}",
                ByteSize(self.report.copied_bytes),
                contents.sentence()
            ))?;
        }
        match self.report.verification {
            Some(Verification::Ends) => {
                out.line("verified the bounds and the first and last batch of each partition")?
            }
            Some(Verification::All) => out.line("verified every batch of each partition")?,
            None => {}
        }
        let warnings = self.state.late_topics.iter().map(|topic| late_warning(topic));
        self.report.notes().into_iter().chain(warnings).try_for_each(|note| out.line(note))?;
        if contents.acls > 0 {
            out.line("the ACLs have an effect only if the broker sets authorizer.class.name")?;
        }
        Ok(match self.state.stage {
            _ if flags.dry_run => {
                out.line("never copied: server.properties, passwords, delegation tokens, members of groups")
            }
            ImportStage::Finished => out.line(format!("finished; start with: {}", flags.serve_command())),
            _ => out.line("run it again to catch up; to switch, stop the source's clients and add --finish"),
        }?)
    }

    fn document(&self, contents: &Contents, is_dry_run: bool) -> Value {
        let report = &self.report;
        let left_out = report.left_out.iter().map(|(what, why)| json!({ "what": what, "reason": why }));
        json!({
            "cluster_id": self.source.cluster_id,
            "dry_run": is_dry_run,
            "finished": self.state.stage == ImportStage::Finished,
            "copied_bytes": report.copied_bytes,
            "verified": report.verification.map(|depth| if depth == Verification::All { "all" } else { "ends" }),
            "lag": report.verification.map(|_| report.lag),
            "contents": contents,
            "not_copied": Vec::from_iter(left_out),
            "inherited_configs": report.inherited,
            "users_without_password": report.users,
            "schema_warnings": report.schema_warnings,
            "late_topics": self.state.late_topics,
            "aborted_transactions": report.aborted,
            "active_groups": report.active_groups,
        })
    }
}

impl Contents {
    fn sentence(&self) -> String {
        let partitions = self.topics.iter().map(|topic| topic.partitions).sum();
        let counts = [
            (self.topics.len(), "topic"),
            (partitions, "partition"),
            (self.groups, "group"),
            (self.acls, "ACL"),
            (self.quotas, "quota"),
            (self.subjects, "subject"),
        ];
        counts.map(|(count, noun)| counted(count, noun)).join(", ")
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
