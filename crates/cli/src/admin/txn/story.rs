//! The recent transactions of an id, which only the broker's console knows.

use crate::admin::doctor::find_console;
use crate::arguments::position::time_text;
use crate::connection::Connect;
use crate::failure::Failure;
use crate::output::out::Out;
use ottla_doctor::TransactionStory;
use std::time::Duration;

/// The broker may be Apache Kafka, behind a firewall that drops packets to the console's port.
const GUESS_TIMEOUT: Duration = Duration::from_secs(1);

/// None if the user has named no console, and none is found.
pub(super) async fn read(
    connect: &Connect,
    http: Option<&str>,
    id: &str,
) -> Result<Option<Vec<TransactionStory>>, Failure> {
    let read = async {
        let page = find_console(&connect.access()?, http).await?.get("/transaction", &[("id", id)]).await?;
        serde_json::from_value(page["recent_transactions"].clone())
            .map_err(|error| Failure::new(format!("the recent transactions cannot be read: {error}")))
    };
    match http {
        Some(_) => read.await.map(Some),
        None => Ok(tokio::time::timeout(GUESS_TIMEOUT, read).await.ok().and_then(Result::ok)),
    }
}

pub(super) fn print(stories: &[TransactionStory], out: &mut Out) -> Result<(), Failure> {
    if stories.is_empty() {
        return Ok(());
    }
    let row = |story: &TransactionStory| {
        vec![
            time_text(story.began_ms),
            story.outcome.clone(),
            story.ended_ms.map_or_else(|| "-".to_owned(), |ended| format!("{} ms", ended - story.began_ms)),
            story.consumed_summary(),
            story.produced_summary(),
        ]
    };
    out.line("")?;
    let rows: Vec<_> = stories.iter().map(row).collect();
    Ok(out.table(&["STARTED", "OUTCOME", "DURATION", "CONSUMED", "PRODUCED"], &rows)?)
}
