//! Reviews the reset of a group's offsets, and the deletion of a group.

use super::change::{Change, NewOffset};
use super::forms::find_idle_group;
use super::input::optional;
use super::proposal::{ChangeTable, Premise, Proposal};
use crate::error::HttpError;
use crate::format::{moment, number, parse_moment};
use crate::guard::Form;
use crate::kafka::send;
use crate::request::PageRequest;
use crate::shard::lag::Position;
use crate::user::Right;
use ottla_types::acl::Operation;
use ottla_wire::messages::ListOffsetsRequest;
use ottla_wire::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use std::collections::BTreeMap;

#[derive(Clone, Copy)]
enum Target {
    Earliest,
    Latest,
    Offset(i64),
    Shift(i64),
    /// In milliseconds since 1970.
    Time(i64),
}

pub(super) async fn propose_deletion(request: &PageRequest) -> Result<Proposal<Change>, HttpError> {
    let group = request.text("group");
    let positions = find_idle_group(request).await?.partitions;
    let table = ChangeTable::new(["Group", "Partitions"], [[group.clone(), number(positions.len())]]);
    Ok(Proposal::new(Change::DeleteGroup { group }, table).relying_on(premises(&positions)))
}

pub(super) async fn propose_reset(request: &PageRequest, form: &Form) -> Result<Proposal<Change>, HttpError> {
    let mut group = find_idle_group(request).await?;
    let topic = optional::<String>(form, "topic")?;
    let partition = optional::<i32>(form, "partition")?;
    group.partitions.retain(|one| topic.as_ref().is_none_or(|topic| *topic == one.topic));
    group.partitions.retain(|one| partition.is_none_or(|partition| partition == one.partition));
    if group.partitions.is_empty() {
        return Err(HttpError::bad_request(
            "the group does not consume that partition: check the topic and the partition",
        ));
    }
    // Check permissions up front. The broker would reject only the unauthorized topics and reset the rest.
    for same_topic in group.partitions.chunk_by(|a, b| a.topic == b.topic) {
        request.require(Right::Topic(&[Operation::Read]), &same_topic[0].topic)?;
    }
    let target = Target::of(form)?;
    let targets = target.offsets(request, &group.partitions).await?;
    let mut offsets = Vec::new();
    let mut rows = Vec::new();
    for (one, target) in group.partitions.iter().zip(targets) {
        let offset = target.min(one.end).max(one.start);
        let note =
            if offset == target { String::new() } else { format!(" ({} is out of range)", number(target)) };
        let now = one.offset.map_or_else(|| "–".to_owned(), number);
        rows.push([
            one.topic.clone(),
            one.partition.to_string(),
            now,
            number(offset) + &note,
            number(one.end - offset),
        ]);
        offsets.push(NewOffset { topic: one.topic.clone(), partition: one.partition, offset });
    }
    let change = Change::ResetOffsets { group: request.text("group"), is_share: group.is_share, offsets };
    let table = ChangeTable::new(["Topic", "Partition", "Current offset", "New offset", "New lag"], rows);
    let proposal = Proposal { remarks: vec![target.in_words()], ..Proposal::new(change, table) };
    Ok(proposal.relying_on(premises(&group.partitions)))
}

fn premises(positions: &[Position]) -> Vec<Premise> {
    let topics = positions
        .chunk_by(|a, b| a.topic == b.topic)
        .map(|same| Premise::topic(&same[0].topic, same[0].topic_id));
    let offsets = Vec::from_iter(positions.iter().map(|one| (&one.topic, one.partition, one.offset)));
    topics.chain([Premise::new("the group's offsets or partitions have changed", offsets)]).collect()
}

impl Target {
    fn of(form: &Form) -> Result<Target, HttpError> {
        let value = form.text("value").unwrap_or_default().trim();
        match form.text("to")? {
            mode @ ("earliest" | "latest") if !value.is_empty() => Err(HttpError::bad_request(format!(
                "a reset to the {mode} offset would ignore {value:?}; clear it, or choose what it means in the first field"
            ))),
            "earliest" => Ok(Target::Earliest),
            "latest" => Ok(Target::Latest),
            "offset" => match form.number("value")? {
                ..0 => {
                    Err(HttpError::bad_request("an offset cannot be negative; to go back, choose a shift"))
                }
                offset => Ok(Target::Offset(offset)),
            },
            "shift" => form.number("value").map(Target::Shift),
            "time" => parse_moment(value).map(Target::Time).map_err(HttpError::bad_request),
            other => Err(HttpError::bad_request(format!(
                "{other:?} is not earliest, latest, offset, time or shift"
            ))),
        }
    }

    fn in_words(self) -> String {
        let place = match self {
            Target::Earliest => "at the earliest offset".to_owned(),
            Target::Latest => "after the last record".to_owned(),
            Target::Offset(offset) => format!("at offset {}", number(offset)),
            Target::Shift(shift @ ..0) => format!("{} offsets earlier", number(shift.unsigned_abs())),
            Target::Shift(shift) => format!("{} offsets later", number(shift)),
            Target::Time(millis) => format!("at the first record from {} UTC on", moment(millis)),
        };
        format!("the group will continue {place}")
    }

    /// An offset for each position, which may be out of range.
    async fn offsets(self, request: &PageRequest, positions: &[Position]) -> Result<Vec<i64>, HttpError> {
        let by_time = match self {
            Target::Time(millis) => offsets_at_time(request, positions, millis).await?,
            _ => BTreeMap::new(),
        };
        let offset = |one: &Position| match self {
            Target::Earliest => one.start,
            Target::Latest => one.end,
            Target::Offset(offset) => offset,
            Target::Shift(shift) => one.offset.unwrap_or(one.start).saturating_add(shift),
            Target::Time(_) => by_time.get(&(one.topic.clone(), one.partition)).copied().unwrap_or(one.end),
        };
        Ok(positions.iter().map(offset).collect())
    }
}

/// The offset of the first record with this timestamp or a later one, for the partitions that have one.
async fn offsets_at_time(
    request: &PageRequest,
    positions: &[Position],
    timestamp: i64,
) -> Result<BTreeMap<(String, i32), i64>, HttpError> {
    let partition = |one: &Position| ListOffsetsPartition {
        partition_index: one.partition,
        timestamp,
        ..Default::default()
    };
    let topic = |same: &[Position]| ListOffsetsTopic {
        name: same[0].topic.as_str().into(),
        partitions: same.iter().map(partition).collect(),
        ..Default::default()
    };
    let topics = positions.chunk_by(|a, b| a.topic == b.topic).map(topic).collect();
    let lookup = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
    let response = send(&request.user.local, lookup, 7, |_| None).await?;
    let rows = response.topics.iter().flat_map(|topic| {
        let found = topic.partitions.iter().filter(|one| one.offset >= 0);
        found.map(|one| ((topic.name.to_string(), one.partition_index), one.offset))
    });
    Ok(rows.collect())
}
