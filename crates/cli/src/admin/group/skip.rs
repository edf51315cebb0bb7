//! `ottla group skip`: moves a group past one record, and past no other.

use super::reset::Reset;
use super::{find, is_share, quoted};
use crate::arguments::position::{Position, time_text};
use crate::failure::Failure;
use crate::output::out::Out;
use crate::output::terminal::say;
use clap::Args;
use ottla_client::{Client, ConsumedRecord, Consumer, Isolation, TopicPartition};
use std::time::Duration;

const POLL_TIME: Duration = Duration::from_millis(100);

/// Move a group past the one record that its consumers cannot process. The group must have no members.
///
/// The record must be the group's next one. Running the command again skips nothing more.
#[derive(Args)]
pub(super) struct Skip {
    /// Name of the group.
    group: String,
    /// Topic of the record.
    #[arg(short, long)]
    topic: String,
    /// Partition of the record.
    #[arg(short, long, value_name = "NUMBER")]
    partition: i32,
    /// Offset of the record. For a transaction marker or a gap, the record after it is meant.
    #[arg(long, value_parser = clap::value_parser!(i64).range(0..))]
    offset: i64,
    /// Show the record and the new offset without changing anything.
    #[arg(long)]
    dry_run: bool,
}

impl Skip {
    pub(super) async fn run(self, client: &Client, json: bool, out: &mut Out) -> Result<(), Failure> {
        let at = TopicPartition::new(&self.topic, self.partition);
        let committed = self.committed(client, &at).await?;
        if committed > self.offset {
            let group = quoted(&self.group);
            return Err(Failure::new(format!(
                "{group} is already past that record, at offset {committed} of {at}"
            )));
        }
        let missing = || Failure::new(format!("{at} has no record from offset {} on", self.offset));
        let record =
            first_record(client, &at, self.offset, Isolation::ReadUncommitted).await?.ok_or_else(missing)?;
        let next =
            first_record(client, &at, committed, Isolation::ReadCommitted).await?.map(|next| next.offset);
        match next {
            Some(next) if next < record.offset => {
                return Err(Failure::new(format!(
                    "this would also skip the record at offset {next}, which is the group's next one"
                ))
                .remedy(
                    "Let the consumer commit after each record, so that it stops right at the bad one.",
                ));
            }
            Some(next) if next > record.offset => say(format!(
                "offset {} was aborted; for read_committed consumers, the next record is at offset {next}",
                record.offset
            )),
            Some(_) => {}
            None => {
                return Err(Failure::new(format!("{at} has no committed record from offset {committed} on"))
                    .remedy("If a transaction is open, wait for its end. To pass aborted records, use `ottla group reset`."));
            }
        }
        say(describe(&record));
        Reset::of_partition(self.group, &at, record.offset + 1, self.dry_run).run(client, json, out).await
    }

    async fn committed(&self, client: &Client, at: &TopicPartition) -> Result<i64, Failure> {
        let group = quoted(&self.group);
        if is_share(&find(client, &self.group).await?) {
            return Err(Failure::new(format!(
                "{group} is a share group, which gives up on a record by itself"
            )));
        }
        let mut offsets = client.committed_so_far(&self.group).await?.into_iter().map(|one| one.offset);
        let found = offsets.find(|one| one.topic == self.topic && one.partition == self.partition);
        found.map(|one| one.offset).ok_or_else(|| {
            Failure::new(format!("{group} has no offset in {at}")).remedy("Set one with `ottla group reset`.")
        })
    }
}

async fn first_record(
    client: &Client,
    at: &TopicPartition,
    from: i64,
    isolation: Isolation,
) -> Result<Option<ConsumedRecord>, Failure> {
    let bounds = Position::END.resolve(client, std::slice::from_ref(at), isolation).await?[at];
    if from < bounds.earliest {
        return Err(Failure::new(format!("offset {from} of {at} has been deleted"))
            .remedy("Choose where the group continues with `ottla group reset`."));
    }
    let mut consumer = Consumer::new(client, isolation);
    consumer.assign_range(at.clone(), from..bounds.end);
    while !consumer.is_empty() {
        if let Some(record) = consumer.poll(POLL_TIME).await?.into_iter().next() {
            return Ok(Some(record));
        }
    }
    Ok(None)
}

fn describe(record: &ConsumedRecord) -> String {
    let value = record
        .value
        .as_ref()
        .map_or_else(|| "no value".to_owned(), |value| format!("a value of {} bytes", value.len()));
    format!(
        "the record at offset {} is from {} and has {value}; it stays in the topic",
        record.offset,
        time_text(record.timestamp)
    )
}
