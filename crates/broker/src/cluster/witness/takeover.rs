//! A new leader fetches the records that only the witness of its predecessor holds (T-308).

use super::recall::ask;
use super::{detour, messages};
use crate::cluster::monitor::Monitor;
use crate::host::HostError;
use crate::timing::PEER_TIMEOUT;
use ottla_types::record::{LogRecord, Witness};
use std::io;
use tokio::time::Instant;

/// Passes those records to the host, or tells it that they are lost. Call this before any command.
pub(in crate::cluster) async fn recover_records(monitor: &Monitor) -> Result<(), HostError> {
    let host = &monitor.host;
    let witness = host.peek(|shard, _, _| shard.transactions().witness_to_recall().cloned()).await?;
    let Some(witness) = witness else { return Ok(()) };
    let records = recall(monitor, &witness).await;
    match &records {
        Ok(records) => {
            tracing::info!(
                witness = witness.node_id,
                records = records.len(),
                "recovered the steps that the witness holds"
            );
        }
        Err(error) => {
            tracing::warn!(witness = witness.node_id, %error, "the witness is lost too, so some commits will be refused");
        }
    }
    host.append_recalled(records.ok())
}

async fn recall(monitor: &Monitor, witness: &Witness) -> io::Result<Vec<LogRecord>> {
    let entries = tokio::select! {
        biased;
        entries = ask(monitor, witness, Instant::now() + PEER_TIMEOUT) => entries?,
        entries = detour::await_records(monitor, witness) => entries,
    };
    entries.iter().map(messages::decode).collect()
}
