//! The transactional ids of the source. With them the copy fences the same producers, and answers the repeated commit
//! of a job that continues from a checkpoint.

use super::source::check;
use ottla_client::{Client, ClientError};
use ottla_types::record::{LogRecord, TransactionState, TransactionStatus, TransactionUpdated};
use ottla_types::{Millis, ProducerEpoch, ProducerId};
use ottla_wire::ErrorCode;
use ottla_wire::messages::{DescribeTransactionsRequest, ListTransactionsRequest};

const IDS_AT_ONCE: usize = 500;

pub(super) struct SourceTransaction {
    pub(super) id: String,
    pub(super) producer_id: ProducerId,
    epoch: ProducerEpoch,
    timeout: Millis,
    /// Kafka's name.
    state: String,
}

impl SourceTransaction {
    pub(super) fn is_open(&self) -> bool {
        self.state == "Ongoing" || self.state.starts_with("Prepare")
    }

    /// The source has decided to commit, and some partitions may have their marker.
    pub(super) fn is_committing(&self) -> bool {
        self.state == "PrepareCommit"
    }

    /// The id in the copy, where an open transaction is aborted and its producer is fenced.
    pub(super) fn to_record(&self, now: Millis) -> LogRecord {
        let (status, epoch) = match self.state.as_str() {
            "CompleteCommit" | "PrepareCommit" => (TransactionStatus::CompleteCommit, self.epoch),
            "CompleteAbort" | "PrepareAbort" => (TransactionStatus::CompleteAbort, self.epoch),
            _ if self.is_open() => (TransactionStatus::CompleteAbort, self.epoch.bumped()),
            _ => (TransactionStatus::Empty, self.epoch),
        };
        let state = TransactionState {
            transactional_id: self.id.clone(),
            producer_id: self.producer_id,
            previous_producer_id: ProducerId::NONE,
            epoch,
            // A commit of version 2 has raised the epoch, and its repetition has the one before.
            last_epoch: match status {
                TransactionStatus::CompleteCommit => ProducerEpoch(epoch.0.max(0) - 1),
                _ => ProducerEpoch::NONE,
            },
            timeout: self.timeout,
            status,
            started: Millis::NONE,
            updated: now,
        };
        TransactionUpdated { state, partitions: Vec::new(), offset_partitions: Vec::new() }.into()
    }
}

/// The ids that the user may describe.
pub(super) async fn list(client: &Client) -> Result<Vec<SourceTransaction>, ClientError> {
    let mut transactions = Vec::new();
    for broker in client.brokers().await? {
        let listed = client.call(broker, ListTransactionsRequest::default()).await?;
        check(listed.error_code, "ListTransactions", || "the transactional ids".to_owned())?;
        for some in listed.transaction_states.chunks(IDS_AT_ONCE) {
            let transactional_ids = some.iter().map(|one| one.transactional_id.clone()).collect();
            let request = DescribeTransactionsRequest { transactional_ids, ..Default::default() };
            for one in client.call(broker, request).await?.transaction_states {
                if ErrorCode(one.error_code) == ErrorCode::TRANSACTIONAL_ID_NOT_FOUND {
                    continue;
                }
                let id = one.transactional_id.to_string();
                check(one.error_code, "DescribeTransactions", || format!("transactional id {id:?}"))?;
                transactions.push(SourceTransaction {
                    id,
                    producer_id: ProducerId(one.producer_id),
                    epoch: ProducerEpoch(one.producer_epoch),
                    timeout: Millis(one.transaction_timeout_ms.into()),
                    state: one.transaction_state.to_string(),
                });
            }
        }
    }
    Ok(transactions)
}
