//! Resolves the input of a form into an exact change, with a table that describes it. Nothing is changed here.

use super::change::{Change, NewOffset, offset_at_time};
use super::field::ChangeTable;
use super::forms::{Action, find_idle_group, find_key, find_topic};
use super::input::{lines, optional, pairs, unless_ticked};
use super::{publish, republish};
use crate::error::HttpError;
use crate::format::{number, parse_moment, size};
use crate::guard::Form;
use crate::request::PageRequest;
use crate::shard::lag::Position;
use crate::user::Right;
use ottla_types::acl::Operation;

pub(super) struct Proposal {
    pub(super) change: Change,
    pub(super) columns: Vec<&'static str>,
    pub(super) rows: Vec<Vec<String>>,
    pub(super) remark: Option<String>,
}

impl Proposal {
    fn described(change: Change, ChangeTable { columns, rows }: ChangeTable) -> Proposal {
        Proposal { change, columns, rows, remark: None }
    }

    fn new<const N: usize>(change: Change, columns: [&'static str; N], rows: Vec<[String; N]>) -> Proposal {
        Proposal::described(change, ChangeTable::new(columns, rows))
    }
}

pub(super) async fn propose(
    request: &PageRequest,
    action: Action,
    form: &Form,
) -> Result<Proposal, HttpError> {
    let topic = request.text("topic");
    Ok(match action {
        Action::CreateTopic => create_topic(request, form)?,
        Action::ConfigureTopic => configure_topic(request, form).await?,
        Action::AddPartitions => {
            let total = form.number("partitions")?;
            let row = [number(find_topic(request).await?.partitions.len()), number(total)];
            Proposal::new(
                Change::AddPartitions { topic, total },
                ["Current partitions", "New total"],
                vec![row],
            )
        }
        Action::DeleteTopic => {
            let detail = find_topic(request).await?;
            let offsets: i64 = detail.partitions.iter().map(|one| one.high_watermark - one.start).sum();
            let bytes: u64 = detail.partitions.iter().map(|one| one.bytes).sum();
            let row = [topic.clone(), number(offsets), size(bytes)];
            Proposal::new(
                Change::DeleteTopic { topic, id: detail.id },
                ["Topic", "Offsets", "Size"],
                vec![row],
            )
        }
        Action::DeleteGroup => {
            let group = request.text("group");
            let row = [group.clone(), number(find_idle_group(request).await?.partitions.len())];
            Proposal::new(Change::DeleteGroup { group }, ["Group", "Partitions"], vec![row])
        }
        Action::UndeleteTopic => {
            let name = form.text("name")?.trim().to_owned();
            let id = request.text("id");
            let row = [topic, id.clone(), name.clone()];
            Proposal::new(
                Change::UndeleteTopic { topic: name, id },
                ["Deleted topic", "Id", "New name"],
                vec![row],
            )
        }
        Action::Publish => {
            let (message, table) = publish::propose(request, form, partition_count(request).await?).await?;
            Proposal::described(Change::Publish(message), table)
        }
        Action::Republish => {
            let (selection, table, remark) = republish::propose(request, form).await?;
            Proposal { remark: Some(remark), ..Proposal::described(Change::Republish(selection), table) }
        }
        Action::DeleteRecords => delete_records(request, form).await?,
        Action::ResetOffsets => reset_offsets(request, form).await?,
        Action::Admin(action) => {
            let (change, table) = action.propose(request, form).await?;
            Proposal::described(Change::Admin(change), table)
        }
    })
}

fn broker_default() -> String {
    "the broker's default".to_owned()
}

fn create_topic(request: &PageRequest, form: &Form) -> Result<Proposal, HttpError> {
    let topic = form.text("name")?.trim().to_owned();
    let partitions = optional(form, "partitions")?;
    let mut configs = pairs(form, "configs")?;
    for (name, value) in &mut configs {
        *value = (request.app.without_unit)(name, value);
    }
    let row = [topic.clone(), partitions.map_or_else(broker_default, number), lines(&configs)];
    let change = Change::CreateTopic { topic, partitions, configs };
    Ok(Proposal::new(change, ["Name", "Partitions", "Configuration"], vec![row]))
}

async fn configure_topic(request: &PageRequest, form: &Form) -> Result<Proposal, HttpError> {
    let key = find_key(request).await?;
    let value = (request.app.without_unit)(&key.name, form.text("value")?.trim());
    let value = unless_ticked(form, "inherit", value, key.value.as_deref().unwrap_or_default())?;
    let row = [key.name.clone(), key.value.unwrap_or_default(), value.clone().unwrap_or_else(broker_default)];
    let change = Change::ConfigureTopic { topic: request.text("topic"), key: key.name, value };
    Ok(Proposal::new(change, ["Key", "Current value", "New value"], vec![row]))
}

async fn partition_count(request: &PageRequest) -> Result<i32, HttpError> {
    Ok(i32::try_from(find_topic(request).await?.partitions.len()).unwrap_or(i32::MAX))
}

async fn delete_records(request: &PageRequest, form: &Form) -> Result<Proposal, HttpError> {
    let detail = find_topic(request).await?;
    let only = optional::<i32>(form, "partition")?;
    let offset = optional(form, "offset")?;
    let mut starts = Vec::new();
    let mut rows = Vec::new();
    for one in detail.partitions.iter().filter(|one| only.is_none_or(|only| only == one.partition)) {
        let partition = one.partition;
        let end = one.high_watermark;
        let start = offset.unwrap_or(end);
        if start > end {
            return Err(HttpError::bad_request(format!(
                "offset {start} is beyond the end offset of partition {partition}, which is {end}"
            )));
        }
        if start > one.start {
            starts.push((partition, start));
            rows.push([partition.to_string(), number(one.start), number(start), number(start - one.start)]);
        }
    }
    if starts.is_empty() {
        return Err(HttpError::bad_request("there are no such records: check the partition and the offset"));
    }
    let change = Change::DeleteRecords { topic: request.text("topic"), id: detail.id, starts };
    Ok(Proposal::new(change, ["Partition", "Current start", "New start", "Offsets deleted"], rows))
}

async fn reset_offsets(request: &PageRequest, form: &Form) -> Result<Proposal, HttpError> {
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
    let mut offsets = Vec::new();
    let mut rows = Vec::new();
    for one in group.partitions {
        let target = target(request, form, &one).await?;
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
        offsets.push(NewOffset { topic: one.topic, partition: one.partition, offset });
    }
    let change = Change::ResetOffsets { group: request.text("group"), is_share: group.is_share, offsets };
    Ok(Proposal::new(change, ["Topic", "Partition", "Current offset", "New offset", "New lag"], rows))
}

async fn target(request: &PageRequest, form: &Form, position: &Position) -> Result<i64, HttpError> {
    let value = form.text("value").unwrap_or_default().trim();
    match form.text("to")? {
        mode @ ("earliest" | "latest") if !value.is_empty() => Err(HttpError::bad_request(format!(
            "a reset to the {mode} offset would ignore {value:?}; clear it, or choose what it means in the first field"
        ))),
        "earliest" => Ok(position.start),
        "latest" => Ok(position.end),
        "offset" => form.number("value"),
        "shift" => Ok(position.offset.unwrap_or(position.start).saturating_add(form.number("value")?)),
        "time" => {
            let millis = parse_moment(form.text("value")?).map_err(HttpError::bad_request)?;
            Ok(offset_at_time(&request.user.local, &position.topic, position.partition, millis)
                .await?
                .unwrap_or(position.end))
        }
        other => {
            Err(HttpError::bad_request(format!("{other:?} is not earliest, latest, offset, time or shift")))
        }
    }
}
