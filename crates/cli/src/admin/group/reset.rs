//! `ottla group reset` and `ottla group delete-offsets`.

use super::lag::EndOffsets;
use super::{find, inspect, is_share, quoted, share_offsets};
use crate::arguments::lookup::{self, PartitionFlag};
use crate::arguments::position::Position;
use crate::failure::{Failure, refused};
use crate::output::out::{Out, numbers};
use crate::output::terminal::say;
use clap::{ArgGroup, Args};
use ottla_client::{Client, Coordinator, GroupOffset, Isolation, Membership};
use ottla_wire::ErrorCode;
use ottla_wire::messages::OffsetDeleteRequest;
use ottla_wire::messages::offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// Offsets by topic and partition.
type OffsetMap = BTreeMap<String, BTreeMap<i32, i64>>;

/// Set where a group continues. The group must have no members.
///
/// An offset outside of its partition is replaced with the beginning or the end, with a warning.
#[derive(Args)]
#[command(group = ArgGroup::new("scope").required(true), group = ArgGroup::new("target").required(true))]
pub(super) struct Reset {
    /// Name of the group.
    group: String,
    /// Topics whose offsets are set, separated by commas.
    #[arg(short, long, value_delimiter = ',', group = "scope")]
    topic: Vec<String>,
    /// All topics in which the group has an offset.
    #[arg(long, group = "scope")]
    all_topics: bool,
    #[command(flatten)]
    partitions: PartitionFlag,
    /// Where to continue: earliest, latest, an offset, -N for N offsets before the end, or a time (-15m,
    /// 2026-01-31T12:00Z, @MILLISECONDS).
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true, group = "target")]
    to: Option<Position>,
    /// Move the group's offsets by N, backwards if N is negative. Partitions without an offset are skipped.
    #[arg(long, value_name = "N", allow_negative_numbers = true, group = "target")]
    shift: Option<i64>,
    /// Restore offsets that were saved with `ottla group offsets -o json`.
    #[arg(long, value_name = "FILE", groups = ["scope", "target"], conflicts_with = "partition")]
    from_file: Option<PathBuf>,
    /// Show the new offsets, and change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Create the group if it does not exist.
    #[arg(long)]
    create: bool,
    /// Create the group as a share group if it does not exist.
    #[arg(long)]
    share: bool,
}

/// Delete the offsets of a group in one topic, which its members must not be reading.
#[derive(Args)]
pub(super) struct DeleteOffsets {
    /// Name of the group.
    group: String,
    /// Name of the topic.
    #[arg(short, long)]
    topic: String,
    #[command(flatten)]
    partitions: PartitionFlag,
}

impl Reset {
    pub(super) async fn run(self, client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
        let (current, is_share) = self.current_offsets(client).await?;
        let offsets = self.plan(client, &current).await?;
        if offsets.is_empty() {
            return Err(Failure::new(format!("there are no offsets to change for {}", quoted(&self.group)))
                .remedy("Name them with --topic and --to."));
        }
        if self.dry_run {
            say("dry run: nothing is changed");
        } else if is_share {
            share_offsets::reset(client, &self.group, &offsets).await?;
        } else {
            client.commit_offsets(&Membership::outside(&self.group), &offsets).await?;
        }
        let rows = offsets.iter().map(|at| {
            let previous = current.get(&at.topic).and_then(|offsets| offsets.get(&at.partition));
            json!({ "topic": at.topic, "partition": at.partition, "previous": previous, "offset": at.offset })
        });
        Ok(out.objects(json, &["topic", "partition", "previous", "offset"], &rows.collect::<Vec<_>>())?)
    }

    /// The group's offsets, and whether it is a share group. Fails if the group cannot be reset.
    async fn current_offsets(&self, client: &Client) -> Result<(OffsetMap, bool), Failure> {
        let mut offsets = OffsetMap::new();
        let group = match find(client, &self.group).await {
            Err(failure) if failure.code() == Some(ErrorCode::GROUP_ID_NOT_FOUND) => {
                return match self.create || self.share {
                    true => Ok((offsets, self.share)),
                    false => Err(failure.also("--create creates the group.")),
                };
            }
            result => result?,
        };
        let name = quoted(&self.group);
        if self.share && !is_share(&group) {
            return Err(Failure::new(format!("{name} is not a share group")).remedy("Leave out --share."));
        }
        let (description, lags) = inspect(client, &group, &mut EndOffsets::default()).await?;
        if description.member_count() > 0 {
            let failure = Failure::new(format!("{name} has members, which continue from their own offsets"))
                .remedy("Stop them first; `ottla group describe` shows them.");
            if !self.dry_run {
                return Err(failure);
            }
            say(failure.to_string());
        }
        for row in lags {
            if let Some(offset) = row.offset {
                offsets.entry(row.topic).or_default().insert(row.partition, offset);
            }
        }
        Ok((offsets, is_share(&group)))
    }

