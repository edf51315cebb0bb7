//! `ottla topic offsets` and `ottla topic delete-records`: the bounds of partitions.

use super::CHANGE_TIMEOUT;
use crate::arguments::lookup::{PartitionFlag, TopicSelection};
use crate::arguments::position::{PartitionOffset, Position, now_ms, parse_time, time_text};
use crate::failure::{Failure, refused};
use crate::output::out::Out;
use crate::output::terminal::say;
use clap::Args;
use ottla_client::{Client, Isolation, Start, Topic};
use ottla_wire::messages::DeleteRecordsRequest;
use ottla_wire::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use serde_json::json;

const DELETE_ALL: &str = "Nothing was deleted; use --before end to delete all records.";

/// Show the earliest and latest offset of each partition, or look up an offset by time.
///
/// EARLIEST is the first offset that can be read, and LATEST is the offset that the next record will get. STABLE is the
/// last stable offset, which is as far as read_committed consumers can read; it is below LATEST while a transaction is
/// open.
#[derive(Args)]
pub(super) struct Offsets {
    #[command(flatten)]
    selection: TopicSelection,
    #[command(flatten)]
    partitions: PartitionFlag,
    /// Also show the first offset at or after this time, or LATEST if there is none: -15m, 2026-01-31T12:00Z or
    /// @MILLISECONDS.
    #[arg(long, value_name = "TIME", value_parser = parse_time, allow_hyphen_values = true)]
    at: Option<i64>,
}

/// Delete the records before an offset or a time. The remaining records keep their offsets.
#[derive(Args)]
pub(super) struct DeleteRecords {
    #[command(flatten)]
    selection: TopicSelection,
    #[command(flatten)]
    partitions: PartitionFlag,
    /// The first position to keep: end, an offset, -N for N offsets before the end, or a time (-7d, 2026-01-31T12:00Z).
    #[arg(long, value_name = "POSITION", allow_hyphen_values = true)]
    before: Position,
    /// Show what would be deleted without deleting anything.
    #[arg(long)]
    dry_run: bool,
}

impl Offsets {
    pub(super) async fn run(self, client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
        let position = Position::Query(self.at.map_or(Start::Latest, Start::Time));
        let mut rows = Vec::new();
        for topic in self.selection.resolve(client).await? {
            let name = &topic.name;
            let partitions = self.partitions.resolve(&topic)?;
            let stable =
                client.start_offsets(name, &partitions, Start::Latest, Isolation::ReadCommitted).await?;
            for at in position.resolve(client, name, &partitions, Isolation::ReadUncommitted).await? {
                rows.push(json!({
                    "topic": name,
                    "partition": at.partition,
                    "earliest": at.earliest,
                    "latest": at.end,
                    "stable": stable.get(&at.partition),
                    "at_time": self.at.map(|_| at.offset),
                }));
            }
        }
        let mut columns = vec!["topic", "partition", "earliest", "latest", "stable"];
        columns.extend(self.at.map(|_| "at_time"));
        Ok(out.objects(json, &columns, &rows)?)
    }
}

impl DeleteRecords {
    pub(super) async fn run(self, client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
        let topics = self.selection.resolve(client).await?;
        let mut rows = Vec::new();
        let mut result = Ok(());
        for (topic, at) in self.plan(client, &topics).await? {
            if !self.dry_run && at.offset > at.earliest {
                result = delete_before(client, topic, at.partition, at.offset).await;
            }
            if result.is_err() {
                break;
            }
            rows.push(json!({
                "topic": topic.name,
                "partition": at.partition,
                "deleted_offsets": at.clamped() - at.earliest,
                "earliest": at.clamped(),
                "latest": at.end,
            }));
        }
        if self.dry_run {
            say("dry run: nothing was deleted");
        }
        if !rows.is_empty() {
            out.objects(json, &["topic", "partition", "deleted_offsets", "earliest", "latest"], &rows)?;
        }
        result
    }

    /// Checks all partitions before the first record is deleted.
    async fn plan<'t>(
        &self,
        client: &Client,
        topics: &'t [Topic],
    ) -> Result<Vec<(&'t Topic, PartitionOffset)>, Failure> {
        if let Position::Query(Start::Time(time)) = self.before
            && time > now_ms()
        {
            return Err(Failure::new(format!("{} is in the future", time_text(time))).remedy(DELETE_ALL));
        }
        let mut plan = Vec::new();
        for topic in topics {
            let name = &topic.name;
            let partitions = self.partitions.resolve(topic)?;
            for at in self.before.resolve(client, name, &partitions, Isolation::ReadUncommitted).await? {
                let PartitionOffset { partition, offset, end, .. } = at;
                if offset > end {
                    let what = format!("{name}[{partition}] ends at {end}, before offset {offset}");
                    return Err(Failure::new(what).remedy(DELETE_ALL));
                }
                plan.push((topic, at));
            }
        }
        Ok(plan)
    }
}

pub(crate) async fn delete_before(
    client: &Client,
    topic: &Topic,
    partition: i32,
    offset: i64,
) -> Result<(), Failure> {
    let partitions =
        vec![DeleteRecordsPartition { partition_index: partition, offset, ..Default::default() }];
    let topics =
        vec![DeleteRecordsTopic { name: topic.name.as_str().into(), partitions, ..Default::default() }];
    let request = DeleteRecordsRequest { topics, timeout_ms: CHANGE_TIMEOUT, ..Default::default() };
    let answer = client.call(topic.leader(partition)?, request).await?;
    let about = || format!("partition {partition} of topic {:?}", topic.name);
    let mut results = answer.topics.iter().flat_map(|topic| &topic.partitions);
    results.try_for_each(|result| refused(result.error_code, "DeleteRecords", about, None))
}
