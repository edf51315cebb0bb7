//! The topics that the broker writes without a request: dead-letter queues, `__consumer_offsets` and outboxes.
//!
//! All writers derive their work from the durable state, so they start over after a failure or a restart.

mod dead_letters;
mod offset_records;
mod offsets_topic;
mod outbox;
mod topic_io;

use crate::context::Context;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use topic_io::Interruption;

/// The pause before a writer starts over.
const RETRY: Duration = Duration::from_secs(5);

/// Runs until it is dropped.
pub(crate) async fn run(ctx: Arc<Context>) {
    tokio::join!(
        retry("dead letters", || dead_letters::run(&ctx)),
        retry("__consumer_offsets", || offsets_topic::run(&ctx)),
        outbox::run(&ctx)
    );
}

async fn retry<F: Future<Output = Result<Infallible, Interruption>>>(what: &str, writer: impl Fn() -> F) {
    loop {
        let Err(error) = writer().await;
        tokio::time::sleep(RETRY).await;
        tracing::warn!(%error, "the writer of {what} was interrupted and is restarting");
    }
}
