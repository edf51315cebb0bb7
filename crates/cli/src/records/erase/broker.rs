//! Asks the broker to compact and erase, and waits for it.

use super::search::Matches;
use crate::failure::{Failure, refused};
use crate::output::terminal::say;
use ottla_admin::configs::{self, ConfigResourceType};
use ottla_client::{Client, Node};
use ottla_types::erasure::{ErasureStage, SINCE_KEY};
use ottla_types::{LogPosition, Millis};
use ottla_wire::ErrorCode;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
const REPEAT: &str = "Then run this command again.";

/// A key and its value in the request.
type Entry = (String, String);

/// Fails if the broker could not erase from these topics.
pub(super) async fn validate(client: &Client, topics: &[String]) -> Result<(), Failure> {
    let entries = Vec::from_iter(topics.iter().map(|topic| entry(topic, 0, 0)));
    ask(client, &entries, None, true).await.map(drop)
}

/// Returns the window of the history, which still has the records. It is 0 without a history.
pub(super) async fn erase(
    client: &Client,
    topics: &[&Matches],
    max_wait: Duration,
) -> Result<Millis, Failure> {
    let mut entries = Vec::new();
    for Matches { topic, ends, .. } in topics {
        entries.extend(ends.iter().map(|(partition, end)| entry(topic, *partition, *end)));
        if ends.is_empty() {
            entries.push(entry(topic, 0, 0));
        }
    }
    let begun = Instant::now();
    let mut since = None;
    let mut shown = "";
    loop {
        let activity = match ask(client, &entries, since, false).await {
            Ok(ErasureStage::Done(history)) => return Ok(history),
            Ok(stage) => {
                since = stage.since();
                describe(stage)
            }
            Err(failure) if failure.is_outage() => "waiting for the broker",
            Err(failure) => return Err(failure.remedy(format!("The tombstones have been written. {REPEAT}"))),
        };
        if std::mem::replace(&mut shown, activity) != activity {
            say(activity);
        }
        if begun.elapsed() >= max_wait {
            return Err(Failure::new(format!("the records are not erased yet; still {activity}")).remedy(
                format!("Check the broker's log, and `ottla txn list` for an open transaction. {REPEAT}"),
            ));
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn describe(stage: ErasureStage) -> &'static str {
    match stage {
        ErasureStage::AwaitingTransaction => "waiting for an open transaction to end",
        ErasureStage::Compacting => "compacting",
        ErasureStage::Erasing(_) => "moving other records out of the affected files",
        ErasureStage::Deleting(_) | ErasureStage::Done(_) => {
            "deleting those files, which in a bucket takes ottla.bucket.delete.delay.ms"
        }
    }
}

fn entry(topic: &str, partition: i32, end: i64) -> Entry {
    (format!("{topic}/{partition}"), end.to_string())
}

async fn ask(
    client: &Client,
    entries: &[Entry],
    since: Option<LogPosition>,
    validate_only: bool,
) -> Result<ErasureStage, Failure> {
    let since = since.map(|since| (SINCE_KEY.to_owned(), since.0.to_string()));
    let changes = entries.iter().chain(&since).map(|(key, value)| (key.as_str(), Some(value.as_str())));
    let mut request = configs::alter(ConfigResourceType::Erasure, "", changes);
    request.validate_only = validate_only;
    let unsupported = || {
        Failure::new("this broker cannot erase records on request").remedy("This requires an Ottla broker.")
    };
    let result = client.call(Node::Any, request).await?.responses.pop().ok_or_else(unsupported)?;
    let message = result.error_message.as_deref();
    match (ErrorCode(result.error_code), message) {
        (ErrorCode::POLICY_VIOLATION, Some(why)) => return Err(Failure::new(why)),
        (ErrorCode::INVALID_REQUEST, _) if validate_only => return Err(unsupported()),
        _ => refused(result.error_code, "IncrementalAlterConfigs", || "the erasure".to_owned(), message)?,
    }
    message.and_then(ErasureStage::parse).ok_or_else(unsupported)
}
