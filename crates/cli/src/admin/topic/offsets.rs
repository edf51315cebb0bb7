//! `ottla topic offsets` and `ottla topic delete-records`: the bounds of partitions.

use crate::arguments::lookup::{PartitionFlag, TopicSelection};
use crate::arguments::position::{PartitionOffsets, Position, now_ms, parse_time, time_text};
use crate::failure::Failure;
use crate::output::out::Out;
use crate::output::terminal::say;
use crate::topic_requests::delete_before;
use clap::Args;
use ottla_client::{Client, Isolation, Start, all_ok};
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
        let partitions = self.partitions.resolve_all(&self.selection.resolve(client).await?)?;
        let stable = all_ok(client.offsets(&partitions, Start::Latest, Isolation::ReadCommitted).await)?;
        let positions = position.resolve(client, &partitions, Isolation::ReadUncommitted).await?;
        let rows = Vec::from_iter(positions.iter().map(|(at, position)| {
            json!({
                "topic": &*at.topic,
                "partition": at.partition,
                "earliest": position.earliest,
                "latest": position.end,
                "stable": stable[at],
                "at_time": self.at.map(|_| position.offset),
            })
        }));
        let mut columns = vec!["topic", "partition", "earliest", "latest", "stable"];
        columns.extend(self.at.map(|_| "at_time"));
        Ok(out.objects(json, &columns, &rows)?)
    }
}

impl DeleteRecords {
    pub(super) async fn run(self, client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
        let mut plan = self.plan(client).await?;
        let cuts = plan.iter().filter(|(_, cut)| !self.dry_run && cut.offset > cut.earliest);
        let results = delete_before(client, cuts.map(|(at, cut)| (at.clone(), cut.offset)).collect()).await;
        plan.retain(|at, _| results.get(at).is_none_or(Result::is_ok));
        let rows = Vec::from_iter(plan.iter().map(|(at, cut)| {
            json!({
                "topic": &*at.topic,
                "partition": at.partition,
                "deleted_offsets": cut.clamped() - cut.earliest,
                "earliest": cut.clamped(),
                "latest": cut.end,
            })
        }));
        if self.dry_run {
            say("dry run: nothing was deleted");
        }
        if !rows.is_empty() {
            out.objects(json, &["topic", "partition", "deleted_offsets", "earliest", "latest"], &rows)?;
        }
        all_ok(results)?;
        Ok(())
    }

    /// Checks all partitions before the first record is deleted.
    async fn plan(&self, client: &Client) -> Result<PartitionOffsets, Failure> {
        let topics = self.selection.resolve(client).await?;
        if let Position::Query(Start::Time(time)) = self.before
            && time > now_ms()
        {
            return Err(Failure::new(format!("{} is in the future", time_text(time))).remedy(DELETE_ALL));
        }
        let partitions = self.partitions.resolve_all(&topics)?;
        let plan = self.before.resolve(client, &partitions, Isolation::ReadUncommitted).await?;
        if let Some((at, cut)) = plan.iter().find(|(_, cut)| cut.offset > cut.end) {
            let what =
                format!("{}[{}] ends at {}, before offset {}", at.topic, at.partition, cut.end, cut.offset);
            return Err(Failure::new(what).remedy(DELETE_ALL));
        }
        Ok(plan)
    }
}