    /// The new offsets, sorted, each within its partition.
    async fn plan(&self, client: &Client, current: &OffsetMap) -> Result<Vec<GroupOffset>, Failure> {
        let saved = self.from_file.as_deref().map(read_offsets).transpose()?;
        let base = saved.as_ref().unwrap_or(current);
        let names: BTreeSet<&String> =
            if self.topic.is_empty() { base.keys().collect() } else { self.topic.iter().collect() };
        let mut offsets = Vec::new();
        for name in names {
            let topic = lookup::topic(client, name).await?;
            let base = base.get(name).cloned().unwrap_or_default();
            let mut partitions = match saved {
                Some(_) => base.keys().copied().collect(),
                None => self.partitions.resolve(&topic)?,
            };
            partitions.retain(|partition| self.to.is_some() || base.contains_key(partition));
            let position = self.to.unwrap_or(Position::END);
            for mut at in position.resolve(client, name, &partitions, Isolation::ReadUncommitted).await? {
                if let (None, Some(offset)) = (self.to, base.get(&at.partition)) {
                    at.offset = offset.saturating_add(self.shift.unwrap_or(0));
                }
                let partition = at.partition;
                let offset = at.clamped();
                if offset != at.offset {
                    let side = if offset < at.offset { "after the end" } else { "before the beginning" };
                    say(format!("offset {} is {side} of {name}[{partition}]; using {offset}", at.offset));
                }
                offsets.push(GroupOffset { topic: name.clone(), partition, offset });
            }
        }
        Ok(offsets)
    }
}

fn read_offsets(path: &Path) -> Result<OffsetMap, Failure> {
    let wrong = |why: String| {
        Failure::new(format!("{}: {why}", path.display()))
            .remedy("Give the output of `ottla group offsets GROUP -o json`.")
    };
    let name = path.display().to_string();
    let bytes = std::fs::read(path).map_err(|error| Failure::new(format!("{name}: {error}")))?;
    let text = ottla_text::decode(&name, &bytes).map_err(|error| Failure::new(error.to_string()))?;
    let rows: Vec<Value> = serde_json::from_str(&text).map_err(|error| wrong(error.to_string()))?;
    let mut offsets = OffsetMap::new();
    for (number, row) in (1..).zip(&rows) {
        let offset = row.get("committed").or(row.get("start"));
        if offset.is_some_and(Value::is_null) {
            continue;
        }
        let partition = row["partition"].as_i64().and_then(|number| i32::try_from(number).ok());
        let (Some(topic), Some(partition), Some(offset)) =
            (row["topic"].as_str(), partition, offset.and_then(Value::as_i64))
        else {
            return Err(wrong(format!("entry {number} needs the fields topic, partition and committed")));
        };
        offsets.entry(topic.to_owned()).or_default().insert(partition, offset);
    }
    Ok(offsets)
}

impl DeleteOffsets {
    pub(super) async fn run(self, client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
        let DeleteOffsets { group, topic, .. } = &self;
        let partitions = self.partitions.resolve(&lookup::topic(client, topic).await?)?;
        if !is_share(&find(client, group).await?) {
            self.delete_committed(client, &partitions).await?;
        } else if self.partitions.is_set() {
            return Err(Failure::new("the offsets of a share group are deleted for a whole topic")
                .remedy("Leave out --partition."));
        } else {
            share_offsets::delete(client, group, topic).await?;
        }
        match json {
            true => Ok(out.json(&json!({ "group": group, "topic": topic, "partitions": partitions }))?),
            false => {
                Ok(out
                    .line(format!("offsets of group {group} in {topic}[{}] deleted", numbers(&partitions)))?)
            }
        }
    }

    async fn delete_committed(&self, client: &Client, partitions: &[i32]) -> Result<(), Failure> {
        let partition =
            |number: &i32| OffsetDeleteRequestPartition { partition_index: *number, ..Default::default() };
        let topic = OffsetDeleteRequestTopic {
            name: self.topic.as_str().into(),
            partitions: partitions.iter().map(partition).collect(),
            ..Default::default()
        };
        let request = OffsetDeleteRequest {
            group_id: self.group.as_str().into(),
            topics: vec![topic],
            ..Default::default()
        };
        let answer = client.call(client.coordinator(Coordinator::Group, &self.group).await?, request).await?;
        refused(answer.error_code, "OffsetDelete", || quoted(&self.group), None)?;
        let mut results = answer.topics.iter().flat_map(|topic| &topic.partitions);
        results.try_for_each(|result| {
            refused(result.error_code, "OffsetDelete", || format!("topic {:?}", self.topic), None)
        })
    }
}
