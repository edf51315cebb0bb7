//! Reviews the abort of an open transaction.

use super::change::Change;
use super::proposal::{ChangeTable, Premise, Proposal};
use crate::error::HttpError;
use crate::format::number;
use crate::pages::transactions::find;
use crate::request::PageRequest;
use crate::shard::abort::Target;
use axum::http::StatusCode;

pub(super) async fn propose(request: &PageRequest) -> Result<Proposal<Change>, HttpError> {
    let detail = find(request).await?;
    let Some(started_ms) = detail.started_ms.filter(|_| detail.open) else {
        return Err(HttpError::new(StatusCode::CONFLICT, "this transactional id has no open transaction"));
    };
    let records = detail.partitions.iter().filter_map(|one| {
        let what = format!("its records from offset {}", number(one.first_offset?));
        Some([one.topic.clone(), one.partition.to_string(), what])
    });
    let offsets = detail.staged.iter().map(|one| {
        let what = format!("offset {} for group {}", number(one.offset), one.group);
        [one.topic.clone(), one.partition.to_string(), what]
    });
    let table = ChangeTable::new(["Topic", "Partition", "Discarded"], records.chain(offsets));
    let remark =
        format!("the transaction has been open for {} and times out in {}", detail.age(), detail.time_left());
    let target = Target {
        transactional_id: detail.id,
        producer_id: detail.producer_id,
        epoch: detail.epoch,
        started_ms,
    };
    let premise = Premise::new("the transaction has ended, and another one has begun", &target);
    let proposal = Proposal::new(Change::AbortTransaction(target), table).relying_on([premise]);
    Ok(Proposal { remarks: vec![remark], ..proposal })
}
