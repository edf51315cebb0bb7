//! Resolves the input of a form into an exact change, with a table that describes it. Nothing is changed here.

use super::change::Change;
use super::forms::{Action, find_topic};
use super::input::{optional, pairs, setting_text};
use super::proposal::{ChangeTable, Premise, Proposal};
use super::{abort, publish, republish, reset, topic_config};
use crate::error::HttpError;
use crate::format::{number, size};
use crate::guard::Form;
use crate::request::PageRequest;
use ottla_admin::units::without_unit;

pub(super) async fn propose(
    request: &PageRequest,
    action: Action,
    form: &Form,
) -> Result<Proposal<Change>, HttpError> {
    match action {
        Action::CreateTopic => create_topic(form),
        Action::ConfigureTopic => topic_config::propose(request, form).await,
        Action::AddPartitions => add_partitions(request, form).await,
        Action::DeleteTopic => delete_topic(request).await,
        Action::UndeleteTopic => undelete_topic(request, form),
        Action::Publish => Ok(publish::propose(request, form).await?.map(Change::Publish)),
        Action::Republish => Ok(republish::propose(request, form).await?.map(Change::Republish)),
        Action::DeleteRecords => delete_records(request, form).await,
        Action::ResetOffsets => reset::propose_reset(request, form).await,
        Action::DeleteGroup => reset::propose_deletion(request).await,
        Action::AbortTransaction => abort::propose(request).await,
        Action::Admin(action) => {
            let (change, table) = action.propose(request, form).await?;
            let remarks = change.remarks(request);
            Ok(Proposal { remarks, ..Proposal::new(Change::Admin(change), table) }.relying_on_table())
        }
    }
}

fn create_topic(form: &Form) -> Result<Proposal<Change>, HttpError> {
    let topic = form.text("name")?.trim().to_owned();
    let partitions = optional(form, "partitions")?;
    let mut configs = pairs(form, "configs")?;
    for (name, value) in &mut configs {
        *value = without_unit(name, value);
    }
    let lines =
        Vec::from_iter(configs.iter().map(|(name, value)| format!("{name}={}", setting_text(name, value))));
    let row = [
        topic.clone(),
        partitions.map_or_else(|| "the broker's default".to_owned(), number),
        lines.join("\n"),
    ];
    let table = ChangeTable::new(["Name", "Partitions", "Configuration"], [row]);
    Ok(Proposal::new(Change::CreateTopic { topic, partitions, configs }, table))
}

async fn add_partitions(request: &PageRequest, form: &Form) -> Result<Proposal<Change>, HttpError> {
    let topic = request.text("topic");
    let total = form.number("partitions")?;
    let detail = find_topic(request).await?;
    let count = detail.partitions.len();
    let premises = [Premise::topic(&topic, &detail.id), Premise::partition_count(&topic, count)];
    let table = ChangeTable::new(["Current partitions", "New total"], [[number(count), number(total)]]);
    Ok(Proposal::new(Change::AddPartitions { topic, total }, table).relying_on(premises))
}

async fn delete_topic(request: &PageRequest) -> Result<Proposal<Change>, HttpError> {
    let topic = request.text("topic");
    let detail = find_topic(request).await?;
    let offsets: i64 = detail.partitions.iter().map(|one| one.high_watermark - one.start).sum();
    let bytes: u64 = detail.partitions.iter().map(|one| one.bytes).sum();
    let table =
        ChangeTable::new(["Topic", "Offsets", "Size"], [[topic.clone(), number(offsets), size(bytes)]]);
    let mut premises = vec![Premise::topic(&topic, &detail.id)];
    if offsets == 0 {
        premises.push(Premise::new(format!("topic {topic:?} has received records"), ()));
    }
    Ok(Proposal::new(Change::DeleteTopic { topic, id: detail.id }, table).relying_on(premises))
}

fn undelete_topic(request: &PageRequest, form: &Form) -> Result<Proposal<Change>, HttpError> {
    let name = form.text("name")?.trim().to_owned();
    let id = request.text("id");
    let table = ChangeTable::new(
        ["Deleted topic", "Id", "New name"],
        [[request.text("topic"), id.clone(), name.clone()]],
    );
    Ok(Proposal::new(Change::UndeleteTopic { topic: name, id }, table))
}

async fn delete_records(request: &PageRequest, form: &Form) -> Result<Proposal<Change>, HttpError> {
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
    let topic = request.text("topic");
    let premise = Premise::topic(&topic, &detail.id);
    let table = ChangeTable::new(["Partition", "Current start", "New start", "Offsets deleted"], rows);
    Ok(Proposal::new(Change::DeleteRecords { topic, starts }, table).relying_on([premise]))
}
