//! Reads the topic in which Confluent's registry and its relatives keep their state. Keys and values are JSON, and a
//! later record replaces an earlier one.

use super::contents::{RegistryContents, integer};
use crate::failure::Failure;
use ottla_client::{Client, ConsumedRecord, Consumer, Isolation, Start};
use ottla_core::registry::{ForeignVersion, names};
use serde_json::Value;
use std::time::{Duration, Instant};

/// A registry uses no other partition.
const PARTITION: i32 = 0;
const POLL_WAIT: Duration = Duration::from_millis(200);

/// Reads at least what the topic has at the call.
pub(super) async fn read(client: &Client, topic: &str) -> Result<RegistryContents, Failure> {
    // Unlike the requests below, this does not wait for a topic to appear.
    client.topic(topic, false).await?;
    let offset = async |start| {
        let offsets = client.start_offsets(topic, &[PARTITION], start, Isolation::ReadCommitted).await?;
        offsets
            .get(&PARTITION)
            .copied()
            .ok_or_else(|| Failure::new(format!("topic {topic:?} has no offsets")))
    };
    let end = offset(Start::Latest).await?;
    let mut position = offset(Start::Earliest).await?;
    let mut consumer = Consumer::new(client, Isolation::ReadCommitted);
    consumer.assign(topic, PARTITION, position);
    let mut contents = RegistryContents::default();
    let mut last_progress = Instant::now();
    while position < end {
        for record in consumer.poll(POLL_WAIT).await? {
            if apply(&mut contents, &record).is_none() {
                contents.warn(&format!(
                    "offset {} of topic {topic:?} is no record of a schema registry",
                    record.offset
                ));
            }
            contents.reserve(0)?;
        }
        if let Some(next) = consumer.positions().first().filter(|next| next.offset > position) {
            position = next.offset;
            last_progress = Instant::now();
        } else if last_progress.elapsed() > client.options().request_timeout {
            let what =
                format!("topic {topic:?} ends at offset {end}, but returns nothing from {position} on");
            return Err(Failure::new(what).remedy("Run the command again."));
        }
    }
    Ok(contents)
}

/// None if the record cannot be read.
fn apply(contents: &mut RegistryContents, record: &ConsumedRecord) -> Option<()> {
    let key: Value = serde_json::from_slice(record.key.as_ref()?).ok()?;
    let value = match record.value.as_deref() {
        None | Some([]) => Value::Null,
        Some(bytes) => serde_json::from_slice(bytes).ok()?,
    };
    let subject = key["subject"].as_str().map(names::canonical);
    match key["keytype"].as_str()? {
        "SCHEMA" if value.is_null() => contents.remove_version(&subject?, integer(&key["version"])?),
        "SCHEMA" => {
            let number = integer(&key["version"])?;
            let is_deleted = value["deleted"] == true;
            contents.set_version(ForeignVersion { subject: subject?, number, is_deleted }, &value);
        }
        "CONFIG" => contents.set_config(&subject.unwrap_or_default(), &value),
        "MODE" => contents.set_mode(&subject.unwrap_or_default(), &value),
        _ if value.is_null() => {}
        "DELETE_SUBJECT" => contents.soft_delete_up_to(&subject?, integer(&value["version"])?),
        "CLEAR_SUBJECT" => contents.remove_soft_deleted(&subject.unwrap_or_default()),
        // A context exists through its subjects.
        "NOOP" | "CONTEXT" => {}
        other => {
            contents.warn(&format!("the records of type {other:?} in topic {:?} are skipped", record.topic))
        }
    }
    Some(())
}
